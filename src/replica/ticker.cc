#include "replica/ticker.h"

#include <algorithm>

namespace quorate::replica {

void Ticker::Start() {
  running_ = true;
  given_ = std::max(given_, NowNs() / grid_.tick_ns);
}

void Ticker::Stop() {
  running_ = false;
  if (timer_ != 0) executor_.Cancel(std::exchange(timer_, 0));
}

std::uint64_t Ticker::TakeElapsed() {
  if (timer_ == 0 || given_ + 1 == due_) return 0;
  const std::uint64_t before = given_;
  given_ = std::clamp(NowNs() / grid_.tick_ns, given_, due_ - 1);
  return given_ - before;
}

void Ticker::RingWithin(std::uint64_t ticks) {
  if (!running_ || (timer_ != 0 && ticks >= due_ - given_)) return;
  if (timer_ != 0) executor_.Cancel(timer_);
  due_ = given_ + std::clamp<std::uint64_t>(ticks, 1, grid_.rest_ticks - given_ % grid_.rest_ticks);
  const std::uint64_t due_ns = due_ * grid_.tick_ns;
  timer_ = executor_.After(due_ns - std::clamp(NowNs(), given_ * grid_.tick_ns, due_ns), [this] { OnTimer(); });
}

void Ticker::OnTimer() {
  timer_ = 0;
  const std::uint64_t ticks = due_ - given_;
  given_ = std::max(due_, NowNs() / grid_.tick_ns);
  ring_(ticks);
}

}  // namespace quorate::replica
