// LagTracker measures how far a member's applied index is behind the highest commit index that it has heard of, in
// entries and in seconds.
//
// The indexes of two members are never sampled at the same instant, so comparing them directly would show every busy
// member as lagging. Instead, the tracker records when it first saw each commit index, and reports the age of the
// oldest one that is not yet applied.
//
// Call Update() about once a second. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "base/quantities.h"
#include "base/time_units.h"

namespace quorate::server::health {

class LagTracker {
 public:
  void Update(std::uint64_t now_ns, std::int64_t committed, std::int64_t applied) {
    if (samples_.size() < kSamplesMax && (samples_.empty() || committed > samples_.back().committed))
      samples_.push_back({now_ns, committed});
    while (!samples_.empty() && samples_.front().committed <= applied) samples_.pop_front();
    entries_ = samples_.empty() ? 0 : std::max(committed, samples_.back().committed) - applied;
    seconds_ = samples_.empty() ? 0 : static_cast<std::int64_t>((now_ns - samples_.front().at_ns) / kSecond);
  }
  std::int64_t entries() const { return entries_; }
  std::int64_t seconds() const { return seconds_; }

 private:
  static constexpr std::size_t kSamplesMax = 3600;
  struct Sample {
    std::uint64_t at_ns = 0;
    std::int64_t committed = 0;
  };
  std::deque<Sample> samples_;  // Commit indexes that are not yet applied, ascending.
  std::int64_t entries_ = 0;
  std::int64_t seconds_ = 0;
};

}  // namespace quorate::server::health
