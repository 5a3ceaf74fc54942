// RequestTotals sums request counts since the start of the process, in the form that Prometheus needs.
//
// Not thread-safe.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <numeric>
#include <string>
#include <string_view>

#include "monitor/metrics/exposition.h"
#include "requests/request_counters.h"

namespace quorate::server {

struct RequestTotals {
  void Add(const RequestCounts& counts) {
    started += counts.started;
    for (std::size_t i = 0; i < ended.size(); ++i) ended[i] += counts.ended[i];
    for (std::size_t i = 0; i < Durations::kBuckets; ++i) {
      const std::size_t octave = std::max(i / Durations::kPerOctave, kFirstOctave);
      buckets[std::min(octave - kFirstOctave, kBounds.size())] += counts.durations.buckets[i];
    }
    sum_ns += counts.durations.sum_ns;
  }

  std::uint64_t all_ended() const { return std::accumulate(ended.begin(), ended.end(), std::uint64_t{0}); }
  std::uint64_t failed() const { return all_ended() - ended[0]; }
  void AddHistogram(std::string_view name, const std::string& labels, Exposition* out) const {
    out->Buckets(name, labels, kBounds, buckets, static_cast<double>(sum_ns) / 1e9);
  }

  // The bounds are the ends of the octaves of Durations, in seconds, starting with kFirstOctave.
  static constexpr std::size_t kFirstOctave = 7;
  static constexpr std::array<double, 16> kBounds = {0.000256, 0.000512, 0.001024, 0.002048, 0.004096, 0.008192,
                                                     0.016384, 0.032768, 0.065536, 0.131072, 0.262144, 0.524288,
                                                     1.048576, 2.097152, 4.194304, 8.388608};

  std::uint64_t started = 0, sum_ns = 0;
  std::array<std::uint64_t, RequestCounts::kCodes> ended{};
  std::array<std::uint64_t, kBounds.size() + 1> buckets{};
};

}  // namespace quorate::server
