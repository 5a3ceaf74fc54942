// OldState: what a restore makes the new cluster's members of, wherever it was read. Made by restore.cc and
// restore_etcd.cc. Plain values, one thread.
#pragma once

#include <functional>

#include "base/result.h"
#include "replica/snapshot_file.h"
#include "server/restore/replay_machine.h"

namespace quorate::server {

using Visit = ReplayMachine::Visit;

struct OldState {
  replica::SnapshotHeader header;
  std::function<Status(const Visit&)> walk;  // all rows in order, as often as it is called
  bool newest = false;                       // no client of the old cluster can have seen more
};

}  // namespace quorate::server
