// Pacer keeps a burst of requests from holding the event loop. It runs tasks at once until they have used a time slice.
// Then it queues them, lets the loop handle timers and peers, and continues in order with a new slice.
//
// Runs on the executor's thread. A queued task also runs if the pacer has been destroyed in the meantime, so it must
// check that its objects still exist.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <utility>

#include "env/clock.h"
#include "env/executor.h"

namespace quorate::env {

class Pacer {
 public:
  Pacer(Executor& executor, const Clock& clock) : state_(std::make_shared<State>(State{executor, clock})) {}

  // Runs `task` now or in a later turn of the loop.
  template <class Task>
  void Run(Task task) {
    if (state_->yielding) {
      state_->queue.emplace_back(std::move(task));
      return;
    }
    const std::shared_ptr<State> state = state_;  // The task may destroy the pacer.
    const std::uint64_t begin_ns = state->clock.MonotonicNs();
    task();
    Charge(state, begin_ns);
  }

 private:
  struct State {
    Executor& executor;
    const Clock& clock;
    std::list<std::function<void()>> queue = {};
    std::uint64_t used_ns = 0;
    bool yielding = false;
  };

  static void Charge(const std::shared_ptr<State>& state, std::uint64_t begin_ns);
  static void Resume(const std::shared_ptr<State>& state);

  const std::shared_ptr<State> state_;
};

}  // namespace quorate::env
