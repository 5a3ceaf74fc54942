// LatencyObjective checks that the 99th percentile of a latency stays under a limit in each ten-second window of a run.
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/time_units.h"
#include "cli/bench/latency_histogram.h"

namespace quorate::cli {

class LatencyObjective {
 public:
  static constexpr std::uint64_t kWindowNs = 10 * kSecond;

  explicit LatencyObjective(std::uint64_t limit_ns) : limit_ns_(limit_ns) {}

  // `offset_ns` is the time from the start of the run to the planned start of the operation.
  void Record(std::uint64_t offset_ns, std::uint64_t latency_ns) {
    const std::size_t number = offset_ns / kWindowNs;
    if (number >= windows_.size()) windows_.resize(number + 1);
    ++windows_[number].operations;
    if (latency_ns >= limit_ns_) ++windows_[number].slow;
    histogram_.Record(latency_ns);
  }
  bool IsMissedIn(std::size_t window) const {
    return window < windows_.size() && windows_[window].slow * 100 > windows_[window].operations;
  }
  const LatencyHistogram& histogram() const { return histogram_; }

 private:
  struct Window {
    std::uint64_t operations = 0;
    std::uint64_t slow = 0;
  };

  const std::uint64_t limit_ns_;
  std::vector<Window> windows_;
  LatencyHistogram histogram_;
};

}  // namespace quorate::cli
