// StallTracker measures for how long some work has been waiting without progress, from a sample about every 100 ms.
//
// A long gap between two samples means that the sampling thread itself was busy or paused. The work may have finished
// long ago in that case, so only a small part of the gap counts.
//
// Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/time_units.h"

namespace quorate::host {

class StallTracker {
 public:
  // `progress` is any number that changes when the work advances.
  void Sample(std::uint64_t now_ns, bool waiting, std::uint64_t progress) {
    constexpr std::uint64_t kGapMaxNs = 200 * kMillisecond;
    const bool stalled = waiting && was_waiting_ && progress == progress_;
    const std::uint64_t added_ns = stalled ? std::min(now_ns - sampled_ns_, kGapMaxNs) : 0;
    stalled_ns_ = stalled ? stalled_ns_ + added_ns : 0;
    was_waiting_ = waiting;
    progress_ = progress;
    sampled_ns_ = now_ns;
  }

  std::uint64_t stalled_ns() const { return stalled_ns_; }

 private:
  bool was_waiting_ = false;
  std::uint64_t progress_ = 0;
  std::uint64_t sampled_ns_ = 0;
  std::uint64_t stalled_ns_ = 0;
};

}  // namespace quorate::host
