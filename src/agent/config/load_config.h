// Builds the configuration of `consul agent` from its command line and the files that it names. Blocks. Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "agent/config/consul_config.h"
#include "agent/config/go_flags.h"
#include "base/result.h"

namespace quorate::cli::consul {

// Like Consul, validation does not require the TLS settings to be complete, or their files to exist.
enum class LoadPurpose : std::uint8_t { kValidate, kStart };

// An error is INVALID_ARGUMENT, and names the setting and its file and line.
Result<ConsulConfig> LoadConsulConfig(const GoArguments& arguments, LoadPurpose purpose);

// Reads the files of `running` again. In the result, the settings that need a restart keep their running values. Adds a
// notice for each of them that has changed, and for each new warning.
Result<ConsulConfig> ReloadConsulConfig(const ConsulConfig& running, std::vector<std::string>* notices);

}  // namespace quorate::cli::consul
