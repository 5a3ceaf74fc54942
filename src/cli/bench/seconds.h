// The seconds of a flag, as the loads' clocks count them. Thread rule: any thread.
#pragma once

#include <cstdint>

namespace quorate::cli {

inline std::uint64_t Nanoseconds(double seconds) {
  return static_cast<std::uint64_t>(seconds * 1e9);
}

}  // namespace quorate::cli
