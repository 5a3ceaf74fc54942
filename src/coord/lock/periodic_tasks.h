// LockPeriodicTasks runs on the leader and finds expired lock waits and deadlocks. It changes no replicated state. It
// only produces commands, which check their condition again when they are applied.
//
// It runs on the space's strand.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/command.h"
#include "coord/lock/deadlocks.h"

namespace quorate::coord {

class LockPeriodicTasks {
 public:
  static constexpr std::uint64_t kSearchIntervalNs = 250 * kMillisecond;
  static constexpr std::uint64_t kPausePerTicketNs =
      20 * kMicrosecond;  // Keeps the search at a few percent of the time.

  // Appends the commands that are due to `due`. `now_ns` is cluster time.
  void AddDue(const Locks& locks, std::uint64_t now_ns, std::uint64_t monotonic_ns, std::vector<Command>* due) {
    if (locks.HasExpiredWait(now_ns)) due->push_back({Envelope{}, ExpireLockWaits{}});
    if (monotonic_ns < next_search_ns_) return;
    next_search_ns_ = monotonic_ns + (locks.holding().size() + locks.waiting().size()) * kPausePerTicketNs;
    std::vector<TicketId> cycle = FindDeadlock(locks);
    if (cycle.empty()) {
      next_search_ns_ += kSearchIntervalNs;
    } else {
      due->push_back({Envelope{}, ResolveDeadlock{std::move(cycle)}});
    }
  }

 private:
  std::uint64_t next_search_ns_ = 0;
};

}  // namespace quorate::coord
