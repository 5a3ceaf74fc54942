#include "coord/large_revision.h"

#include <span>
#include <utility>

#include "base/check.h"
#include "base/limits/sliced_task.h"
#include "base/time_units.h"
#include "coord/kv/previous_value.h"

namespace quorate::coord {
namespace {

constexpr std::uint64_t kCollectedEventBytes = sizeof(WatchEvent) + 96;  // With its record and its encoding.
constexpr std::uint64_t kMemoryWaitOfWatchNs = 100 * kMillisecond;
constexpr int kMemoryWaitsOfWatchMax = 50;
constexpr std::size_t kManyCollectedEvents = 32'768;  // A larger vector takes too long to grow.

}  // namespace

LargeRevision::LargeRevision(store::Timeline& timeline, Revision revision, const WatchLimits& limits,
                             std::shared_ptr<MemoryAccount> account, std::function<void()> wake)
    : timeline_(timeline),
      limits_(limits),
      wake_(std::move(wake)),
      memory_(std::move(account)),
      part_{.revision = revision} {}

void LargeRevision::Add(Watch* watch) {
  index_.Add(watch);
  collected_.emplace(watch->handle, Collected{watch});
}

void LargeRevision::Remove(Watch* watch) {
  Release(watch, Released::Reason::kDeferred);
}

LargeRevision::Released LargeRevision::Release(Watch* watch, Released::Reason reason) {
  index_.Remove(watch);
  Collected collected = std::move(collected_.extract(watch->handle).mapped());
  bytes_ -= collected.bytes;
  if (reason == Released::Reason::kComplete) return {watch, reason, std::move(collected.events)};

  if (collected.events.size() >= kManyCollectedEvents) {
    timeline_.FreeLater(std::make_shared<const Collected>(std::move(collected)));
  }
  return {watch, reason};
}

std::optional<LargeRevision::Released> LargeRevision::Step() {
  CHECK(!empty() && !is_loading_);
  Watch* const last_watch = collected_.rbegin()->second.watch;
  if (size() > watches_max_ || revision() < keys().compact_revision()) {
    return Release(last_watch, Released::Reason::kDeferred);
  }

  if (next_event_ == part_.events.size()) {
    if (part_.is_last) return Release(collected_.begin()->second.watch, Released::Reason::kComplete);
    LoadNextPart();
    return std::nullopt;
  }

  if (planned_end_ == next_event_) PlanEvents();
  const bool fits = (size() == 1 || bytes_ <= limits_.collected_bytes) && memory_.TryResize(bytes_);
  if (!fits && size() == 1) {
    if (memory_.is_alone_in_account() || ++memory_waits_ > kMemoryWaitsOfWatchMax) {
      return Release(last_watch, Released::Reason::kTooLarge);
    }
    WaitForMemory();
    return std::nullopt;
  }

  if (!fits) {
    watches_max_ = size() / 2;
  } else if (!LoadPreviousValues()) {
    CollectPlannedEvents();
  }
  return std::nullopt;
}

// Other requests of the space hold some of its memory, and will probably end soon.
void LargeRevision::WaitForMemory() {
  is_loading_ = true;
  timeline_.executor().After(kMemoryWaitOfWatchNs, lifetime_.Guard([this] {
    is_loading_ = false;
    Wake();
  }));
}

// After a failure, the next Step tries again.
void LargeRevision::LoadNextPart() {
  is_loading_ = true;
  timeline_.LoadRevisionPart(store::Model::kEtcd, part_, limits_.pump_events, limits_.chunk_bytes,
                             lifetime_.Guard([this](Result<store::RevisionPart> part) {
                               is_loading_ = false;
                               if (!part.ok()) return;

                               part_ = *std::move(part);
                               next_event_ = planned_end_ = 0;
                               Wake();
                             }));
}

// The callback may destroy this object, so a copy of it runs.
void LargeRevision::Wake() const {
  const std::function<void()> wake = wake_;
  wake();
}

// Chooses the events of the next step, and counts their memory.
void LargeRevision::PlanEvents() {
  std::size_t deliveries = 0;
  std::uint64_t previous_bytes_in_all = 0;
  while (planned_end_ < part_.events.size() && deliveries < limits_.pump_cost &&
         previous_bytes_in_all < limits_.chunk_bytes) {
    const store::Event& event = part_.events[planned_end_++];
    const std::uint64_t previous_bytes = IsWantedWithPrevious(event) ? PreviousBytes(keys(), event) : 0;
    previous_bytes_in_all += previous_bytes;

    index_.Find(event.kv.key.view(), [&](const Watch& watch) {
      if (!watch.Wants(event)) return;
      const std::uint64_t data_bytes =
          event.kv.key.size() + event.kv.value.size() + (watch.prev_kv ? previous_bytes : 0);
      const std::uint64_t bytes = kCollectedEventBytes + 2 * data_bytes;
      collected_.at(watch.handle).bytes += bytes;
      bytes_ += bytes;
      ++deliveries;
    });
  }
}

bool LargeRevision::IsWantedWithPrevious(const store::Event& event) const {
  bool is_wanted = false;
  index_.Find(event.kv.key.view(),
              [&](const Watch& watch) { is_wanted = is_wanted || (watch.prev_kv && watch.Wants(event)); });
  return is_wanted;
}

// Returns whether a load has started.
bool LargeRevision::LoadPreviousValues() {
  for (const store::Event& event : std::span(part_.events).subspan(next_event_, planned_end_ - next_event_)) {
    if (IsWantedWithPrevious(event)) PreviousOf(keys(), event, previous_.get());
  }
  if (previous_->missing.empty()) return false;

  is_loading_ = true;
  timeline_.Load(previous_, lifetime_.Guard([this](const Status& status) {
    is_loading_ = false;
    if (status.ok()) Wake();
  }));
  return true;
}

void LargeRevision::CollectPlannedEvents() {
  for (; next_event_ < planned_end_; ++next_event_) {
    const store::Event& event = part_.events[next_event_];
    const std::optional<store::KeyValue> previous =
        IsWantedWithPrevious(event) ? PreviousOf(keys(), event, previous_.get()) : std::nullopt;

    index_.Find(event.kv.key.view(), [&](const Watch& watch) {
      if (!watch.Wants(event)) return;
      SlicedTask::CountWork(kCopyWork);
      std::vector<WatchEvent>& events = collected_.at(watch.handle).events;
      if (events.size() == kManyCollectedEvents)
        events.reserve(events.size() + part_.events.size() + part_.records_left);
      events.push_back({event, watch.prev_kv ? previous : std::nullopt});
    });
  }
  previous_ = std::make_shared<store::ReadSet>();
}

}  // namespace quorate::coord
