// The flags with which `quorate undo` and `quorate config` choose a data model and its port, and the functions that
// open that port. They block. Not thread-safe.
#pragma once

#include <memory>
#include <string>

#include "base/result.h"
#include "client/etcd_client.h"
#include "toolkit/connection.h"
#include "undo/data_models.h"

namespace CLI {
class App;
}

namespace quorate::cli {

struct DataPortArguments : ConnectionArguments {
  std::string zookeeper, zookeeper_user, consul, token_file;
  ConnectionArguments port;  // For --zookeeper or --consul.
  undo::Options options;

  bool is_etcd() const { return zookeeper.empty() && consul.empty(); }
  std::string CountKeys(std::uint64_t count) const;  // For example, "1 key" or "2 znodes".
};

// Registers --zookeeper, --consul, their credentials, the connection flags and the flags for fencing.
void AddDataPortOptions(CLI::App& command, DataPortArguments* arguments);
// Call it after the command line was parsed. `reason` is the word with which the journal records the writes.
Status CompleteDataPortArguments(const CLI::App& command, const std::string& reason, DataPortArguments* arguments);

// Opens --zookeeper or --consul. `backup` may be null.
Result<std::unique_ptr<undo::DataModel>> OpenOtherPort(const DataPortArguments& arguments, coord::Machine* backup);

struct PlanTarget {
  std::uint64_t space_id = 0;
  std::string sentence;  // Names the cluster and the space.
};
Result<PlanTarget> DescribeTarget(const ConnectionArguments& arguments, client::EtcdClient& client);

}  // namespace quorate::cli
