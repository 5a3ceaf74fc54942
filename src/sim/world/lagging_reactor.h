// LaggingReactor: another thread of a simulated member. What is posted to it runs in order, and later than it would at
// home: mostly a little, now and then as long as a scheduler keeps a thread waiting.
//
// Owned by FleetLife. Thread rule: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "env/executor.h"
#include "sim/core/random.h"
#include "sim/core/scheduler.h"

namespace quorate::sim {

class LaggingReactor final : public env::Executor {
 public:
  LaggingReactor(env::Executor& home, std::uint64_t seed) : home_(home), random_(seed) {}

  void Post(std::function<void()> task) override {
    posted_.push_back(std::move(task));
    if (posted_.size() > 1) return;
    const std::uint64_t long_ns = random_.Chance(50) ? 400 * kMillisecond : 50 * kMillisecond;
    const std::uint64_t longest_ns = random_.Chance(20) ? long_ns : 200 * kMicrosecond;
    home_.After(random_.Below(longest_ns), [this] {
      for (const auto& due : std::exchange(posted_, {})) due();
    });
  }
  env::TimerId After(std::uint64_t delay_ns, std::function<void()> task) override {
    return home_.After(delay_ns, std::move(task));
  }
  void Cancel(env::TimerId timer) override { home_.Cancel(timer); }

 private:
  env::Executor& home_;
  SeededRandom random_;
  std::vector<std::function<void()>> posted_;
};

}  // namespace quorate::sim
