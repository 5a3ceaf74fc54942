// LaggingReactor simulates a worker thread of a member. Posted tasks run in order on the member's main executor, after
// a random delay. The delay is usually short, but occasionally as long as an OS scheduling stall. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "env/executor.h"
#include "sim/core/random.h"
#include "sim/core/scheduler.h"

namespace quorate::sim {

class LaggingReactor final : public env::Executor {
 public:
  LaggingReactor(env::Executor& main_thread, std::uint64_t seed) : main_thread_(main_thread), random_(seed) {}

  void Post(std::function<void()> task) override {
    posted_.push_back(std::move(task));
    if (posted_.size() > 1) return;
    const std::uint64_t stall_ns = random_.Chance(50) ? 400 * kMillisecond : 50 * kMillisecond;
    const std::uint64_t max_delay_ns = random_.Chance(20) ? stall_ns : 200 * kMicrosecond;
    main_thread_.After(random_.Below(max_delay_ns), [this] {
      for (const auto& queued_task : std::exchange(posted_, {})) queued_task();
    });
  }
  env::TimerId After(std::uint64_t delay_ns, std::function<void()> task) override {
    return main_thread_.After(delay_ns, std::move(task));
  }
  void Cancel(env::TimerId timer) override { main_thread_.Cancel(timer); }

 private:
  env::Executor& main_thread_;
  SeededRandom random_;
  std::vector<std::function<void()>> posted_;
};

}  // namespace quorate::sim
