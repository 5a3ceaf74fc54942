// LimitTimers decides when a transaction in the ledger has used up its time limit, without comparing two clocks.
//
// An entry holds its begin time and its deadline, both by the wall clock of the process that began it. That clock may
// differ from the clock of the process that enforces the limit, so only the difference of the two values is used. The
// enforcing process counts this duration on its own monotonic clock, from the moment when it first sees the entry.
// That moment is never before the begin, so a limit never expires early. A limit expires late by the time that passed
// before the first sight, and a process that takes over starts counting again.
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "txn/sql/ledger.h"

namespace quorate::txn {

class LimitTimers {
 public:
  // Returns the time left for `entry`, or 0 if its limit has expired. The first call for an entry starts its timer.
  // `now_ms` comes from a monotonic clock.
  std::uint64_t RemainingMs(const Entry& entry, std::uint64_t now_ms);

  std::size_t size() const { return timers_.size(); }

 private:
  struct Timer {
    std::uint64_t start_ms = 0;
    std::uint64_t last_used_ms = 0;
  };
  void DropUnused(std::uint64_t now_ms);

  // The key has the entry's create revision, because an id can be deleted and begun again.
  std::map<std::pair<std::string, Revision>, Timer> timers_;
  std::uint64_t next_sweep_ms_ = 0;
};

}  // namespace quorate::txn
