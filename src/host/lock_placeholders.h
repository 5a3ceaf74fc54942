// LockPlaceholders makes the rows that keep the held locks of a restored state blocked for one TTL.
//
// Problem: a holder that is cut off trusts its lock for up to one TTL after its last renewal, which the old cluster may
// have answered long after the backup. The restored cluster must not grant the lock during that time. It cannot keep
// the holder's ticket either. Others may have held the lock since the backup, so the old token must stay invalid.
//
// Rule: each holder is replaced by a placeholder. That is an ordinary ticket with the same lock, mode and owner, on a
// new session that has the whole TTL of the holder's session. The placeholder has a new id and a new token, so the
// former holder can neither renew it nor write with it. It ends when its session expires, or when the lock is broken.
// Cluster time stands still until the new cluster has a leader, so the TTL counts from then.
//
// A former worker may be running any partition. Its placeholder has no places, so all new workers wait for it.
//
// Apply knows nothing about placeholders, so all builds that have locks treat them alike. The rows depend only on the
// old rows and the arguments, so members that restore separately agree. A holder that the state does not know gets no
// placeholder, and only fencing stops it. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "base/ids.h"
#include "coord/lock/types.h"
#include "host/offline_machine.h"
#include "replica/state_machine.h"

namespace quorate::host {

class LockPlaceholders {
 public:
  static Result<LockPlaceholders> Of(OfflineMachine& state);  // Reads the holders of `state`. Blocks.

  // Reads the next rows of the old state, which must come in their order. Tables after Table::kTime are not needed.
  void Read(const std::vector<replica::SnapshotRow>& rows);
  std::size_t holder_count() const { return holders_.size(); }

  // Returns the rows to add to a state that is restored at `revision`, which must exceed the old revision. The locks
  // stay blocked for `start_delay_ns` longer than their TTLs.
  std::vector<replica::SnapshotRow> MakeRows(Revision revision, std::uint64_t start_delay_ns = 0) const;

 private:
  void ReadRow(const replica::SnapshotRow& row);

  std::map<std::int64_t, std::uint64_t> ttl_ms_by_session_;
  std::vector<coord::Ticket> holders_;  // Ordered by their old ids.
  std::uint64_t cluster_time_ns_ = 0;
};

}  // namespace quorate::host
