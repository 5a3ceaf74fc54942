// The real clocks and the random source for code that uses the ledger. Any thread.
#pragma once

#include <cstdint>

namespace quorate::dtx {

std::uint64_t WallMs();       // Milliseconds since the Unix epoch.
std::uint64_t MonotonicMs();  // For measuring durations.
std::uint64_t Random();       // For generating ids.

}  // namespace quorate::dtx
