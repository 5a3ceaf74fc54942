// LatencyHistogram: counts of durations in buckets less than one per cent wide, so that percentiles of any number of
// operations cost a fixed 60 KB. Used by the load generator. Thread rule: one owner. Invariant: a percentile is never
// below the true one and at most one per cent above it; the maximum is exact.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/time_units.h"

namespace quorate::cli {

class LatencyHistogram {
 public:
  LatencyHistogram();
  void Record(std::uint64_t nanoseconds);
  // The smallest recorded duration that at least `fraction` of all do not exceed; 0 when nothing is recorded.
  std::uint64_t Percentile(double fraction) const;
  std::uint64_t count() const { return count_; }
  std::uint64_t max() const { return max_; }

 private:
  std::vector<std::uint64_t> buckets_;
  std::uint64_t count_ = 0;
  std::uint64_t max_ = 0;
};

// LatencyObjective checks that the 99th percentile of a latency stays under a limit in each ten-second window of a run.
// Not thread-safe.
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

// BacklogTracker notices a queue that does not drain in one ordered stream, even below the limit on its latency. Not
// thread-safe.
class BacklogTracker {
 public:
  static constexpr std::uint64_t kPromptNs = 100 * kMillisecond;

  void Record(std::uint64_t planned_ns, std::uint64_t latency_ns) {
    if (latency_ns < kPromptNs || !is_late_) late_since_ns_ = planned_ns;
    is_late_ = latency_ns >= kPromptNs;
    last_ns_ = planned_ns;
  }
  // Returns true if every item of the last ten seconds was late.
  bool HasBacklog() const { return last_ns_ >= late_since_ns_ + LatencyObjective::kWindowNs; }

 private:
  bool is_late_ = false;
  std::uint64_t late_since_ns_ = 0, last_ns_ = 0;
};

}  // namespace quorate::cli
