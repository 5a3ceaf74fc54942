// The gate for backups. Each space logs it, so it holds for nodes that nobody can reach, and lapses by the space's own
// time. A space that has held nothing since its gate closed has ended all that any other has written before its own
// did.
//
// For Transactions, whose header says what they promise. Thread rule: the home thread.
#pragma once

#include "fleet/txn/desk.h"

namespace quorate::fleet::across {

void CloseGate(Desk& desk, std::vector<GroupId> groups, std::uint64_t limit_ms, std::function<void(Result<Gate>)> done);
void OpenGate(Desk& desk, const Gate& gate, Done done);

}  // namespace quorate::fleet::across
