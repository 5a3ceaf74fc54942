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

class Lag {
 public:
  void See(std::uint64_t now_ns, std::int64_t decided, std::int64_t applied) {
    if (marks_.size() < kMarksMax && (marks_.empty() || decided > marks_.back().decided))
      marks_.push_back({now_ns, decided});
    while (!marks_.empty() && marks_.front().decided <= applied) marks_.pop_front();
    entries_ = marks_.empty() ? 0 : std::max(decided, marks_.back().decided) - applied;
    seconds_ = marks_.empty() ? 0 : static_cast<std::int64_t>((now_ns - marks_.front().at_ns) / kNsPerSecond);
  }
  std::int64_t entries() const { return entries_; }
  std::int64_t seconds() const { return seconds_; }

 private:
  static constexpr std::size_t kMarksMax = 3600;
  struct Mark {
    std::uint64_t at_ns = 0;
    std::int64_t decided = 0;
  };
  std::deque<Mark> marks_;  // that are not reached yet, rising
  std::int64_t entries_ = 0;
  std::int64_t seconds_ = 0;
};

}  // namespace quorate::server::health
