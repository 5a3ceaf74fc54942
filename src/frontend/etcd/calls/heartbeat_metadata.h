// With this metadata, a client asks for regular signs of life. docs/reference/api.md describes them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "base/quantities.h"
#include "base/time_units.h"

namespace quorate::frontend::etcd {

inline constexpr std::string_view kHeartbeatMetadata = "quorate-heartbeat-ms";

// Returns the nearest allowed interval, or zero if `text` is no positive number.
inline std::uint64_t HeartbeatIntervalNs(std::string_view text) {
  constexpr std::uint64_t kMsMin = 100, kMsMax = 60'000;
  const std::uint64_t ms = ParseInteger<std::uint64_t>(text).value_or(0);
  return ms == 0 ? 0 : std::clamp(ms, kMsMin, kMsMax) * kMillisecond;
}

}  // namespace quorate::frontend::etcd
