// Meter: what this member's clients got in each of the last ten minutes' seconds: how many writes and linearizable
// reads, and how long they took, how many watches they had; and when one last saved a snapshot. For the status page.
//
// Fed by MeteredBackend and Pulse, read by StatusJson. Thread rule: the reactor's thread. Times are the monotonic
// clock's. Invariants: a second is in seconds() once it is over, also when nothing happened in it; memory is fixed.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>

namespace quorate::server {

// Durations in buckets of which each is a fifth wider than the one before, from a microsecond to over an hour.
class Durations {
 public:
  void Add(std::uint64_t ns);
  void Clear() { *this = {}; }
  std::uint64_t count() const { return count_; }
  // At least what `percent` of them took, and at most a fifth more; 0 when there are none. In microseconds.
  std::uint64_t PercentileUs(unsigned percent) const;

 private:
  static constexpr std::size_t kPerOctave = 4;
  static constexpr std::size_t kOctaves = 32;
  std::array<std::uint32_t, kPerOctave * kOctaves> buckets_{};
  std::uint64_t count_ = 0;
};

class Meter {
 public:
  static constexpr std::size_t kSecondsKept = 600;

  struct Latency {
    std::uint64_t count = 0;
    std::uint64_t p50_us = 0;
    std::uint64_t p99_us = 0;
    friend bool operator==(const Latency&, const Latency&) = default;
  };
  struct Second {
    Latency writes;
    Latency reads;
    std::uint64_t watches = 0;
  };

  explicit Meter(std::uint64_t now_ns) : began_ns_(now_ns) {}
  void Wrote(std::uint64_t now_ns, std::uint64_t took_ns);
  void Read(std::uint64_t now_ns, std::uint64_t took_ns);
  void Watching(std::uint64_t now_ns, std::uint64_t watches);
  void Saved(std::int64_t wall_ns) { saved_wall_ns_ = wall_ns; }
  std::int64_t saved_wall_ns() const { return saved_wall_ns_; }  // 0: never
  // Oldest first, without the one that is not over yet.
  const std::deque<Second>& Seconds(std::uint64_t now_ns);

 private:
  void Roll(std::uint64_t now_ns);

  std::uint64_t began_ns_;  // of the present second
  Durations writes_;
  Durations reads_;
  std::uint64_t watches_ = 0;
  std::int64_t saved_wall_ns_ = 0;
  std::deque<Second> seconds_;
};

}  // namespace quorate::server
