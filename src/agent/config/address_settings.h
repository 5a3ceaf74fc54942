// Reads the settings of `consul agent` that name addresses and ports. Not thread-safe.
#pragma once

#include "agent/config/consul_config.h"
#include "agent/config/interfaces.h"
#include "agent/config/merged_settings.h"

namespace quorate::cli::consul {

// Reports errors through `settings`. `config->server` and `config->dev` must be set.
void ReadAddressSettings(MergedSettings& settings, const InterfaceAddresses& interfaces, ConsulConfig* config);

}  // namespace quorate::cli::consul
