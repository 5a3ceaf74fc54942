// RestoreRows: what a restored cluster's state differs in from the snapshot's, row by row.
//
// The member table and alarms go: they are about members that are not there any more; so does the leader whose stamp
// was the newest, as ballots begin anew. With a bump, the revision is raised and everything up to it counts as
// compacted: no watcher or cache of the old cluster's clients can take a new revision for one that it has seen, and who
// asks for an old one is told to read everything again. Leases keep their time: cluster time stands while no member
// runs. Locks keep their guards and lose their holders and waiters, since others may have held them after the backup.
// The caller adds placeholders for the holders (lock_placeholders.h).
// The table of spaces is the one that is given: the old one is about groups that are not there any more. For
// the same reason, the outcomes of transactions lose their lists of participants.
// The history id goes, because a new history begins.
// Called by backup/restore/restore.cc and by the simulator. Plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "replica/state_machine.h"

namespace quorate::host {

// Returns what `rows` add to the hash of a state.
std::uint64_t HashOfRows(const std::vector<replica::SnapshotRow>& rows);

class RestoreRows {
 public:
  // `revision` of the new cluster. `compacted`: whether it counts as compacted up to there.
  // `added` are rows of small tables that follow the compact revision, in any order. No row that is kept may have their
  // keys.
  // `adjust` may change the value of a small table's row.
  RestoreRows(Revision revision, bool compacted, std::vector<replica::SnapshotRow> added = {},
              std::function<void(replica::SnapshotRow*)> adjust = nullptr);

  // Rows in their order; gives those of the new cluster, in order too.
  std::vector<replica::SnapshotRow> Pass(std::vector<replica::SnapshotRow> rows);
  std::vector<replica::SnapshotRow> End();
  // Add it to the old state's hash, modulo 2^64.
  std::uint64_t hash_change() const { return hash_change_; }
  bool has_locks() const { return has_locks_; }

 private:
  void InsertCompaction(std::vector<replica::SnapshotRow>* out);
  void InsertAddedBefore(std::uint8_t table, std::string_view key, std::vector<replica::SnapshotRow>* out);
  void InsertTokenBound(std::vector<replica::SnapshotRow>* out);
  void DropParticipants(replica::SnapshotRow* outcome_row);
  void LiftConsul(replica::SnapshotRow row, std::vector<replica::SnapshotRow>* out);

  const Revision revision_;
  const bool compacted_;
  std::vector<replica::SnapshotRow> added_;  // Sorted.
  const std::function<void(replica::SnapshotRow*)> adjust_;
  std::size_t next_added_ = 0;
  bool has_locks_ = false;
  bool inserted_ = false;
  bool has_consul_ = false;
  std::uint64_t hash_change_ = 0;
};

}  // namespace quorate::host
