// PrecheckParts asks the spaces of a transaction to authorize their parts, before anything is read or proposed.
//
// The check is only an early filter: each space decides again when it applies its part. A replica may be behind, so a
// rejection counts only if it is repeated after a read barrier. Runs on the main thread.
#pragma once

#include "spaces/txn/transaction_context.h"

namespace quorate::spaces::cross_space {

// See TransactionManager::Precheck.
void PrecheckParts(TransactionContext& context, const txn::Transaction& transaction, Done done);

}  // namespace quorate::spaces::cross_space
