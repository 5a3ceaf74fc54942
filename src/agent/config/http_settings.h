// Reads the settings of `consul agent` that restrict its HTTP and HTTPS addresses: `http_config` and `unix_sockets`.
// Not thread-safe.
#pragma once

#include "agent/agent.h"
#include "agent/config/merged_settings.h"

namespace quorate::cli::consul {

// Reports errors through `settings`. The listen addresses must be set in `agent`.
void ReadHttpSettings(MergedSettings& settings, AgentArguments* agent);

}  // namespace quorate::cli::consul
