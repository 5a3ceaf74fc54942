// Builds the error message for a node that is started on an etcd data directory. The message lists the commands that
// migrate the data, using the paths and flags of the failed start.
#pragma once

#include <string>

#include "node/config/config.h"

namespace quorate::server::etcd_file {

// Returns several lines of text. The first line can be shown on its own.
std::string MigrationAdvice(const ServeConfig& config);

}  // namespace quorate::server::etcd_file
