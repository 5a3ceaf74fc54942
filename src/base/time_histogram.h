// TimeHistogram: how many of something took how long, for metrics. Thread rule: the owner's.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

namespace quorate {

class TimeHistogram {
 public:
  static constexpr std::size_t kBoundsMax = 16;

  // `bounds` in seconds, rising; they outlive the histogram.
  template <std::size_t kBounds>
  explicit TimeHistogram(const std::array<double, kBounds>& bounds) : bounds_(bounds) {
    static_assert(kBounds <= kBoundsMax);
  }

  void Add(std::uint64_t ns) {
    const double seconds = static_cast<double>(ns) / 1e9;
    ++counts_[static_cast<std::size_t>(std::lower_bound(bounds_.begin(), bounds_.end(), seconds) - bounds_.begin())];
    sum_ns_ += ns;
  }

  std::span<const double> bounds() const { return bounds_; }
  // counts()[i] took at most bounds()[i]; the last of them took longer than any bound.
  std::span<const std::uint64_t> counts() const { return std::span(counts_).first(bounds_.size() + 1); }
  double sum_seconds() const { return static_cast<double>(sum_ns_) / 1e9; }

 private:
  std::span<const double> bounds_;
  std::array<std::uint64_t, kBoundsMax + 1> counts_{};
  std::uint64_t sum_ns_ = 0;
};

// Of writes to the disk; those of etcd's metrics, so that its dashboards' quantiles are as fine as for it.
inline constexpr std::array<double, 14> kDiskTimeBounds = {0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064,
                                                           0.128, 0.256, 0.512, 1.024, 2.048, 4.096, 8.192};

}  // namespace quorate
