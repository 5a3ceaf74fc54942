// Ticker counts a group's ticks, but wakes the thread only for a tick at which something is due.
//
// Runs on the group's executor.
//
// Invariants:
//  1. Ticks lie on a grid that all groups of a node share, so one wakeup and one write to each peer serve all groups.
//  2. No tick is delivered early or twice.
//  3. A stall of the thread counts as at most `max_wait_ticks`. A replica that could not receive messages therefore
//     does not conclude that its peers are dead.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "env/clock.h"
#include "env/executor.h"

namespace quorate::replica {

class Ticker {
 public:
  struct Grid {
    std::uint64_t tick_ns = 0;
    std::uint64_t phase_ns = 0;        // The grid's offset ahead of the clock.
    std::uint64_t max_wait_ticks = 1;  // The timer fires no later than the next multiple of this.
  };
  using Callback = std::function<void(std::uint64_t ticks)>;  // Receives the ticks that TakeElapsed has not returned.

  Ticker(Grid grid, env::Executor& executor, const env::Clock& clock, Callback callback)
      : grid_(grid), executor_(executor), clock_(clock), callback_(std::move(callback)) {}
  ~Ticker() { Stop(); }
  Ticker(const Ticker&) = delete;
  Ticker& operator=(const Ticker&) = delete;

  void Start();  // Counts ticks from now on.
  void Stop();
  // Returns the ticks that have elapsed and were not yet delivered. The tick at which the timer fires is left to the
  // callback.
  std::uint64_t TakeElapsed();
  // Makes the timer fire at most `ticks` after the last delivered tick. After Start and after each callback, no timer
  // is set until this is called.
  void FireWithin(std::uint64_t ticks);

 private:
  std::uint64_t NowNs() const { return clock_.MonotonicNs() + grid_.phase_ns; }
  void OnTimer();

  const Grid grid_;
  env::Executor& executor_;
  const env::Clock& clock_;
  const Callback callback_;
  bool running_ = false;
  env::TimerId timer_ = 0;
  std::uint64_t delivered_tick_ = 0;  // The number of the last delivered tick.
  std::uint64_t due_tick_ = 0;        // The number of the tick that the timer is set for.
};

}  // namespace quorate::replica
