// ClockPause tells a leader when to stop the cluster time (cluster_time.h). A plain value.

#pragma once

#include <algorithm>
#include <cstdint>

namespace quorate::coord {

struct ClockPause {
  std::uint64_t begin_ns = UINT64_MAX;  // Of the monotonic clock.
  std::uint64_t length_max_ns = 0;

  // Returns how much of the pause lies before `monotonic_ns`.
  std::uint64_t ElapsedAt(std::uint64_t monotonic_ns) const {
    return monotonic_ns > begin_ns ? std::min(monotonic_ns - begin_ns, length_max_ns) : 0;
  }
};

}  // namespace quorate::coord
