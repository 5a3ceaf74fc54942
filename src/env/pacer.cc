#include "env/pacer.h"

#include "base/time_units.h"

namespace quorate::env {

void Pacer::Charge(const std::shared_ptr<State>& state, std::uint64_t begin_ns) {
  constexpr std::uint64_t kSliceNs = 5 * kMillisecond;
  state->used_ns += state->clock.MonotonicNs() - begin_ns;
  if (state->used_ns < kSliceNs || std::exchange(state->yielding, true)) return;
  state->executor.After(0, [state] { Resume(state); });
}

void Pacer::Resume(const std::shared_ptr<State>& state) {
  state->used_ns = 0;
  state->yielding = false;
  while (!state->yielding && !state->queue.empty()) {
    const std::function<void()> task = std::move(state->queue.front());
    state->queue.pop_front();
    const std::uint64_t begin_ns = state->clock.MonotonicNs();
    task();
    Charge(state, begin_ns);
  }
}

}  // namespace quorate::env
