// Runs the recovery of SQL transactions (txn/sql/recovery.h), which ends the prepared branches that applications have
// left behind. Only the process that holds a lock in the store is active. If it dies, another one takes over.
//
// Each database has its own thread, so that an unresponsive database does not delay the others. Everything else runs on
// the calling thread.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"
#include "sql/drivers/database.h"

namespace quorate::drivers {

std::unique_ptr<Database> MakeDatabase(const DatabaseConfig& config);

// Runs until `stop` becomes true. `name` identifies this process in the recovery report (txn/sql/report.h).
void RunRecovery(client::EtcdClient& store, const std::string& name, const std::vector<DatabaseConfig>& databases,
                 const std::atomic<bool>& stop);

}  // namespace quorate::drivers
