// Pacer keeps a burst of requests from holding the event loop. It runs tasks at once until they have used a time slice.
// Then it queues them, lets the loop handle timers and peers, and continues in order with a new slice.
//
// Owned by Api. Runs on the group's executor thread.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <utility>

#include "frontend/consul/group.h"

namespace quorate::frontend::consul {

class Pacer {
 public:
  explicit Pacer(Group& group) : group_(group) {}

  // Runs `task` now or later. A queued task is dropped when the pacer is destroyed.
  template <class Task>
  void Run(Task task) {
    if (yielding_) {
      queue_.emplace_back(std::move(task));
      return;
    }
    const std::uint64_t begin_ns = group_.clock.MonotonicNs();
    task();
    Charge(group_.clock.MonotonicNs() - begin_ns);
  }

 private:
  void Charge(std::uint64_t ns);
  void Resume();

  Group& group_;
  std::list<std::function<void()>> queue_;
  std::uint64_t used_ns_ = 0;
  bool yielding_ = false;
};

}  // namespace quorate::frontend::consul
