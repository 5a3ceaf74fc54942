// WorkTimes holds the time that a replica has spent on one request. It is local to a node, and is never stored.
#pragma once

#include <cstdint>

namespace quorate {

struct WorkTimes {
  std::uint64_t apply_ns = 0;  // Applying a command, or reading from memory.
  std::uint64_t disk_ns = 0;   // Waiting for records that were not in memory.
};

}  // namespace quorate
