// The ports that a node has for itself, which no space can get.
//
// Used by Service. No thread rule.
#pragma once

#include <vector>

#include "coord/space/types.h"
#include "server/config/config.h"

namespace quorate::server::spaces {

// INVALID_ARGUMENT names the flag. What other nodes have, they tell when they fail to open it.
Status CheckNotOwnPorts(const ServeConfig& config, const std::vector<coord::SpacePort>& ports);

}  // namespace quorate::server::spaces
