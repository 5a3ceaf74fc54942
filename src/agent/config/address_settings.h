// Reads the settings of `consul agent` that name addresses and ports. Not thread-safe.
#pragma once

#include "agent/config/consul_config.h"
#include "agent/config/interfaces.h"
#include "agent/config/merged_settings.h"

namespace quorate::cli::consul {

// Reports errors through `settings`. `config->server` and `config->dev` must be set.
void ReadAddressSettings(MergedSettings& settings, const InterfaceAddresses& interfaces, ConsulConfig* config);

// Makes the addresses 0.0.0.0 serve IPv6 too, as they do in Consul. Call it after the HTTP settings have been read.
void ServeBothFamilies(MergedSettings& settings, ConsulConfig* config);

}  // namespace quorate::cli::consul
