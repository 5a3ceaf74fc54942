// LockChores: on the leader, what locks need without anybody asking: the end of waits whose time is over, and of
// deadlocks.
//
// Owned by Machine. Thread rule: the owner's thread. Local to a member: what it asks for goes through the log, where it
// is looked at again.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "coord/command.h"
#include "coord/lock/deadlocks.h"

namespace quorate::coord {

class LockPeriodicTasks {
 public:
  static constexpr std::uint64_t kSearchIntervalNs = 250'000'000;
  static constexpr std::uint64_t kPausePerTicketNs = 20'000;  // so that searching takes a few per cent at most

  // `now_ns` is cluster time.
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
