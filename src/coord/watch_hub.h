// The WatchHub behind coord/watch.h, for etcd's keys. Machine tells it what was applied; everything is delivered from
// Pump.
//
// Owned by Machine. Thread rule: the group's executor thread. Sinks may add and cancel watches from within their
// callbacks.
//
// A watch is in one of these places:
//  - synced_: has everything up to delivered_ (or starts later); an applied event finds it through the index;
//  - behind_: reads forward from Timeline::History, oldest position first, in batches that up to WatchLimits::group
//  watches share;
//  - blocked_: its sink was full; it keeps its position and goes to behind_ once the sink can take again;
//  - before_large_ and large_: its next revision has too many events or previous values for one step
//  (coord/large_revision.h). The hub collects one such revision at a time.
// History and previous values may have to be loaded from disk. Three Readers load independently, so that a watch with a
// long history to read delays neither the synced watches nor a watch that has only just fallen behind. One serves the
// queue, one the oldest position in behind_, and one the newest position while the oldest waits for the disk.
// Gathering and delivering take turns: what was gathered is delivered in steps of WatchLimits::pump_cost, and nothing
// new is gathered before all have theirs. So a key with many watchers holds nobody else up, and what happens to it
// meanwhile reaches each of them in one piece.
// Events that were applied and not yet dispatched wait in queue_, with revisions in (delivered_, Timeline::revision()];
// over WatchLimits::queue_events of them the queue is dropped and the synced watches fall behind, so memory stays
// bounded.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "base/accounts.h"
#include "coord/large_revision.h"
#include "coord/watch.h"
#include "coord/watch_index.h"
#include "store/timeline.h"

namespace quorate::coord {

class AppliedWatchHub final : public WatchHub {
 public:
  explicit AppliedWatchHub(
      store::Timeline& timeline, const WatchLimits& limits = {},
      std::shared_ptr<MemoryAccount> account = std::make_shared<MemoryAccount>(std::make_shared<WorkingMemory>()));

  // Another keyspace takes the place of the present one: it may be far ahead, and its history may begin later.
  void Rebase(store::Timeline& timeline);

  // A transaction of `revision` was committed. Called for every revision, in order.
  void OnApplied(Revision revision, std::vector<store::Event> events);
  void OnLargeRevision(Revision revision) { SkipTo(revision); }  // Its events must be read from history.

  WatchHandle Add(WatchRequest request, WatchSink* sink) override;
  bool ReserveMemoryFor(const WatchRequest& request) override;
  void Cancel(WatchHandle watch) override;
  bool Synced(WatchHandle watch) const override;
  bool Deliver() override;
  bool Pump() override;
  std::size_t size() const override { return watches_.size(); }
  Accounts accounts() const;
  WatchStats stats() const { return {events_sent_, queued_events_, BehindCount() + blocked_count_}; }
  std::uint64_t memory_bytes() const { return watch_bytes_; }  // Of the watches themselves.
  void SetWake(std::function<void()> wake) override { wake_ = std::move(wake); }

 private:
  using Where = Watch::Where;
  struct Applied {
    Revision revision = 0;
    std::vector<store::Event> events;
  };
  // What a watch still has to get of the batch, by the events' places in it.
  struct Due {
    WatchHandle watch = 0;
    std::vector<std::uint32_t> events;
  };
  using Position = std::pair<Revision, WatchHandle>;
  using Watches = absl::btree_map<WatchHandle, std::unique_ptr<Watch>>;
  struct BlockedSink {
    WatchSink* sink = nullptr;
    std::set<WatchHandle> watches;
  };
  // Holds what was loaded from disk for events that are about to be gathered. It has at most one load in flight.
  struct Reader {
    bool loading = false;
    std::optional<store::HistoryChunk> history;  // Unused by the queue's reader.
    std::shared_ptr<store::ReadSet> previous;    // The records that the events replaced.
  };

  store::Keyspace& keys() const { return timeline_->keyspace(store::Model::kEtcd); }
  void Place(Watch* watch, Where where);
  void PlaceByPosition(Watch* watch);
  void TakeOut(Watch* watch);
  void Block(const Watch& watch);
  void RemoveFromBlocked(const Watch& watch);
  void Unblock();
  std::size_t BehindCount() const { return behind_.size() + before_large_.size() + (large_ ? large_->size() : 0); }
  void TellCompacted();
  std::unique_ptr<Watch> Forget(Watches::iterator watch);
  void DispatchQueue();
  void LoadPreviousOfQueue();
  void DropQueue();
  void SkipTo(Revision revision);
  bool NewestMayCatchUp() const;
  // Gathers one chunk of history for the watches from position `from` on, or starts to load what that needs. A chunk
  // that the reader already holds takes precedence over `from`.
  void CatchUp(Reader& reader, Revision from);
  void ReadHistory(Reader& reader, Revision from, Revision to);
  void MoveToLargeRevision(Revision large);  // Moves the watches that are at this position.
  void StartLargeRevision();
  void AdvanceLargeRevision();
  void OnReleased(LargeRevision::Released released, Revision revision);
  bool HasLargeRevisionWork() const { return large_ ? !large_->is_loading() : !before_large_.empty(); }
  bool WantsTooManyPreviousBytes(const std::vector<store::Event>& events) const;
  // Adds to the reader's missing records those previous values of `events` that a watch of `index` wants and that are
  // not in memory. Returns whether any record is missing.
  bool FindMissingPrevious(const WatchIndex& index, const std::vector<store::Event>& events, Reader& reader);
  // Marks the reader as loading, and returns the callback that ends the load.
  std::function<void(const Status&)> BeginLoad(Reader& reader);
  std::vector<Watch*> TakeGroup(Revision from);
  // Puts `event` into the batch, for the watches of `index` on its key that still want it.
  void Gather(WatchIndex& index, const store::Event& event, const Reader& reader);
  // Takes the later half of the due watches out of the batch. They read these events from history. `index` holds those
  // that are catching up.
  void DeferHalf(WatchIndex& index);
  void DeliverSome();
  void DeliverTo(Watch* watch, const std::vector<std::uint32_t>& places);

  const WatchLimits limits_;
  const std::shared_ptr<MemoryAccount> account_;
  store::Timeline* timeline_;
  std::shared_ptr<const bool> timeline_life_ = std::make_shared<const bool>(true);  // Replaced by Rebase.
  std::function<void()> wake_;
  Reader queue_reader_;
  Reader oldest_reader_;
  Reader newest_reader_;
  std::size_t previous_wanted_ = 0;  // The number of watches with prev_kv.
  Watches watches_;
  WatchHandle last_handle_ = 0;
  WatchIndex synced_;
  std::set<Position> behind_;
  std::set<Position> before_large_;
  std::optional<LargeRevision> large_;
  // Sinks are numbered in the order in which they became full, because their addresses differ between equal runs.
  std::map<std::uint64_t, BlockedSink> blocked_;
  absl::flat_hash_map<const WatchSink*, std::uint64_t> blocked_sink_numbers_;
  std::uint64_t last_sink_number_ = 0;
  std::size_t blocked_count_ = 0;
  bool may_unblock_ = false;  // Pump was called, and the full sinks have not been asked since.
  std::uint64_t watch_bytes_ = 0;
  // The watches have an account of their own, because they would otherwise keep large requests waiting permanently.
  MemoryReservation watch_memory_{std::make_shared<MemoryAccount>(account_->node())};
  std::deque<Applied> queue_;
  std::size_t queued_events_ = 0;
  std::uint64_t events_sent_ = 0;
  Revision delivered_ = 0;
  std::vector<WatchEvent> batch_;  // what is being delivered
  std::deque<Due> due_;            // and to whom
  std::size_t deliveries_ = 0;     // that the batch makes in all
};

}  // namespace quorate::coord
