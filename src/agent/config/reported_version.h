// Decides which version of Consul the `consul` command reports. Roles that install Consul compare it with the version
// that they want, and install Consul again if it differs. They call `consul version` without a configuration.
#pragma once

#include <string>

#include "base/result.h"

namespace quorate::cli::consul {

// Returns QUORATE_CONSUL_VERSION, or else the text in /etc/quorate/consul-version, or else the default.
Result<std::string> ReportedConsulVersion();

}  // namespace quorate::cli::consul
