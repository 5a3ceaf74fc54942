// Finds out how much memory the operating system lets this process use. Any thread.
#pragma once

#include <cstdint>

namespace quorate::server {

// Returns the lowest limit of the process's control group and its ancestors, or else the machine's memory.
std::uint64_t MemoryLimitBytes();

}  // namespace quorate::server
