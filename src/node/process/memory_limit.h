// Finds out how much memory the operating system lets this process use, and how much the process uses. Any thread.
#pragma once

#include <cstdint>
#include <string>

#include "base/limits/capacity.h"

namespace quorate::server {

// Returns the lowest limit of the process's control group and its ancestors, or else the machine's memory. `root` is
// prepended to the /proc and /sys paths, for tests.
std::uint64_t MemoryLimitBytes(const std::string& root = "");

// Far below the limit, it skips the allocator's statistics, and reports all resident memory as used.
MemoryUse MeasureMemory(std::uint64_t limit_bytes);

// Returns the allocator's unused pages to the operating system, which otherwise takes some seconds.
void ReleaseUnusedMemory();

}  // namespace quorate::server
