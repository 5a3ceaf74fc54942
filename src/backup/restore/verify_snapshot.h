// Implements `quorate snapshot verify`. It restores a backup into a temporary directory, loads the result into a state
// machine, and reads every key and value.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "backup/restore/content_counts.h"
#include "base/ids.h"
#include "base/result.h"

namespace quorate::server {

struct VerifiedSnapshot {
  Revision revision = 0;
  std::int64_t created_wall_ns = 0;  // Zero if the file has no timestamp.
  std::uint64_t keys = 0;
  std::uint64_t value_bytes = 0;
  std::uint64_t leases = 0;
  ContentCounts others = {};
  std::uint64_t spaces = 0;                       // Excludes the first space. The totals above cover all spaces.
  std::vector<std::string> spaces_left_out = {};  // The cluster had them, and the backup does not.
};

// Blocks. The temporary directory is created in `scratch_parent`, and is removed before this returns.
Result<VerifiedSnapshot> VerifySnapshot(const std::string& file, const std::string& scratch_parent);

}  // namespace quorate::server
