// Implements `quorate etcd --check-config`. It opens no port and writes no file. Not thread-safe.
#pragma once

#include <string>
#include <vector>

#include "cli/etcd_compat/etcd/etcd_settings.h"

namespace quorate::cli {

// Prints the member that would run, and each setting that was given with its origin. Returns the exit status, which is
// 2 for invalid settings, as with `quorate serve --check-config`.
int CheckEtcdConfig(const EtcdArguments& arguments, const std::vector<std::string>& environment);

}  // namespace quorate::cli
