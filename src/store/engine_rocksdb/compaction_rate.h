// CompactionRate decides how fast RocksDB's compactions may write.
//
// A limit keeps a burst of compactions from delaying the log's syncs. But sweeping rewrites about as much as was
// written (store/sweeper.h). Under a fixed limit, faster writers would fill the disk with rows that are already
// deleted. So the limit is twice the recent rate of ingestion, if that is higher. It changes only at an ingestion,
// so it may stay high on an idle node, which has no syncs to delay.
//
// Not thread-safe.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <utility>

#include "base/time_units.h"

namespace quorate::store {

class CompactionRate {
 public:
  explicit CompactionRate(std::uint64_t bytes_per_second_min) : bytes_per_second_min_(bytes_per_second_min) {}

  // Counts an ingestion, and returns the new limit in bytes per second.
  std::uint64_t OnIngested(std::uint64_t bytes, std::uint64_t now_ns) {
    constexpr double kAveragedSeconds = 2;
    constexpr double kRewrittenPerIngestedByte = 2;
    const double seconds = static_cast<double>(now_ns - std::exchange(last_ns_, now_ns)) / kSecond;
    ingestion_rate_ *= std::exp(-seconds / kAveragedSeconds);
    ingestion_rate_ += static_cast<double>(bytes) / kAveragedSeconds;
    return std::max(bytes_per_second_min_, static_cast<std::uint64_t>(kRewrittenPerIngestedByte * ingestion_rate_));
  }

 private:
  const std::uint64_t bytes_per_second_min_;
  double ingestion_rate_ = 0;  // An exponential moving average, in bytes per second.
  std::uint64_t last_ns_ = 0;
};

}  // namespace quorate::store
