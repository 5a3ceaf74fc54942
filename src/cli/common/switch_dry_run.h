// Runs and prints the dry run before a switch in place, from etcd or from ZooKeeper.
#pragma once

#include "node/config/config.h"

namespace quorate::cli {

// Returns the exit status. `command` names the command in errors, and `noun` is what its users call a server.
int DryRunInPlaceSwitch(const server::ServeConfig& config, const char* command, const char* noun);

}  // namespace quorate::cli
