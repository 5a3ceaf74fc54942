// ScopedTimer holds one delayed task and cancels it on destruction, so the task never runs after its owner is gone. It
// runs on the executor's thread. The task may set or destroy its own timer.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "env/executor.h"

namespace quorate::env {

class ScopedTimer {
 public:
  explicit ScopedTimer(Executor& executor) : executor_(executor) {}
  ScopedTimer(const ScopedTimer&) = delete;
  ScopedTimer& operator=(const ScopedTimer&) = delete;
  ~ScopedTimer() { Cancel(); }

  // Schedules `task` and cancels any pending task.
  void Set(std::uint64_t delay_ns, std::function<void()> task) {
    Cancel();
    id_ = executor_.After(delay_ns, std::move(task));
  }
  void Cancel() {
    if (id_ != 0) executor_.Cancel(std::exchange(id_, 0));
  }

 private:
  Executor& executor_;
  TimerId id_ = 0;
};

}  // namespace quorate::env
