// Implements `quorate etcd --check-config` and `--dry-run`. They open no port, and change no data. Not thread-safe.
#pragma once

#include <string>
#include <vector>

#include "cli/etcd_compat/etcd/etcd_member.h"
#include "cli/etcd_compat/etcd/etcd_settings.h"

namespace quorate::cli {

// Prints the member that would run, and each setting that was given with its origin. Returns the exit status, which is
// 2 for invalid settings, as with `quorate serve --check-config`.
int CheckEtcdConfig(const EtcdArguments& arguments, const std::vector<std::string>& environment);

// Prints whether the member can be switched from etcd. Returns 0 if it can, 1 if it cannot, and 2 without a verdict.
int DryRunSwitch(const EtcdMember& member);

}  // namespace quorate::cli
