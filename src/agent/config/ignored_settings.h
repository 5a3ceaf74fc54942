// Explains the settings of Consul that have no effect in Quorate. Any thread.
#pragma once

#include "agent/config/consul_config.h"
#include "agent/config/merged_settings.h"

namespace quorate::cli::consul {

// Adds a warning for each unread setting whose absence a user could notice, and one warning for all the others, which
// tune mechanisms that Quorate does not have. Also lists those that matter in AgentArguments::ignored_settings.
void WarnOfIgnoredSettings(const MergedSettings& settings, ConsulConfig* config);

}  // namespace quorate::cli::consul
