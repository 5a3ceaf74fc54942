// Runs `consul agent` as a client, as a server, or in development mode.
#pragma once

#include "agent/config/consul_config.h"
#include "agent/server/consul_server.h"
#include "base/result.h"

namespace quorate::cli::consul {

// Sets up the log, logs the configuration's warnings, and serves on the calling thread until the agent is stopped.
Status RunConsulAgent(const ConsulConfig& config, const ServerCompanion& companion = {});

}  // namespace quorate::cli::consul
