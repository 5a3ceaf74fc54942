// DescribeLocalNode builds the catalog node that the agent registers. Unless flags override them, the node's name is
// the host name, and its address is the local address on the route to the servers. It may block on DNS. Any thread.
#pragma once

#include "cli/agent/agent.h"
#include "coord/consul/records.h"

namespace quorate::cli::consul {

Result<coord::consul::Node> DescribeLocalNode(const AgentArguments& arguments);

}  // namespace quorate::cli::consul
