// Builds the configuration of `consul agent` from its command line and the files that it names. Blocks. Any thread.
#pragma once

#include <cstdint>

#include "agent/config/consul_config.h"
#include "agent/config/go_flags.h"
#include "base/result.h"

namespace quorate::cli::consul {

// Like Consul, validation does not require the TLS settings to be complete, or their files to exist.
enum class LoadPurpose : std::uint8_t { kValidate, kStart };

// An error is INVALID_ARGUMENT, and names the setting and its file and line.
Result<ConsulConfig> LoadConsulConfig(const GoArguments& arguments, LoadPurpose purpose);

}  // namespace quorate::cli::consul
