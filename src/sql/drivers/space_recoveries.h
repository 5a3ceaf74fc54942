// Finds the spaces that have a ledger of SQL transactions, and runs a recovery for each on a thread of its own.
//
// The name of a prepared branch has the id of its ledger, and a copy of a space has the same id as the original. Only
// the oldest space with an id is recovered, so that a copy cannot decide the original's branches.
#pragma once

#include <atomic>
#include <functional>
#include <set>
#include <string>

#include "client/etcd_client.h"
#include "sql/steps/space_txn_client.h"

namespace quorate::drivers {

// Must return once `stop` is true. If it returns earlier, it is called again after a pause.
using RecoverSpace = std::function<void(const std::string& space, client::EtcdClient&, const std::atomic<bool>& stop)>;

// Receives the ids of the ledgers of all spaces, after each search.
using OnLedgers = std::function<void(std::set<std::string>)>;

// Blocks until `stop` is true. The recoveries run only while `active` is true.
void RecoverSpaces(const client::StoreAccess& store, const RecoverSpace& recover, const OnLedgers& on_ledgers,
                   const std::atomic<bool>& active, const std::atomic<bool>& stop);

}  // namespace quorate::drivers
