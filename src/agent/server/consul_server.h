// Runs `consul agent -server`: finds the other servers, founds or joins their cluster, and then runs a member together
// with an agent for the server's own clients.
#pragma once

#include "agent/config/consul_config.h"
#include "agent/server/agent_security.h"
#include "agent/server/discovery_file.h"
#include "base/result.h"
#include "env/disk.h"

namespace quorate::cli::consul {

// Serves on the calling thread until the server is stopped or has left. `disk` is config.data_dir. The agent's settings
// in `config` must be complete, except for the servers' addresses.
Status RunConsulServer(const ConsulConfig& config, const AgentSecurity& security, env::Disk& disk, DiscoveryFile& file);

}  // namespace quorate::cli::consul
