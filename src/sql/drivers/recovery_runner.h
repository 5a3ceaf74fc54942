// Recoverer: looks after what programs have left in the databases (txn/sql/recovery.h), as long as it holds the place
// for it in the store. So one of a cluster works, and another one follows when it dies.
//
// Made by main.cc. Each database has a thread of its own, so that one that does not answer holds up no other; all else
// is on the caller's.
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

// Until `stop`.
// `name`: who does it, for the others to see (txn/sql/report.h).
void RunRecovery(client::EtcdClient& store, const std::string& name, const std::vector<DatabaseConfig>& databases,
                 const std::atomic<bool>& stop);

}  // namespace quorate::drivers
