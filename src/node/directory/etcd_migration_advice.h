// What to do with an etcd's data directory that `quorate serve` was given: the commands that bring the data over, with
// the paths and flags of that start. Called by DataDirectory. Plain function, any thread.
#pragma once

#include <string>

#include "node/config/config.h"

namespace quorate::server::etcd_file {

// Several lines; the first is a sentence of its own.
std::string MigrationAdvice(const ServeConfig& config);

}  // namespace quorate::server::etcd_file
