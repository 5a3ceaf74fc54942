// OldState: what a restore makes the new cluster's members of, wherever it was read. Made by restore.cc,
// restore_etcd.cc and recover.cc. Plain values, one thread.
#pragma once

#include <functional>

#include "base/result.h"
#include "replica/snapshot_file.h"
#include "server/restore/replay_machine.h"
#include "server/restore/restore.h"

namespace quorate::server {

using Visit = ReplayMachine::Visit;

struct OldState {
  replica::SnapshotHeader header;
  std::function<Status(const Visit&)> walk;  // all rows in order, as often as it is called
  bool newest = false;                       // no client of the old cluster can have seen more
};

// Of options.file, all of which was checked.
Result<OldState> FromFile(const RestoreOptions& options);
// Makes options.config.data_dir, whole or not at all.
Result<RestoreReport> RestoreFrom(const OldState& old, const RestoreOptions& options);
// By the leader's clock; 0: it is no command.
std::int64_t WallOf(const consensus::Entry& entry);

}  // namespace quorate::server
