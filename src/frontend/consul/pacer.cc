#include "frontend/consul/pacer.h"

namespace quorate::frontend::consul {

void Pacer::Charge(std::uint64_t ns) {
  constexpr std::uint64_t kSliceNs = 5'000'000;
  used_ns_ += ns;
  if (used_ns_ >= kSliceNs && !std::exchange(yielding_, true)) group_.After(0, [this] { Resume(); });
}

void Pacer::Resume() {
  used_ns_ = 0;
  yielding_ = false;
  while (!yielding_ && !queue_.empty()) {
    std::function<void()> task = std::move(queue_.front());
    queue_.pop_front();
    Run(std::move(task));
  }
}

}  // namespace quorate::frontend::consul
