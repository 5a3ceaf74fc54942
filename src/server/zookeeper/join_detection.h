// The zoo.cfg of a server that is to join an ensemble looks like that of one that begins it. So a member without data
// asks the others: if they run a cluster that did not begin with it, it waits to be added, and joins.
//
// Called by Node, before the data directory is opened. Thread rule: it blocks, as AskToJoin does.
#pragma once

#include "node/config/config.h"

namespace quorate::server::zookeeper {

// Sets config->join if it is to. REQUIRES config->zookeeper.
Status DetectExistingEnsemble(ServeConfig* config);

}  // namespace quorate::server::zookeeper
