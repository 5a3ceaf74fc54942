// Where a node opens a space's port, and the ports that it has for itself, which no space can get.
//
// Used by Service and Ports. No thread rule.
#pragma once

#include <string>
#include <vector>

#include "coord/space/types.h"
#include "node/config/config.h"

namespace quorate::server {

// One without a host opens on those of --listen-etcd.
std::vector<std::string> ListenHosts(const ServeConfig& config, const coord::SpacePort& port);

// A space's port uses TLS if the node's own port for the same protocol can.
bool UsesTls(const ServeConfig& config, const coord::SpacePort& port);

// INVALID_ARGUMENT names the flag. What other nodes have, they tell when they fail to open it.
Status CheckPortsNotReserved(const ServeConfig& config, const std::vector<coord::SpacePort>& ports);

}  // namespace quorate::server
