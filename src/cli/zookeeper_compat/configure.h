// Implements `quorate zookeeper configure`, which the entry point of the ZooKeeper image runs. It decides which image
// the container was set up for, and writes zoo.cfg and myid where that image keeps them. Not thread-safe.
#pragma once

#include <string>

#include "base/result.h"

namespace quorate::cli::zookeeper {

// Prefixes every path with `root`. Reports its choice on standard error, and returns the path of the zoo.cfg.
Result<std::string> ConfigureFromEnvironment(const std::string& root);

}  // namespace quorate::cli::zookeeper
