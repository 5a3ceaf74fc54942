// StepQueue: long work in steps, one to a turn of the reactor's loop, whomever it belongs to. So what arrives meanwhile
// waits for one step at most, however many clients ask for long work.
//
// Owned by Services, used by what reads ranges. Thread rule: the reactor's thread. Steps run in the order in which they
// were added, never from inside Add, and not at all once this is destroyed.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <utility>

#include "env/executor.h"

namespace quorate::frontend::etcd {

class StepQueue : public std::enable_shared_from_this<StepQueue> {
 public:
  explicit StepQueue(env::Executor& executor) : executor_(executor) {}

  void Add(std::function<void()> step) {
    steps_.push_back(std::move(step));
    Schedule();
  }

 private:
  void Schedule() {
    if (scheduled_ || steps_.empty()) return;
    scheduled_ = true;
    executor_.Post([weak = weak_from_this()] {
      const std::shared_ptr<StepQueue> self = weak.lock();
      if (self != nullptr) self->RunOne();
    });
  }
  void RunOne() {
    const std::function<void()> step = std::move(steps_.front());
    steps_.pop_front();
    step();
    scheduled_ = false;
    Schedule();
  }

  env::Executor& executor_;
  std::deque<std::function<void()>> steps_;
  bool scheduled_ = false;
};

}  // namespace quorate::frontend::etcd
