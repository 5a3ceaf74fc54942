// The thresholds at which a space moves to a worker thread and back.
#pragma once

#include <cstdint>

namespace quorate::spaces {

// Loads are requests a second. What was lent comes back at half of either bound.
struct OffloadOptions {
  std::uint64_t node_load_min = 1'000;  // below it home is not worth relieving
  std::uint64_t space_load_min = 10;
  std::uint64_t share_percent_max = 25;  // of the node's load, at most; it comes back at one and a half times that
  std::uint64_t cooldown_ticks = 10;     // at home, after it was needed there
};

}  // namespace quorate::spaces
