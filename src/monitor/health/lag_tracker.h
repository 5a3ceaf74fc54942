// Lag: how far a member is behind what it has heard is decided, and for how long. Positions of two members are never of
// the same moment, so their difference would call every busy member behind; what was heard of is truly past.
//
// Fed by Pulse once a second. Thread rule: plain code with one owner; the time is given.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "base/quantities.h"

namespace quorate::server::health {

class LagTracker {
 public:
  void Update(std::uint64_t now_ns, std::int64_t committed, std::int64_t applied) {
    if (samples_.size() < kSamplesMax && (samples_.empty() || committed > samples_.back().committed))
      samples_.push_back({now_ns, committed});
    while (!samples_.empty() && samples_.front().committed <= applied) samples_.pop_front();
    entries_ = samples_.empty() ? 0 : std::max(committed, samples_.back().committed) - applied;
    seconds_ = samples_.empty() ? 0 : static_cast<std::int64_t>((now_ns - samples_.front().at_ns) / kNsPerSecond);
  }
  std::int64_t entries() const { return entries_; }
  std::int64_t seconds() const { return seconds_; }

 private:
  static constexpr std::size_t kSamplesMax = 3600;
  struct Sample {
    std::uint64_t at_ns = 0;
    std::int64_t committed = 0;
  };
  std::deque<Sample> samples_;  // that are not reached yet, rising
  std::int64_t entries_ = 0;
  std::int64_t seconds_ = 0;
};

}  // namespace quorate::server::health
