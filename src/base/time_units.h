// Named units of time. Durations and monotonic times are unsigned counts of nanoseconds, so three seconds are written
// as `3 * kSecond`.
#pragma once

#include <concepts>
#include <cstdint>

namespace quorate {

inline constexpr std::uint64_t kMicrosecond = 1'000;
inline constexpr std::uint64_t kMillisecond = 1'000 * kMicrosecond;
inline constexpr std::uint64_t kSecond = 1'000 * kMillisecond;
inline constexpr std::uint64_t kMinute = 60 * kSecond;
inline constexpr std::uint64_t kHour = 60 * kMinute;

// Wall-clock times are signed, and arithmetic with the constants above would make them unsigned. These two conversions
// keep the type of their argument.
template <std::integral Int64>
  requires(sizeof(Int64) == 8)
constexpr Int64 NsToMs(Int64 ns) {
  return ns / static_cast<Int64>(kMillisecond);
}
template <std::integral Int64>
  requires(sizeof(Int64) == 8)
constexpr Int64 MsToNs(Int64 ms) {
  return ms * static_cast<Int64>(kMillisecond);
}

constexpr std::uint64_t SecondsToNs(double seconds) {
  return static_cast<std::uint64_t>(seconds * kSecond);
}
constexpr double NsToSeconds(std::uint64_t ns) {
  return static_cast<double>(ns) / kSecond;
}

}  // namespace quorate
