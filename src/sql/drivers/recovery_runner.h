// Runs the recovery of SQL transactions (txn/sql/recovery.h), which ends the prepared branches that applications have
// left behind. Only the process that holds a lock in the store is active. If it dies, another one takes over.
//
// Each database has its own thread, so that an unresponsive database does not delay the others. Each further space has
// its own thread too, and shares the connections to the databases.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"
#include "sql/drivers/database.h"
#include "sql/steps/space_txn_client.h"

namespace quorate::drivers {

std::unique_ptr<Database> MakeDatabase(const DatabaseConfig& config);

// Runs until `stop` becomes true. `name` identifies this process in the recovery report (txn/sql/report.h).
// With `all_spaces`, the process that recovers `default` also recovers the other spaces.
void RunRecovery(const client::StoreAccess& store, const std::string& name,
                 const std::vector<DatabaseConfig>& databases, bool all_spaces, const std::atomic<bool>& stop);

}  // namespace quorate::drivers
