#include "coord/large_revision.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/time_units.h"
#include "coord/kv/previous_value.h"

namespace quorate::coord {
namespace {

constexpr std::uint64_t kCollectedEventBytes = sizeof(WatchEvent) + 96;  // With its record and its encoding.
constexpr std::uint64_t kMemoryWaitOfWatchNs = 100 * kMillisecond;
constexpr int kMemoryWaitsOfWatchMax = 50;
constexpr std::size_t kManyCollectedEvents = 32'768;  // More take too long to free.

}  // namespace

LargeRevision::LargeRevision(store::Timeline& timeline, Revision revision, const WatchLimits& limits,
                             std::shared_ptr<MemoryAccount> account, std::function<void()> wake)
    : timeline_(timeline),
      limits_(limits),
      wake_(std::move(wake)),
      memory_(std::make_shared<MemoryReservation>(std::move(account))),
      part_{.revision = revision} {
  previous_->retain_cache_hits = true;
}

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
  if (empty() && planned_.size() + previous_->loaded.size() >= kManyCollectedEvents) {
    timeline_.FreeLater(std::make_shared<const std::deque<store::Event>>(std::exchange(planned_, {})));
    timeline_.FreeLater(std::exchange(previous_, nullptr));
  }
  if (reason == Released::Reason::kComplete) return {watch, reason, std::move(collected.events)};

  if (collected.events.size() >= kManyCollectedEvents) {
    timeline_.FreeLater(std::make_shared<const Collected>(std::move(collected)));
  }
  return {watch, reason};
}

std::optional<LargeRevision::Released> LargeRevision::Step() {
  CHECK(!empty() && !is_loading_);
  if (size() > watches_max_ || revision() < keys().compact_revision()) {
    return Release(collected_.rbegin()->second.watch, Released::Reason::kDeferred);
  }

  if (phase_ == Phase::kPlanning) return Plan();
  if (planned_.empty()) return Release(collected_.begin()->second.watch, Released::Reason::kComplete);
  phase_ == Phase::kFindingPreviousValues ? FindPreviousValues() : CollectEvents();
  return std::nullopt;
}

std::optional<LargeRevision::Released> LargeRevision::Plan() {
  const bool fits = (size() == 1 || bytes_ <= limits_.collected_bytes) && memory_->TryResize(bytes_);
  if (!fits && size() > 1) {
    watches_max_ = size() / 2;
  } else if (!fits) {
    if (memory_->is_alone_in_account() || ++memory_waits_ > kMemoryWaitsOfWatchMax) {
      return Release(collected_.begin()->second.watch, Released::Reason::kTooLarge);
    }
    WaitForMemory();
  } else if (next_in_part_ < part_.events.size()) {
    PlanEvents();
  } else if (!part_.is_last) {
    LoadNextPart();
  } else {
    phase_ = Phase::kFindingPreviousValues;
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
                               next_in_part_ = 0;
                               Wake();
                             }));
}

// The callback may destroy this object, so a copy of it runs.
void LargeRevision::Wake() const {
  const std::function<void()> wake = wake_;
  wake();
}

// Counts the memory of the next events.
void LargeRevision::PlanEvents() {
  for (std::size_t deliveries = 0; next_in_part_ < part_.events.size() && deliveries < limits_.pump_cost;) {
    store::Event& event = part_.events[next_in_part_++];
    const std::uint64_t previous_bytes = IsWantedWithPrevious(event) ? PreviousBytes(keys(), event) : 0;

    const std::size_t deliveries_before = deliveries;
    index_.Find(event.kv.key.view(), [&](const Watch& watch) {
      if (!watch.Wants(event)) return;
      const std::uint64_t data_bytes =
          event.kv.key.size() + event.kv.value.size() + (watch.prev_kv ? previous_bytes : 0);
      const std::uint64_t bytes = kCollectedEventBytes + 2 * data_bytes;
      Collected& collected = collected_.at(watch.handle);
      ++collected.planned_events;
      collected.bytes += bytes;
      bytes_ += bytes;
      ++deliveries;
    });
    if (deliveries != deliveries_before) planned_.push_back(std::move(event));
  }
}

bool LargeRevision::IsWantedWithPrevious(const store::Event& event) const {
  bool is_wanted = false;
  index_.Find(event.kv.key.view(),
              [&](const Watch& watch) { is_wanted = is_wanted || (watch.prev_kv && watch.Wants(event)); });
  return is_wanted;
}

void LargeRevision::FindPreviousValues() {
  const std::size_t end = std::min(next_to_find_ + limits_.pump_events, planned_.size());
  for (; next_to_find_ < end; ++next_to_find_) {
    const store::Event& event = planned_[next_to_find_];
    if (IsWantedWithPrevious(event)) PreviousOf(keys(), event, previous_.get());
  }
  if (next_to_find_ < planned_.size()) return;

  phase_ = Phase::kCollecting;
  next_to_find_ = 0;
  if (previous_->missing.empty()) return;

  is_loading_ = true;
  timeline_.Load(previous_, lifetime_.Guard([this, memory = memory_](const Status& status) {
    is_loading_ = false;
    if (status.ok()) Wake();
  }));
}

void LargeRevision::CollectEvents() {
  for (std::size_t cost = 0; !planned_.empty() && cost < limits_.pump_cost; ++cost, planned_.pop_front()) {
    const store::Event& event = planned_.front();
    const std::optional<store::KeyValue> previous =
        IsWantedWithPrevious(event) ? PreviousOf(keys(), event, previous_.get()) : std::nullopt;
    if (!previous_->missing.empty()) {  // The load has failed, or the value has left the memory meanwhile.
      phase_ = Phase::kFindingPreviousValues;
      return;
    }

    index_.Find(event.kv.key.view(), [&](const Watch& watch) {
      if (!watch.Wants(event)) return;
      Collected& collected = collected_.at(watch.handle);
      collected.events.reserve(collected.planned_events);
      collected.events.push_back({event, watch.prev_kv ? previous : std::nullopt});
      ++cost;
    });
  }
}

}  // namespace quorate::coord
