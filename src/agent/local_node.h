// Functions that describe the catalog node that the agent registers. Any thread.
#pragma once

#include "agent/agent.h"
#include "coord/consul/records.h"
#include "env/executor.h"

namespace quorate::cli::consul {

// Validates the arguments that concern the node. Unless they override it, the node's name is the host name. The address
// and the id are empty unless the arguments give them.
Result<coord::consul::Node> DescribeLocalNode(const AgentArguments& arguments);

// Adds the default tagged addresses. If the node has no address, it gets the local address on the route to the servers.
// That may block on DNS, and fails with UNAVAILABLE if there is no route.
Status AddAddresses(const ConnectionArguments& servers, coord::consul::Node* node);

// Returns the secret in the agent's directory, and creates one if it is missing or damaged. If the disk is full, the
// new secret lasts only until the agent exits.
Result<std::string> LoadNodeSecret(const std::string& directory, env::Executor& executor);

}  // namespace quorate::cli::consul
