#include "replica/ticker.h"

#include <algorithm>

namespace quorate::replica {

void Ticker::Start() {
  running_ = true;
  delivered_tick_ = std::max(delivered_tick_, NowNs() / grid_.tick_ns);
}

void Ticker::Stop() {
  running_ = false;
  if (timer_ != 0) executor_.Cancel(std::exchange(timer_, 0));
}

std::uint64_t Ticker::TakeElapsed() {
  if (timer_ == 0 || delivered_tick_ + 1 == due_tick_) return 0;
  const std::uint64_t before = delivered_tick_;
  delivered_tick_ = std::clamp(NowNs() / grid_.tick_ns, delivered_tick_, due_tick_ - 1);
  return delivered_tick_ - before;
}

void Ticker::FireWithin(std::uint64_t ticks) {
  if (!running_ || (timer_ != 0 && ticks >= due_tick_ - delivered_tick_)) return;
  if (timer_ != 0) executor_.Cancel(timer_);
  due_tick_ = delivered_tick_ +
              std::clamp<std::uint64_t>(ticks, 1, grid_.max_wait_ticks - delivered_tick_ % grid_.max_wait_ticks);
  const std::uint64_t due_ns = due_tick_ * grid_.tick_ns;
  timer_ =
      executor_.After(due_ns - std::clamp(NowNs(), delivered_tick_ * grid_.tick_ns, due_ns), [this] { OnTimer(); });
}

void Ticker::OnTimer() {
  timer_ = 0;
  const std::uint64_t ticks = due_tick_ - delivered_tick_;
  delivered_tick_ = std::max(due_tick_, NowNs() / grid_.tick_ns);
  callback_(ticks);
}

}  // namespace quorate::replica
