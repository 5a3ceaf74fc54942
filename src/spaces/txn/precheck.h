// Asks the spaces of a transaction whether they would refuse their parts, before anything is read or proposed.
//
// The check is additional: each space still decides when it applies its part. A replica may be behind, so a refusal
// counts only if the replica repeats it after a read barrier. Thread rule: the main thread.
#pragma once

#include "spaces/txn/transaction_context.h"

namespace quorate::spaces::cross_space {

// See Transactions::Precheck.
void PrecheckParts(TransactionContext& context, const txn::Transaction& transaction, Done done);

}  // namespace quorate::spaces::cross_space
