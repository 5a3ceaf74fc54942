// TrafficHistory keeps the request rates and latencies of the last ten minutes, second by second, for the plots of the
// status page. Seconds are identified by number. A second that equals an idle one takes no memory.
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "base/durations.h"

namespace quorate::server {

enum class RequestKind : std::uint8_t { kRead, kWrite };

class TrafficHistory {
 public:
  static constexpr std::uint32_t kSecondsKept = 600;

  struct Latency {
    std::uint32_t succeeded = 0, p50_us = 0, p99_us = 0;
    friend bool operator==(const Latency&, const Latency&) = default;
  };
  struct Second {
    Latency writes = {}, reads = {};
    std::uint32_t failed = 0, watches = 0;
    friend bool operator==(const Second&, const Second&) = default;
  };

  // Adds requests to the current second.
  void Add(RequestKind kind, std::uint64_t succeeded, std::uint64_t failed, const Durations& durations);
  // Stores the current second under `number`, which must exceed all earlier numbers, and starts the next one.
  void EndSecond(std::uint32_t number, std::uint64_t watches);
  // Returns the last kSecondsKept seconds whose numbers are below `end`, oldest first. REQUIRES that `end` exceeds all
  // stored numbers.
  std::vector<Second> SecondsBefore(std::uint32_t end) const;

 private:
  struct Entry {
    std::uint32_t number = 0;
    Second second;
  };

  Second current_;
  Durations write_durations_, read_durations_;
  std::deque<Entry> entries_;
};

}  // namespace quorate::server
