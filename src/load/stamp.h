// Values that say when they were sent: the first 16 bytes are a monotonic time in hexadecimal digits.
//
// Used by the loads that measure how long an event takes to arrive. Thread rule: plain functions.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/hex.h"

namespace quorate::cli {

inline constexpr std::size_t kStampBytes = 16;

inline std::string StampedValue(std::uint64_t now_ns, std::size_t bytes) {
  std::string value = Hex(now_ns, kStampBytes);
  value.resize(std::max(bytes, kStampBytes), '.');
  return value;
}

// 0: it is none.
inline std::uint64_t StampOf(std::string_view value) {
  std::uint64_t stamp = 0;
  if (value.size() < kStampBytes) return 0;
  const auto [end, error] = std::from_chars(value.data(), value.data() + kStampBytes, stamp, 16);
  return error == std::errc() && end == value.data() + kStampBytes ? stamp : 0;
}

}  // namespace quorate::cli
