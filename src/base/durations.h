// Durations is a histogram that is fine enough for percentiles. It has four buckets for each doubling of the duration,
// from a microsecond to over an hour.
//
// Not thread-safe.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <numeric>

namespace quorate {

struct Durations {
  static constexpr std::size_t kPerOctave = 4;
  static constexpr std::size_t kBuckets = 32 * kPerOctave;

  // Bucket `b` belongs to octave b / kPerOctave, and all durations of octave `o` are below 2^(o+1) microseconds.
  static std::size_t BucketOf(std::uint64_t ns) {
    const std::uint64_t us = std::max<std::uint64_t>(ns / 1000, 1);
    const auto octave = static_cast<std::size_t>(std::bit_width(us) - 1);
    // The two bits after the leading one choose among the four buckets of an octave.
    const std::uint64_t part = octave >= 2 ? (us >> (octave - 2)) & 3 : (us << (2 - octave)) & 3;
    return std::min(octave * kPerOctave + part, kBuckets - 1);
  }

  void Add(const Durations& other) {
    for (std::size_t i = 0; i < kBuckets; ++i) buckets[i] += other.buckets[i];
    sum_ns += other.sum_ns;
  }

  // Returns at least the true percentile, and at most a quarter more. Returns 0 if there are no durations.
  std::uint64_t PercentileUs(unsigned percent) const {
    const std::uint64_t count = std::accumulate(buckets.begin(), buckets.end(), std::uint64_t{0});
    if (count == 0) return 0;
    const std::uint64_t wanted = std::max<std::uint64_t>((count * percent + 99) / 100, 1);
    std::uint64_t seen = 0;
    std::size_t at = 0;
    while ((seen += buckets[at]) < wanted) ++at;
    return ((std::uint64_t{kPerOctave} + at % kPerOctave + 1) << (at / kPerOctave)) / kPerOctave;
  }

  std::array<std::uint32_t, kBuckets> buckets{};
  std::uint64_t sum_ns = 0;
};

}  // namespace quorate
