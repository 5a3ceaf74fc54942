// These functions let spaces take part in a transaction with SQL databases. Only the transaction's record in the ledger
// (txn/sql/ledger.h) decides the outcome; the votes of the spaces are never counted or withdrawn. A prepared part is
// identified by the record's id, so any node can finish it.
//
// They run on the main thread.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "spaces/txn/pending_transaction.h"

namespace quorate::spaces::cross_space {

coord::TxnRequest ToTxnRequest(const txn::StoreTransaction& transaction);  // Converts its conditions and writes.
txn::LedgerEntryId RecordNameOf(const AttemptSpec& terms);
// Implements TransactionManager::Prepare.
void PrepareWithRecord(const txn::LedgerEntryId& record, const PendingTransactionPtr& pending);
// Implements TransactionManager::Finish. An open record that has exceeded its time limit is aborted first. If the
// ledger has no such record, the parts stay prepared until an operator resolves them.
void FinishWithRecord(TransactionContext& context, Outbox& outbox, const txn::LedgerEntryId& record,
                      std::vector<GroupId> groups, std::function<void(Result<txn::Outcome>)> done);

}  // namespace quorate::spaces::cross_space
