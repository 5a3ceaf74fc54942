// Implements ZooKeeper's four-letter words. The output has exactly the layout of ZooKeeper 3.8, because monitoring
// tools parse it by position and by pattern. The functions run on the main thread.
// admin_commands.cc serves the same information as JSON, for ZooKeeper's AdminServer.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "server/zookeeper/server_info.h"

namespace quorate::server::zookeeper {

// Returns the response, or nullopt if `input` does not start with a known word.
std::optional<std::string> HandleFourLetterWord(ServerInfo& info, std::string_view input);
std::string ConfigurationText(const ServerInfo& info);  // The output of `conf`. It contains no secrets.

}  // namespace quorate::server::zookeeper
