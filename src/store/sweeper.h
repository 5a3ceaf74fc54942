// Sweeper deletes the rows of dead records (store/dead_lists.h), in parts of the history that are about a file's size.
//
// It counts the live and the dead bytes of each stripe. Adjacent stripes form a part, which ends with its region or
// when it is large enough. Once at least half of a part is dead, Sweeper deletes all its dead rows in one batch, and
// the engine rewrites its files in one pass. So the files hold at most twice the retained history, apart from those
// that the engine has yet to rewrite. About as much is rewritten as has died.
//
// A timeline has one, for all its models. Not thread-safe: use it on the engine's executor. Only Load and AddLive may
// run on the thread that opens the timeline.
//
// Invariant: the dead bytes of a stripe are the sum over its lists, whether they are in the engine or in the buffer.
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
  // A part ends at `part_bytes`. One batch deletes about `batch_records` records at most. All work ends with
  // `lifetime`.
  Sweeper(WriteBuffer& buffer, const LifetimeGuard& lifetime, std::uint64_t part_bytes, std::size_t batch_records)
      : buffer_(buffer), lifetime_(lifetime), part_bytes_(part_bytes), batch_records_(batch_records) {}

  Status Load(const EngineView& view);  // Counts the stored lists. Blocks.

  // These report that the index has gained or lost a record, and that a record was given to a dead list.
  void AddLive(Revision revision, std::uint64_t bytes);
  void RemoveLive(Revision revision, std::uint64_t bytes);
  void AddDead(Revision revision, std::uint64_t bytes);

  void SweepDueStripes();
  void SweepAll();  // Sweeps every stripe that has a dead record now.
  // Sweeps all, and then makes the engine give the space back. is_defragmenting() is true until that is done.
  void Defragment();

  bool is_defragmenting() const { return is_defragment_pending_ || buffer_.engine().is_reclaiming_space(); }
  std::uint64_t dead_bytes() const { return dead_bytes_; }

 private:
  struct Usage {
    std::uint64_t live_bytes = 0;
    std::uint64_t dead_bytes = 0;
    std::uint64_t requested_bytes = 0;  // What SweepAll has yet to sweep. It excludes records that die later.
  };

  Revision StripeOf(Revision revision) const { return RoundDown(revision, buffer_.options().stripe_revisions); }
  std::vector<Revision> DueStripes() const;
  bool HasRequestedBytes() const;
  void RequestAll();
  void Continue();
  void ReadLists(std::vector<Revision> stripes);
  void Sweep(std::vector<DeadList> lists);
  void RetryLater();

  WriteBuffer& buffer_;
  const LifetimeGuard& lifetime_;
  const std::uint64_t part_bytes_;
  const std::size_t batch_records_;
  absl::btree_map<Revision, Usage> stripes_;  // By first revision. Empty stripes are left out.
  std::uint64_t dead_bytes_ = 0;
  bool is_defragment_pending_ = false;
  bool is_running_ = false;
};

}  // namespace quorate::store
