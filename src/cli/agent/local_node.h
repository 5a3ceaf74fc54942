// The node that an agent registers: what its flags say, or else the host's name and the address from which it reaches
// the servers. Called by agent.cc. Thread rule: blocks.
#pragma once

#include "cli/agent/agent.h"
#include "coord/consul/records.h"

namespace quorate::cli::consul {

Result<coord::consul::Node> DescribeLocalNode(const AgentArguments& arguments);

}  // namespace quorate::cli::consul
