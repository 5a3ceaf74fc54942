// Scatter: a number for some bytes that looks random and is the same on every member. For sharing things out, not
// for keeping secrets. Thread rule: pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/crc32c.h"

namespace quorate {

inline std::uint64_t StableHash(std::string_view bytes, std::uint64_t seed = 0) {
  constexpr std::uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
  std::uint64_t value = seed + Crc32c(bytes);
  for (int round = 0; round < 3; ++round) value = (value ^ value >> 29) * kGoldenRatio;  // a CRC alone is linear
  return value ^ value >> 32;
}

}  // namespace quorate
