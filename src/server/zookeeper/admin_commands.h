// Implements the commands of ZooKeeper's AdminServer. The JSON has the same names and the same whitespace as
// ZooKeeper's, because health probes often search the raw text. The functions run on the main thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "server/zookeeper/server_info.h"

namespace quorate::server::zookeeper {

// Runs the command `name` with the URL query string `query`, and returns its JSON response. Failures, including an
// unknown name, are reported in the field "error".
std::string RunAdminCommand(ServerInfo& info, std::string_view name, std::string_view query);
std::vector<std::string_view> AdminCommandNames();

}  // namespace quorate::server::zookeeper
