// The commands of ZooKeeper's AdminServer, as JSON with its names and its layout: probes search the text.
//
// Called by HttpPorts. Thread rule: that of Facts.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "server/zookeeper/server_info.h"

namespace quorate::server::zookeeper {

// Any name is answered; "error" says what is wrong.
std::string RunAdminCommand(ServerInfo& info, std::string_view name, std::string_view query);
std::vector<std::string_view> AdminCommandNames();

}  // namespace quorate::server::zookeeper
