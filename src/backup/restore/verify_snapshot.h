// Verify: proves a backup by using it. It is restored into a scratch place, loaded as a starting member would load it,
// and every key is read with its value. `quorate snapshot verify`. Blocking; one thread. Nothing is left behind.
#pragma once

#include <cstdint>
#include <string>

#include "base/ids.h"
#include "base/result.h"

namespace quorate::server {

struct VerifiedSnapshot {
  Revision revision = 0;
  std::int64_t created_wall_ns = 0;  // 0: the file does not say
  std::uint64_t keys = 0;
  std::uint64_t value_bytes = 0;
  std::uint64_t leases = 0;
  std::uint64_t spaces = 0;  // besides the first; the sums are of all
};

// The scratch place is made in the folder `below`.
Result<VerifiedSnapshot> VerifySnapshot(const std::string& file, const std::string& scratch_parent);

}  // namespace quorate::server
