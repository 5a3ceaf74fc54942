// Execution is the context in which Machine applies one admitted command. It gives the command's Execute function the
// state, and the envelope and index of the log entry.
//
// Execute functions run on the space's strand. They must depend on nothing but the command and this context, so that
// every replica reaches the same result. If an Execute function returns an error, the command is refused and must have
// changed nothing (coord/machine.h lists the exceptions).
#pragma once

#include <cstdint>

#include "base/ids.h"
#include "coord/changes/change_list.h"
#include "coord/command.h"
#include "coord/state.h"
#include "coord/watch_hub.h"

namespace quorate::coord {

namespace consul {
class BulkChange;
}

struct Execution {
  State& state;
  AppliedWatchHub& watches;
  LockReader& lock_reader;
  ZnodeFeed& znode_feed;
  ChangeList& changes;
  const Envelope& envelope;
  LogIndex index;                             // The index of the command's log entry.
  consul::BulkChange* bulk_change = nullptr;  // Set if the command's result was computed ahead.

  std::uint64_t now_ns() const { return state.cluster_time.applied(); }
  store::Keyspace& keys() const { return state.timeline->keyspace(store::Model::kEtcd); }
  // Commits the open transaction on the timeline, and passes its events to the watches.
  void CommitKeys() const;
  // Grants the locks that have become free, and notifies their waiters. Call it after adding or ending tickets, and
  // outside a timeline transaction.
  void GrantFreedLocks() const;
};

}  // namespace quorate::coord
