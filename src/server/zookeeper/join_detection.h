// Decides whether a node that is configured by zoo.cfg bootstraps a cluster or joins one. The file looks the same in
// both cases, so a node without data asks the other servers. If they run a cluster that was not bootstrapped with this
// node, the node waits until it has been added as a member, and then joins.
#pragma once

#include "node/config/config.h"

namespace quorate::server::zookeeper {

// Sets config->join if the node must join an existing cluster. Blocks until the node has been added. Call this before
// opening the data directory. REQUIRES: config->zookeeper is set.
Status DetectExistingEnsemble(ServeConfig* config);

}  // namespace quorate::server::zookeeper
