// Determines where a node opens the port of a space, and checks that such a port does not collide with the node's own
// ports. The functions may be called from any thread.
#pragma once

#include <string>
#include <vector>

#include "coord/space/types.h"
#include "node/config/config.h"

namespace quorate::server {

// Returns the hosts on which to open `port`. A port without a host uses the hosts of --listen-etcd, or 127.0.0.1 if
// there are none.
std::vector<std::string> ListenHosts(const ServeConfig& config, const coord::SpacePort& port);

// A space's port uses TLS if TLS is configured for the node's own port of the same protocol.
bool UsesTls(const ServeConfig& config, const coord::SpacePort& port);

// Returns INVALID_ARGUMENT, with the name of the flag, if one of `ports` collides with a port of this node, or if
// --require-auth forbids it. A problem on another node is reported only when that node fails to open the port.
Status CheckPortsNotReserved(const ServeConfig& config, const std::vector<coord::SpacePort>& ports);

}  // namespace quorate::server
