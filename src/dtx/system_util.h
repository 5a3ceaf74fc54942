// What those who use the ledger take from the machine: the time and chance. Any thread.
#pragma once

#include <cstdint>

namespace quorate::dtx {

std::uint64_t WallMs();       // since 1970
std::uint64_t MonotonicMs();  // for durations
std::uint64_t Random();       // for new names

}  // namespace quorate::dtx
