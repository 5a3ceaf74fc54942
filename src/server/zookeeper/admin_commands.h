// Implements the commands of ZooKeeper's AdminServer. The JSON has the same names and the same whitespace as
// ZooKeeper's, because health probes often search the raw text. The functions run on the main thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "server/zookeeper/server_info.h"

namespace quorate::server::zookeeper {

struct AdminResponse {
  int status = 0;  // The HTTP status.
  std::string json;
};

// Runs the command `name` with the URL query string `query`. As in ZooKeeper, a command that fails has status 200, and
// the reason is in the field "error". An unknown command has status 404, so that a script cannot mistake the error for
// the result of a command that only ZooKeeper has, such as a snapshot.
AdminResponse RunAdminCommand(ServerInfo& info, std::string_view name, std::string_view query);
std::vector<std::string_view> AdminCommandNames();

}  // namespace quorate::server::zookeeper
