// Implements `consul agent -dry-run`, the check before a switch. Main thread.
#pragma once

#include <string>

#include "agent/config/consul_config.h"

namespace quorate::cli::consul {

// Prints the verdict, and returns the exit status. It asks this host's Consul with `token`, if that runs.
int DryRunConsulAgent(const ConsulConfig& config, const std::string& token);

}  // namespace quorate::cli::consul
