// Execution: what a command that was admitted finds when it runs: the state, and what its entry says besides the body.
//
// Made by Machine for one command; the families' Execute functions use it. Thread rule: the owner's thread. They may
// look at nothing else, as all members must come to the same. An error is a refusal: it has changed nothing.
#pragma once

#include <cstdint>

#include "base/ids.h"
#include "coord/command.h"
#include "coord/state.h"
#include "coord/watch_hub.h"

namespace quorate::coord {

struct Execution {
  State& state;
  AppliedWatchHub& watches;
  LockReader& lock_reader;
  ZnodeFeed& znode_feed;
  const Envelope& envelope;
  LogIndex index;  // of the entry

  std::uint64_t now_ns() const { return state.cluster_time.applied(); }
  store::Keyspace& keys() const { return state.timeline->keyspace(store::Model::kEtcd); }
  // Ends the transaction that is open on the timeline, and tells the watches what it wrote.
  void CommitKeys() const;
  // After tickets have come or gone, outside a transaction: grants what has become free, and tells who waits.
  void GrantFreedLocks() const;
};

}  // namespace quorate::coord
