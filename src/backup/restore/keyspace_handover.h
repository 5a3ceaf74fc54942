// A replay leaves a complete keyspace in its temporary directory. A new member can start from that keyspace, which
// saves writing all rows to a snapshot file and loading them again. Only the small tables must change.
#pragma once

#include <string>
#include <vector>

#include "backup/restore/replay_machine.h"
#include "base/result.h"
#include "replica/snapshot_file.h"

namespace quorate::server {

// Closes `machine`, replaces all rows of its small tables by `small_rows`, and renames its directory to `target`.
// Before the rename, it reads the result back, and compares it with `header`. Blocks.
//
// REQUIRES that `machine` has not applied more than header.meta.last, and that it is the only one in its directory.
Status HandOverKeyspace(ReplayMachine& machine, const replica::SnapshotHeader& header,
                        const std::vector<replica::SnapshotRow>& small_rows, const std::string& target);

}  // namespace quorate::server
