// The backup gate pauses cross-space transactions, so that snapshots of several spaces form a consistent backup.
//
// Problem: each space is pinned at a different moment, and a committed transaction writes to its spaces at different
// moments. Without coordination, a backup could contain only half of a transaction, or miss one that was acknowledged.
//
// Rule: a space with a closed gate prepares no new parts of cross-space transactions. Other requests are unaffected.
// The gate is a command in the space's log, so it also stops coordinators that the backup cannot reach. A backup takes
// four steps:
//  1. With all gates open, CloseGate waits for the parts that are already prepared. A transaction with SQL databases
//     may hold locks for minutes, and closed gates would block all other cross-space transactions for that long.
//  2. CloseGate closes the gates, and polls until it has seen each space with a closed gate and no prepared part.
//  3. The caller pins a snapshot of each space after a read barrier.
//  4. The caller calls OpenGate. The snapshots are valid only if OpenGate succeeds.
//
// Why it is safe: a transaction commits only when it is prepared in all of its spaces, and each part stays prepared
// until it has written. Between steps 2 and 4, no part is prepared and none can become prepared. So each transaction
// has either written in all of the spaces before step 3, or writes in none of them until step 4.
//
// Why it does not deadlock: a transaction waits at a gate only in the first space that it prepares, when it holds no
// locks. At a later gate it aborts its attempt, which releases its locks, and retries. A transaction with SQL databases
// cannot release its locks that way. It prepares its spaces in ascending order, so step 2 keeps the gates of its later
// spaces open until it has finished. The lowest space with a prepared part is never kept open, so the spaces drain in
// order.
//
// Failure cases:
//  - If a part outlasts BackupGateLimits::wait_ms in step 1, CloseGate fails with an error that names the transaction.
//  - If step 2 cannot close a gate, or the spaces do not drain within about a second, CloseGate opens the gates. If
//    time remains, it pauses for a second and starts over. Otherwise it fails.
//  - If the node that closed the gates dies, each gate expires after BackupGateLimits::closed_ms on its space's clock.
//  - If a gate expires before step 4, transactions may have resumed. OpenGate then fails with ABORTED, and the caller
//    must discard the snapshots.
//  - A deleted space counts as drained.
//
// Runs on the main thread. TransactionManager exposes both functions and documents their results.
#pragma once

#include "spaces/txn/transaction_context.h"

namespace quorate::spaces::cross_space {

void CloseGate(TransactionContext& context, std::vector<GroupId> groups, BackupGateLimits limits,
               std::function<void(Result<BackupGate>)> done);
void OpenGate(TransactionContext& context, const BackupGate& gate, Done done);

}  // namespace quorate::spaces::cross_space
