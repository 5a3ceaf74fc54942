// Spaces as participants of a transaction with databases. Its record in the ledger (txn/sql/ledger.h) decides, and
// nothing else: votes are never counted, and never withdrawn. A part is known by the record's name, whoever has
// prepared it.
//
// For Transactions and Resolver. Thread rule: the home thread.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "spaces/txn/pending_transaction.h"

namespace quorate::spaces::cross_space {

coord::TxnRequest ToTxnRequest(const txn::StoreTransaction& transaction);  // its guards and writes
txn::LedgerEntryId RecordNameOf(const AttemptSpec& terms);
void PrepareWithRecord(const txn::LedgerEntryId& record, const PendingTransactionPtr& pending);
// One that is open past its limit is aborted first. One that the ledger does not know is left to a person.
void FinishWithRecord(TransactionContext& context, Outbox& outbox, const txn::LedgerEntryId& record,
                      std::vector<GroupId> groups, std::function<void(Result<txn::Outcome>)> done);

}  // namespace quorate::spaces::cross_space
