// StableHash returns a well-mixed hash that is the same on every node. It is meant for distributing items, and is not
// cryptographically secure.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/crc32c.h"

namespace quorate {

inline std::uint64_t StableHash(std::string_view bytes, std::uint64_t seed = 0) {
  constexpr std::uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
  std::uint64_t value = seed + Crc32c(bytes);
  for (int round = 0; round < 3; ++round) value = (value ^ value >> 29) * kGoldenRatio;  // A CRC alone is linear.
  return value ^ value >> 32;
}

}  // namespace quorate
