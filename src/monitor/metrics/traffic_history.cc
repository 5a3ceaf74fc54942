#include "monitor/metrics/traffic_history.h"

#include <algorithm>
#include <utility>

namespace quorate::server {
namespace {

void TakePercentiles(Durations* durations, TrafficHistory::Latency* out) {
  const auto percentile = [durations](unsigned percent) {
    return static_cast<std::uint32_t>(std::min<std::uint64_t>(durations->PercentileUs(percent), UINT32_MAX));
  };
  out->p50_us = percentile(50);
  out->p99_us = percentile(99);
  *durations = {};
}

}  // namespace

void TrafficHistory::Add(RequestKind kind, std::uint64_t succeeded, std::uint64_t failed, const Durations& durations) {
  const bool write = kind == RequestKind::kWrite;
  (write ? current_.writes : current_.reads).succeeded += static_cast<std::uint32_t>(succeeded);
  (write ? write_durations_ : read_durations_).Add(durations);
  current_.failed += static_cast<std::uint32_t>(failed);
}

void TrafficHistory::EndSecond(std::uint32_t number, std::uint64_t watches) {
  while (!entries_.empty() && entries_.front().number + kSecondsKept <= number) entries_.pop_front();
  if (current_ != Second()) {
    TakePercentiles(&write_durations_, &current_.writes);
    TakePercentiles(&read_durations_, &current_.reads);
  }
  current_.watches = static_cast<std::uint32_t>(watches);
  if (current_ != Second()) entries_.push_back({number, std::exchange(current_, {})});
}

std::vector<TrafficHistory::Second> TrafficHistory::SecondsBefore(std::uint32_t end) const {
  const std::uint32_t begin = end - std::min(end, kSecondsKept);
  std::vector<Second> seconds(end - begin);
  for (const Entry& entry : entries_) {
    if (entry.number >= begin) seconds.at(entry.number - begin) = entry.second;
  }
  return seconds;
}

}  // namespace quorate::server
