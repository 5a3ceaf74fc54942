// Freshness tracks how old this replica's state can be at most, so that reads with bounded staleness need no message.
//
// Problem: a client accepts a result that is "no older than 2 s". The replica may be cut off, paused or behind without
// knowing it, and its clock cannot be compared with any other.
//
// Rule: the replica notes its own clock when it requests a read barrier. Once the barrier has passed, the state has
// every write that was acknowledged before that moment. A read is served at once if that moment is within the read's
// bound. Otherwise the read passes a barrier of its own, or fails with that barrier.
//
// Why it is safe:
//  - The moment is that of the request, not of the reply. A reply can be delayed for any time.
//  - Each read compares the clock itself. No timer ends the freshness, because a pause would delay the timer.
//  - The clock counts the time in which the machine is suspended.
//  - A tenth of the bound is held back, so the clock may run that much too slowly.
//
// While bounded reads arrive, barriers are requested in the background, so that the reads need not wait for one.
//
// Runs on the main thread for the system group, and on the space's strand for any other group.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

#include "base/lifetime_guard.h"
#include "env/clock.h"
#include "env/executor.h"
#include "replica/group.h"

namespace quorate::host {

// Counts the bounded reads of all groups of a node. Any thread.
struct BoundedReadCounts {
  std::atomic<std::uint64_t> local = 0, after_barrier = 0;
};

class Freshness {
 public:
  Freshness(replica::Group& group, env::Executor& executor, const env::Clock& clock, BoundedReadCounts& counts)
      : group_(group), executor_(executor), clock_(clock), counts_(counts) {}

  // Returns true if a read with this bound may be served now. Keeps the state that fresh for the next half minute.
  bool AdmitRead(std::uint64_t bound_ns);
  void CountReadAfterBarrier() { counts_.after_barrier.fetch_add(1, std::memory_order_relaxed); }
  // Reports a barrier that has passed. `requested_ns` is Clock::BootNs from before it was requested.
  void OnBarrierPassed(std::uint64_t requested_ns);
  void Refresh();  // Requests a barrier, unless the one from an earlier call is in flight.
  void Stop() { lifetime_.End(); }

  // The state has every write that was acknowledged before this time of Clock::BootNs. Unset until a barrier passes.
  std::optional<std::uint64_t> complete_until_ns() const { return complete_until_ns_; }

 private:
  bool IsWithin(std::uint64_t age_max_ns, std::uint64_t now_ns) const;
  std::uint64_t TickIntervalNs() const;
  void ScheduleTick();
  void Tick();

  replica::Group& group_;
  env::Executor& executor_;
  const env::Clock& clock_;
  BoundedReadCounts& counts_;
  std::optional<std::uint64_t> complete_until_ns_;
  std::uint64_t tightest_bound_ns_ = 0;  // Of recent reads. Nonzero while the timer runs.
  std::uint64_t tightest_used_ns_ = 0;   // When a read last had that bound.
  std::uint64_t ticks_since_barrier_ = 0;
  bool refreshing_ = false;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::host
