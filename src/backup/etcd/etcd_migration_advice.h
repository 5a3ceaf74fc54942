// Builds the error message for a node that is started on an etcd data directory. The message lists the commands that
// migrate the data, using the paths and flags of the failed start. The members are read from the directory, because
// flags may name only those that existed when this member was created.
#pragma once

#include <string>

#include "node/config/config.h"

namespace quorate::server::etcd_file {

// Returns several lines of text. The first line can be shown on its own. Blocks on disk I/O.
std::string MigrationAdvice(const ServeConfig& config);

}  // namespace quorate::server::etcd_file
