// Sweeper deletes the rows of dead records (store/dead_lists.h), one region of the history at a time.
//
// It counts the live and the dead bytes of each region, and sweeps a region once at least half of it is dead. The
// engine then rewrites the region's files in one pass. So the files hold at most twice the retained history, and no
// more is rewritten than has died.
//
// A timeline has one, for all its models. Not thread-safe: use it on the engine's executor. Only Load and AddLive may
// run on the thread that opens the timeline.
//
// Invariant: the dead bytes of a region are the sum over its lists, whether they are in the engine or in the buffer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/container/btree_map.h"
#include "base/ids.h"
#include "base/lifetime_guard.h"
#include "store/dead_lists.h"
#include "store/write_buffer.h"

namespace quorate::store {

class Sweeper {
 public:
  // One batch deletes the rows of about `batch_records` records at most. The work ends with `lifetime`.
  Sweeper(WriteBuffer& buffer, const LifetimeGuard& lifetime, std::size_t batch_records)
      : buffer_(buffer), lifetime_(lifetime), batch_records_(batch_records) {}

  Status Load(const EngineView& view);  // Counts the stored lists. Blocks.

  // These report that the index has gained or lost a record, and that a record was given to a dead list.
  void AddLive(Revision revision, std::uint64_t bytes);
  void RemoveLive(Revision revision, std::uint64_t bytes);
  void AddDead(Revision revision, std::uint64_t bytes);

  void SweepDueRegions();
  void SweepAll();  // Sweeps every region that has a dead record now.
  // Sweeps all, and then makes the engine give the space back. is_defragmenting() is true until that is done.
  void Defragment();

  bool is_defragmenting() const { return defragments_ || buffer_.engine().is_reclaiming_space(); }
  std::uint64_t dead_bytes() const { return dead_bytes_; }

 private:
  struct Usage {
    std::uint64_t live_bytes = 0;
    std::uint64_t dead_bytes = 0;
    std::uint64_t owed_bytes = 0;  // What SweepAll has yet to sweep. Later deaths cannot keep that work going.
  };

  Revision RegionOf(Revision revision) const { return store::RegionOf(revision, buffer_.options().region_revisions); }
  std::vector<Revision> DueRegions() const;
  bool OwesBytes() const;
  void Continue();
  void ReadLists(std::vector<Revision> regions);
  void Sweep(std::vector<DeadList> lists);
  void RetryLater();

  WriteBuffer& buffer_;
  const LifetimeGuard& lifetime_;
  const std::size_t batch_records_;
  absl::btree_map<Revision, Usage> regions_;  // By first revision. Empty regions are left out.
  std::uint64_t dead_bytes_ = 0;
  bool defragments_ = false;
  bool is_running_ = false;
};

}  // namespace quorate::store
