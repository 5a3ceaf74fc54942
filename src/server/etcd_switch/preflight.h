// The checks that a member passes before it locks etcd out, and the dry run that makes them beside a running etcd. The
// functions block on disk I/O, and change nothing in the data directory.
#pragma once

#include <cstdint>
#include <string>

#include "backup/etcd/etcd_directory.h"
#include "base/result.h"
#include "node/config/config.h"

namespace quorate::server::etcd_switch {

// Reads QUORATE_ACCEPT_DATA_LOSS. The switch has no such flag, because installers pass only etcd's flags.
Result<bool> IsLossAccepted();
// Returns an error if the member cannot be switched, whatever its version 3 keys are.
Status CheckSwitchable(const etcd_file::EtcdDirectory& etcd, const ServeConfig& config);
// Returns the free disk space that the member needs, whether it converts its data or receives a snapshot.
std::uint64_t DiskBytesNeeded(const etcd_file::EtcdDirectory& etcd);
std::uint64_t DiskBytesFree(const std::string& path);  // Unlimited if the file system does not say.
Status CheckFreeSpace(const ServeConfig& config, std::uint64_t needed_bytes);

struct DryRunReport {
  Status verdict;  // Why the switch would fail. The fields that were not reached stay zero.
  std::uint64_t needed_bytes = 0;
  std::uint64_t free_bytes = 0;
  std::uint64_t pause_ns = 0;  // An estimate from the duration of the conversion.
};

// Converts a copy of the member's data in `scratch`, which it creates and removes. Returns an error if it cannot reach
// a verdict.
Result<DryRunReport> DryRun(const ServeConfig& config, const std::string& scratch);

}  // namespace quorate::server::etcd_switch
