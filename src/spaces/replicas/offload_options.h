// The thresholds at which a space moves to a worker thread and back.
#pragma once

#include <cstdint>

namespace quorate::spaces {

// Loads are in requests per second. An offloaded space is reclaimed when a load falls below half of its minimum.
struct OffloadOptions {
  std::uint64_t node_load_min = 1'000;  // Below this total load, no space is offloaded.
  std::uint64_t space_load_min = 10;
  // A space with a larger share of the node's load is not offloaded. An offloaded space is reclaimed at 1.5 times this.
  std::uint64_t share_percent_max = 25;
  std::uint64_t cooldown_ticks = 10;  // Ticks on the main thread after the space was needed there.
};

}  // namespace quorate::spaces
