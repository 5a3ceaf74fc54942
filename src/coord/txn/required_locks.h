// These functions compute the intent locks that a command or a transaction's part needs. An ordinary command only
// checks its locks for conflicts. A prepared part holds its locks until it finishes.
//
// A part locks everything that its vote depends on: the keys that it reads or writes, the sessions that it attaches
// keys to, and the client locks whose tokens it presents. The caller adds the lock on the transaction id. The functions
// are deterministic and run on the space's strand.
#pragma once

#include <cstdint>
#include <vector>

#include "coord/command.h"
#include "coord/txn/messages.h"

namespace quorate::coord::cross_space {

IntentLocks RequiredLocks(const State& state, const CommandBody& body);
IntentLocks RequiredLocks(const State& state, const TxnRequest& txn);
// Returns exclusive locks on the session, on its keys, and on the client locks that it holds.
IntentLocks RequiredLocksForSessionEnd(const State& state, std::int64_t session);
// If `may_succeed` is false, the locks of the success branch are left out.
IntentLocks RequiredLocks(const State& state, const PreparePart& part, const std::vector<Fence>& fences,
                          bool may_succeed);

}  // namespace quorate::coord::cross_space
