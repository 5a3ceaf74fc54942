// Translates etcd's settings into the ServeConfig that `quorate serve` would run. The result also depends on whether
// the data directory is already initialized. Any thread may call it.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "cli/etcd_compat/etcd/etcd_settings.h"
#include "node/config/config.h"

namespace quorate::cli {

struct EtcdMember {
  server::ServeConfig config;
  std::vector<std::string> warnings;  // To be logged, such as flags that were ignored or adjusted.
};

// Returns INVALID_ARGUMENT for bad settings. Well-known errors use etcd's message. The others name the flag and say
// what to do instead.
Result<EtcdMember> ConfigureEtcdMember(EtcdSettings settings);

}  // namespace quorate::cli
