// What a command or a part needs to be free of other transactions, as holds.
//
// For coord/txn. Deterministic; thread rule: the state's. A part holds what its vote rests on: keys, the sessions that
// it attaches keys to, the locks whose tokens it shows, and its id.
#pragma once

#include <cstdint>
#include <vector>

#include "coord/command.h"
#include "coord/txn/messages.h"

namespace quorate::coord::cross_space {

IntentLocks RequiredLocks(const State& state, const CommandBody& body);
IntentLocks RequiredLocks(const State& state, const TxnRequest& txn);
IntentLocks RequiredLocksForSessionEnd(const State& state, std::int64_t session);
// `may_succeed`: else it needs nothing for `success`.
IntentLocks RequiredLocks(const State& state, const PreparePart& part, const std::vector<Fence>& fences,
                          bool may_succeed);

}  // namespace quorate::coord::cross_space
