// EtcdMember: the member that etcd's settings describe, as `quorate serve` would run it.
//
// Called by EtcdMain before the server starts; looks whether the data directory has been used. Thread rule: none.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "cli/etcd_compat/etcd/etcd_settings.h"
#include "node/config/config.h"

namespace quorate::cli {

struct EtcdMember {
  server::ServeConfig config;
  std::vector<std::string> warnings;  // what is taken without effect, and why
};

// INVALID_ARGUMENT: in etcd's words where people know them, else the flag by name and what to do instead.
Result<EtcdMember> ConfigureEtcdMember(EtcdSettings settings);

}  // namespace quorate::cli
