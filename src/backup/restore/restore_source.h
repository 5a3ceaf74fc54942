// OldState: what a restore makes the new cluster's members of, wherever it was read. Made by restore.cc,
// restore_etcd.cc and recover.cc. Plain values, one thread.
#pragma once

#include <functional>

#include "backup/restore/replay_machine.h"
#include "backup/restore/restore.h"
#include "backup/restore/space_file.h"
#include "base/result.h"
#include "replica/snapshot_file.h"

namespace quorate::server {

using Visit = ReplayMachine::Visit;

struct SourceState;
struct SourceSpace {
  coord::Space row;
  std::function<Result<SourceState>()> open;  // one of it at a time
};

struct SourceState {
  replica::SnapshotHeader header;
  std::function<Status(const Visit&)> walk;  // all rows in order, as often as it is called
  bool is_complete = false;                  // no client of the old cluster can have seen more
  std::vector<SourceSpace> spaces;
};

// Of options.file, all of which was checked. Of a file of spaces the first, with the others as its `spaces`.
Result<SourceState> FromFile(const RestoreOptions& options);
// `scratch`: a directory for replaying its log, if it has one; it goes with the state.
Result<SourceState> FromPart(const std::string& path, const SpaceFilePart& part, const std::string& scratch);
// Gives `write` the snapshot file of what restore_rows.h makes of it. Revision and hash of `header` are the old ones.
// Returns the number of rows.
Result<std::uint64_t> WriteRestored(const SourceState& old, replica::SnapshotHeader header, Revision bump,
                                    const std::vector<replica::SnapshotRow>& spaces,
                                    const std::function<Status(std::string_view)>& write);
// Makes options.config.data_dir, whole or not at all.
Result<RestoreReport> RestoreFrom(const SourceState& old, const RestoreOptions& options);
// By the leader's clock; 0: it is no command.
std::int64_t WallOf(const consensus::Entry& entry);

}  // namespace quorate::server
