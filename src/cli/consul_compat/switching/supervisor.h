// Chooses between Consul's own program and Quorate for `consul agent`, and changes between them when the datacenter's
// servers do (docs/reference/consul-agent.md). Main thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/config/consul_config.h"

namespace quorate::cli::consul {

// Returns the exit status when the agent has stopped. `consul_command` runs Consul's own agent, and is empty if that is
// not installed.
Result<int> SuperviseAgent(const ConsulConfig& config, const std::vector<std::string>& consul_command);

// For a configuration that Quorate refuses. Returns true unless Quorate is known to have run last on this host.
bool MayStillRunConsul(const GoArguments& arguments);

}  // namespace quorate::cli::consul
