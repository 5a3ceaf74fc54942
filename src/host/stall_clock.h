// StallClock decides when a leader pauses the cluster time, by which all leases, sessions, locks and tokens expire.
//
// Problem: while a group is stalled, its clients cannot renew anything. The stall must not count against them.
//
// Rule: the leader samples its group about every 100 ms, and each sample schedules the next pause.
//  - If the group commits nothing, the pause begins at once. It has no bound, because no expiry could commit either.
//  - If the group is busy with one long command, the pause begins at once.
//  - Otherwise it begins when the next sample is overdue. That covers a long step of the thread, and a frozen process.
//
// The last two kinds of pause draw on an allowance of 30 s, which the clock earns back while it runs. So the clock runs
// at least half of the time, even if one long command follows another, and a dead client's lease still expires.
//
// Not thread-safe. All times come from the monotonic clock.

#pragma once

#include <algorithm>
#include <cstdint>

#include "base/time_units.h"
#include "coord/time/clock_pause.h"

namespace quorate::host {

class StallClock {
 public:
  static constexpr std::uint64_t kAllowanceMaxNs = 30 * kSecond;

  enum class Stall : std::uint8_t { kNone, kLongCommand, kNoCommit };

  // Returns the pause that applies until the next call. That call is overdue at `overdue_ns`.
  coord::ClockPause Sample(std::uint64_t now_ns, Stall stall, std::uint64_t overdue_ns) {
    const std::uint64_t paused_ns = pause_.ElapsedAt(now_ns);
    const std::uint64_t running_ns = now_ns - sampled_ns_ - paused_ns;
    if (stall_ != Stall::kNoCommit) allowance_ns_ = std::min(allowance_ns_ - paused_ns + running_ns, kAllowanceMaxNs);

    sampled_ns_ = now_ns;
    stall_ = stall;
    pause_ = {.begin_ns = stall == Stall::kNone ? overdue_ns : now_ns,
              .length_max_ns = stall == Stall::kNoCommit ? UINT64_MAX : allowance_ns_};
    return pause_;
  }

 private:
  std::uint64_t sampled_ns_ = 0;
  Stall stall_ = Stall::kNone;
  coord::ClockPause pause_;
  std::uint64_t allowance_ns_ = kAllowanceMaxNs;
};

}  // namespace quorate::host
