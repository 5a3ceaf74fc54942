// The gate for backups. Each space logs it, so it holds for nodes that nobody can reach, and lapses by the space's own
// time. A space that has held nothing since its gate closed has ended all that any other has written before its own
// did.
//
// A closed gate stops all transactions across spaces, and a transaction with databases may hold keys for minutes. So
// CloseGate first waits, with all gates open, for the transactions that already hold keys. Then it closes the gates and
// gives the newer transactions about a second. If one is left, it opens the gates, rests, and starts again.
//
// For Transactions, whose header says what they promise. Thread rule: the home thread.
#pragma once

#include "spaces/txn/transaction_context.h"

namespace quorate::spaces::cross_space {

void CloseGate(TransactionContext& context, std::vector<GroupId> groups, BackupGateLimits limits,
               std::function<void(Result<BackupGate>)> done);
void OpenGate(TransactionContext& context, const BackupGate& gate, Done done);

}  // namespace quorate::spaces::cross_space
