// Ticker: counts a group's ticks, and wakes its thread only for those at which something is due.
//
// Owned by Group. Thread rule: the executor's thread.
//
// Invariants:
//  1. Ticks lie on a grid that all groups of a node share, so that one wake-up and one write to each peer serve all.
//  2. No tick is handed out before its time, and none twice.
//  3. Of a time in which the thread was held up, at most `rest_ticks` count: a member that could not listen does not
//  take the others for dead.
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
    std::uint64_t phase_ns = 0;        // by which it is ahead of the clock
    std::uint64_t max_wait_ticks = 1;  // it rings at every multiple of these
  };
  using Callback = std::function<void(std::uint64_t ticks)>;  // with those that were not taken

  Ticker(Grid grid, env::Executor& executor, const env::Clock& clock, Callback callback)
      : grid_(grid), executor_(executor), clock_(clock), callback_(std::move(callback)) {}
  ~Ticker() { Stop(); }
  Ticker(const Ticker&) = delete;
  Ticker& operator=(const Ticker&) = delete;

  void Start();  // counts from now
  void Stop();
  // The ticks that have passed, but for the one at which it rings.
  std::uint64_t TakeElapsed();
  // At the latest so many ticks after the last that was handed out. After Start and after each ring it waits for this.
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
  std::uint64_t delivered_tick_ = 0;  // the number of the last tick that was handed out
  std::uint64_t due_tick_ = 0;        // of the one that the timer is set for
};

}  // namespace quorate::replica
