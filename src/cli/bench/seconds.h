// Converts a flag's value in seconds to the nanoseconds that the load generators use. Any thread may call it.
#pragma once

#include <cstdint>

namespace quorate::cli {

inline std::uint64_t Nanoseconds(double seconds) {
  return static_cast<std::uint64_t>(seconds * 1e9);
}

}  // namespace quorate::cli
