// Reads the settings of `consul agent` for ACLs, encryption and TLS, and refuses the restrictions that Quorate cannot
// enforce. A setting that only grants something, such as a replication token, is not refused: it merely has no effect.
// Not thread-safe.
#pragma once

#include "agent/config/consul_config.h"
#include "agent/config/merged_settings.h"

namespace quorate::cli::consul {

// Reports errors through `settings`. The mode, the datacenter and the listen addresses must be set in `config`. Unless
// `open_files` is true, the function reads no file, and the paths of CA files in `config` may not be usable.
void ReadSecuritySettings(MergedSettings& settings, bool open_files, ConsulConfig* config);

}  // namespace quorate::cli::consul
