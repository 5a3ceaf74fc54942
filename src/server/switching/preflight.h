// The checks that a member passes before it locks the old server out, and the dry run that makes them while that server
// runs. The functions block, and change nothing in the data directory.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "node/config/config.h"
#include "server/switching/old_server.h"

namespace quorate::server::switching {

inline constexpr std::uint64_t kFullDiskBytes = 16 << 20;  // With less free space, a disk counts as full.
inline constexpr std::uint64_t kRowOverheadBytes = 64;

// Reads QUORATE_ACCEPT_DATA_LOSS. The switch has no such flag, because installers pass only etcd's flags.
Result<bool> IsLossAccepted();
// Any listener counts, because it may be an old server or a Quorate, with or without TLS.
bool AcceptsConnections(const HostPort& address);

// Returns the free disk space that the member needs, whether it converts its data or receives a snapshot.
std::uint64_t DiskBytesNeeded(const OldServer& old_server);
std::uint64_t DiskBytesFree(const std::string& path);  // Unlimited if the file system does not say.
Status CheckFreeSpaceAt(const std::string& path, std::uint64_t needed_bytes);
Status CheckFreeSpace(const ServeConfig& config, std::uint64_t needed_bytes);

struct DryRunReport {
  Status verdict;  // Why the switch would fail. The fields that were not reached stay empty.
  std::uint64_t needed_bytes = 0;
  std::uint64_t free_bytes = 0;
  std::uint64_t pause_ns = 0;  // An estimate from the duration of the conversion.
  std::vector<RenewedClaim> claims;
};

// Converts a copy of the member's data in `scratch`, which it creates and removes. Returns an error if it cannot reach
// a verdict. The report of a zoo.cfg without ZooKeeper's data is empty.
Result<DryRunReport> DryRun(const ServeConfig& config, const std::string& scratch);

}  // namespace quorate::server::switching
