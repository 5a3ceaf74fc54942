// WriteWindow bounds the writes that one node has in flight in one space by the time that they take to drain. A renewal
// is proposed behind those writes, so this time is the longest that it waits. Not thread-safe.
//
// A write that started behind N bytes and took the time T shows a drain rate of N / T. The window holds 100 ms at that
// rate. Up to 4 MiB it holds 500 ms, so that a long round trip between sites does not shrink it.
//
// A write can also stall for a reason of its own, such as an intent lock. If no write
// has started or ended for a second, the window therefore forgets the writes in flight.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/check.h"
#include "base/time_units.h"

namespace quorate::requests {

class WriteWindow {
 public:
  struct Slot {
    std::uint64_t epoch = 0;  // Zero if the slot is unused.
    std::uint64_t bytes = 0, bytes_in_flight = 0, start_ns = 0;
  };

  bool HasCapacity(std::uint64_t now_ns) const { return in_flight_ < size_ || now_ns >= progress_ns_ + kSecond; }
  Slot Acquire(std::uint64_t now_ns, std::uint64_t bytes) {
    if (now_ns >= progress_ns_ + kSecond) {
      in_flight_ = 0;
      ++epoch_;
    }
    progress_ns_ = now_ns;
    in_flight_ += bytes;
    return {epoch_, bytes, in_flight_, now_ns};
  }
  void Release(std::uint64_t now_ns, const Slot& slot, bool succeeded) {
    if (slot.epoch == 0) return;
    progress_ns_ = now_ns;
    if (slot.epoch == epoch_) {
      CHECK(in_flight_ >= slot.bytes);
      in_flight_ -= slot.bytes;
    }
    const bool measures_drain_rate = succeeded && slot.bytes_in_flight >= size_ / 2 && now_ns > slot.start_ns;
    if (!measures_drain_rate) return;
    const std::uint64_t bytes_per_second = slot.bytes_in_flight * kSecond / (now_ns - slot.start_ns);
    size_ =
        std::clamp(std::max(bytes_per_second / 10, std::min(bytes_per_second / 2, kUsualBytes)), kBytesMin, kBytesMax);
  }

  bool has_waiters = false;  // While it is set, new writes must queue too.

 private:
  static constexpr std::uint64_t kBytesMin = 64 << 10, kUsualBytes = 4 << 20, kBytesMax = 16 << 20;

  std::uint64_t size_ = kUsualBytes;
  std::uint64_t in_flight_ = 0;
  std::uint64_t progress_ns_ = 0;
  std::uint64_t epoch_ = 1;
};

}  // namespace quorate::requests
