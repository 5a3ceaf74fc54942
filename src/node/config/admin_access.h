// Decides from the configuration whether the admin port gives access to data.
#pragma once

#include "node/config/config.h"

namespace quorate::server {

// Returns true if the admin port serves the JSON gateway, which is its only way to read or change data.
bool AdminServesGateway(const ServeConfig& config);

}  // namespace quorate::server
