// LargeRevision collects the events of one large revision for some watches, in bounded steps.
//
// A watch must get all events of a revision at once. One deletion can have a million events, or hundreds of megabytes
// of previous values. LargeRevision first reads such a revision in parts, and reserves the memory for each event.
// If the memory runs short, it defers half of the watches, which start again later. If a single watch does not fit, it
// refuses that watch, which then has got nothing of the revision. It then loads all previous values together, in the
// order of the disk, and hands out the events.
//
// Runs on the space's strand.

#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "base/lifetime_guard.h"
#include "base/limits/working_memory.h"
#include "coord/watch.h"
#include "coord/watch_index.h"
#include "store/timeline.h"

namespace quorate::coord {

class LargeRevision {
 public:
  // A watch that LargeRevision has given back.
  struct Released {
    enum class Reason : std::uint8_t { kComplete, kDeferred, kTooLarge };

    Watch* watch = nullptr;
    Reason reason = Reason::kComplete;
    std::vector<WatchEvent> events = {};  // Only with kComplete. There may be none.
  };

  // `wake` is called from the executor when a load has ended.
  LargeRevision(store::Timeline& timeline, Revision revision, const WatchLimits& limits,
                std::shared_ptr<MemoryAccount> account, std::function<void()> wake);

  void Add(Watch* watch);  // REQUIRES that Step has not been called.
  void Remove(Watch* watch);

  // Does a bounded amount of work, and returns a watch if one is to be released. REQUIRES !empty() && !is_loading().
  std::optional<Released> Step();

  Revision revision() const { return part_.revision; }
  std::size_t size() const { return collected_.size(); }
  bool empty() const { return collected_.empty(); }
  bool is_loading() const { return is_loading_; }

 private:
  struct Collected {
    Watch* watch = nullptr;
    std::vector<WatchEvent> events = {};
    std::size_t planned_events = 0;
    std::uint64_t bytes = 0;  // Of the planned events.
  };
  enum class Phase : std::uint8_t { kPlanning, kFindingPreviousValues, kCollecting };

  void LoadNextPart();
  void WaitForMemory();
  void Wake() const;
  std::optional<Released> Plan();
  void PlanEvents();
  void FindPreviousValues();
  void CollectEvents();
  Released Release(Watch* watch, Released::Reason reason);
  bool IsWantedWithPrevious(const store::Event& event) const;
  store::Keyspace& keys() const { return timeline_.keyspace(store::Model::kEtcd); }

  store::Timeline& timeline_;
  const WatchLimits limits_;
  const std::function<void()> wake_;
  const std::shared_ptr<MemoryReservation> memory_;  // A load keeps it, because it may outlast this object.

  WatchIndex index_;
  absl::btree_map<WatchHandle, Collected> collected_;
  std::uint64_t bytes_ = 0;             // The sum over collected_.
  std::size_t watches_max_ = SIZE_MAX;  // The watches beyond this number are being deferred.

  Phase phase_ = Phase::kPlanning;
  store::RevisionPart part_;
  std::size_t next_in_part_ = 0;
  std::deque<store::Event> planned_;  // The events that some watch wants, until they are collected.
  std::size_t next_to_find_ = 0;      // In planned_.
  std::shared_ptr<store::ReadSet> previous_ = std::make_shared<store::ReadSet>();
  bool is_loading_ = false;  // Also while it waits for memory.
  int memory_waits_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::coord
