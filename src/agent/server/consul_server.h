// Runs `consul agent -server`: finds the other servers, founds or joins their cluster, and then runs a member together
// with an agent for the server's own clients.
#pragma once

#include <functional>
#include <stop_token>

#include "agent/config/consul_config.h"
#include "agent/server/agent_security.h"
#include "agent/server/discovery_file.h"
#include "agent/server/server_finder.h"
#include "base/result.h"
#include "env/disk.h"

namespace quorate::cli::consul {

// Returns the address at which this host reaches one of its own listeners.
env::HostPort LocalAddressOf(const env::HostPort& bound);

// Runs on a thread of its own, in place of a server's agent. The server stops when it returns.
using ServerCompanion = std::function<void(const std::stop_token&, ServerFinder&, const AgentSecurity&)>;

// Serves on the calling thread until the server is stopped or has left. `disk` is config.data_dir. The agent's settings
// in `config` must be complete, except for the servers' addresses. `companion` may be empty.
Status RunConsulServer(const ConsulConfig& config, const AgentSecurity& security, env::Disk& disk, DiscoveryFile& file,
                       const ServerCompanion& companion);

}  // namespace quorate::cli::consul
