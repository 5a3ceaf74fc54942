// Compares the logs that several members have of one group, and finds the entries that a restore must not apply.
//
// A log can end with entries that never committed, for example if its member was a leader that lost its followers.
// Nothing in that log tells them from entries that were acknowledged just before the member stopped. So an entry is
// kept unless the other logs speak against it. Entries up to a log's stored commit index are always kept. A later
// entry is discarded, with all entries after it, in these cases:
//
// 1. Another log supersedes it. With Raft and Zab, the most up-to-date log has every committed entry, so an entry must
//    be part of that log. With Paxos, a higher ballot carries the chosen value of its slot, if there is one.
// 2. Another log has committed a different entry at that index, or has only a snapshot that cannot be compared.
// 3. So many voters lack the entry that no majority can have stored it. This finds the last entries of a leader that
//    had no successor. If these voters also lack a committed entry, their directories are older copies, and prove
//    nothing.
//
// The result does not depend on the order of the logs. The functions block.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "base/result.h"
#include "consensus/core.h"

namespace quorate::server {

// What one source has of one group. A backup is a log that has only a snapshot.
struct ReplicaLog {
  consensus::Protocol protocol = consensus::Protocol::kRaft;
  ReplicaId replica;  // Zero for a backup.
  consensus::SnapshotMeta snapshot;
  LogIndex end;
  std::optional<Bytes> hard_state;
  bool is_whole = false;  // The replica is still in its group, and has stored nothing after `end`.
  // Returns some consecutive entries from the given index on, or none if that entry is missing. May be empty.
  std::function<Result<std::vector<consensus::Entry>>(LogIndex)> read;
};

// Returns for each of `logs` the last index that may be applied.
Result<std::vector<LogIndex>> FindLastUsableEntries(const std::vector<ReplicaLog>& logs);

}  // namespace quorate::server
