#include "env/send_window.h"

#include <algorithm>

#include "base/time_units.h"

namespace quorate::env {

void SendWindow::OnAcknowledged(std::uint64_t offset, std::uint64_t now_ns) {
  constexpr std::uint64_t kInitialQueueMaxNs = 50 * kMillisecond;
  for (; !frames_.empty() && frames_.front().end_offset <= offset; frames_.pop_front()) {
    const Frame& frame = frames_.front();
    const std::uint64_t round_trip_ns = now_ns - frame.sent_ns;
    shortest_ns_ = std::min(shortest_ns_, round_trip_ns);
    const auto window_for = [&](std::uint64_t ns) {
      return frame.bytes_in_flight * ns / (round_trip_ns + 1) + 2 * frame_bytes_;
    };
    bytes_ =
        std::max(window_for(shortest_ns_ + shortest_ns_ / 4), std::min(window_for(kInitialQueueMaxNs), initial_bytes_));
  }
}

}  // namespace quorate::env
