#include "sim/checkers/watch_probe.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "sim/core/history.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kTurnsSlowPermille = 150;
constexpr std::uint64_t kTurnsOtherPermille = 100;  // end a watch, or begin one
constexpr std::size_t kWatchesMax = 5;
constexpr std::uint64_t kKeysMax = 6;
constexpr int kPumpsMax = 100;

}  // namespace

void WatchProbe::Attach(coord::Machine& machine) {
  machine_ = &machine;
  WatchEverything();
}

void WatchProbe::Detach() {
  if (whole_ != 0) whole_next_ = watches_.at(whole_).next;
  machine_ = nullptr;
  watches_.clear();
  whole_ = 0;
}

void WatchProbe::Add(coord::WatchRequest request, Revision next) {
  request.id = ++last_id_;
  const coord::WatchHandle handle = machine_->watches().Add(request, this);
  watches_[last_id_] = {handle, std::move(request), next};
}

void WatchProbe::WatchEverything() {
  coord::WatchRequest everything;
  everything.key = everything.end = std::string(1, '\0');
  everything.start_revision = whole_next_;
  everything.prev_kv = true;
  Add(std::move(everything), whole_next_);
  whole_ = last_id_;
}

coord::WatchRequest WatchProbe::DrawWatch() {
  const auto key = [this] {
    return Numbered(random_.Pick(std::vector{"key", "s", "t"}), random_.Between(1, kKeysMax));
  };
  coord::WatchRequest watch;
  watch.key = key();
  if (random_.Chance(600)) {
    watch.end = random_.Chance(200) ? std::string(1, '\0') : key();
    if (watch.end < watch.key && watch.end.front() != '\0') std::swap(watch.key, watch.end);
  }
  watch.prev_kv = random_.Chance(400);
  watch.no_put = random_.Chance(200);
  watch.no_delete = random_.Chance(200);
  const Revision now = machine_->revision();
  if (random_.Chance(300)) watch.start_revision = now + static_cast<Revision>(random_.Below(40));
  if (random_.Chance(300))
    watch.start_revision = std::max<Revision>(1, now - static_cast<Revision>(random_.Below(200)));
  return watch;
}

void WatchProbe::EndOrBegin() {
  if (watches_.size() < kWatchesMax) {
    coord::WatchRequest watch = DrawWatch();
    const Revision next = watch.start_revision == 0 ? machine_->revision() + 1 : watch.start_revision;
    return Add(std::move(watch), next);
  }
  const auto ended = std::next(watches_.begin(), static_cast<std::ptrdiff_t>(random_.Below(watches_.size())));
  if (ended->first == whole_) return;
  machine_->watches().Cancel(ended->second.handle);
  watches_.erase(ended);
}

void WatchProbe::Turn() {
  if (machine_->is_applying_long_command()) return Pump();  // The revision must not be shown to a client now.

  for (auto& [id, watch] : watches_) {
    if (machine_->watches().Synced(watch.handle)) OnProgress(watch);
  }
  ready_ = !random_.Chance(kTurnsSlowPermille);
  if (appetite_.most != 0) appetite_.left = random_.Below(appetite_.most + 1);
  if (!always_ready_ && random_.Chance(kTurnsOtherPermille)) EndOrBegin();
  Pump();
}

void WatchProbe::Pump() {
  if (machine_ == nullptr) return;
  if (whole_ == 0) WatchEverything();
  for (int i = 0; i < kPumpsMax && machine_->watches().Pump(); ++i) {
  }
}

void WatchProbe::OnProgress(Open& watch) {
  const Revision now = machine_->revision();
  if (watch.next > now) return;
  monitor_.OnEvents(member_, watch.request, watch.next, now, {});
  watch.next = now + 1;
}

void WatchProbe::CheckUpToDate() {
  for (auto& [id, watch] : watches_) {
    if (watch.next > machine_->revision() + 1) continue;  // it begins later
    if (!machine_->watches().Synced(watch.handle)) Wrong(watch, "is not up to date long after everything healed");
    OnProgress(watch);
  }
}

void WatchProbe::Wrong(const Open& watch, const std::string& what) {
  monitor_.Report("watch", "member " + std::to_string(member_.value) + "'s watch of [" + watch.request.key + ", " +
                               watch.request.end + ") from " + std::to_string(watch.next) + " " + what);
}

void WatchProbe::OnEvents(std::int64_t id, Revision revision, std::vector<coord::WatchEvent> events) {
  const auto watch = watches_.find(id);
  if (watch == watches_.end()) return Wrong({}, "has ended, and is given events");
  monitor_.OnEvents(member_, watch->second.request, watch->second.next, revision, events);
  watch->second.next = revision + 1;
  appetite_.left -= std::min<std::uint64_t>(appetite_.left, events.size());
}

void WatchProbe::OnCompacted(std::int64_t id, Revision compact_revision) {
  const auto watch = watches_.find(id);
  if (watch == watches_.end()) return Wrong({}, "has ended, and is told of a compaction");
  if (watch->second.next >= compact_revision) {
    Wrong(watch->second, "is refused for a compaction at " + std::to_string(compact_revision));
  }
  watches_.erase(watch);
  if (id != whole_) return;
  whole_ = 0;
  whole_next_ = compact_revision;
}

}  // namespace quorate::sim
