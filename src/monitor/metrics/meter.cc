#include "monitor/metrics/meter.h"

#include <algorithm>
#include <bit>

#include "base/time_units.h"

namespace quorate::server {
namespace {

Meter::Latency Summary(const Durations& durations) {
  return {durations.count(), durations.PercentileUs(50), durations.PercentileUs(99)};
}

}  // namespace

void Durations::Add(std::uint64_t ns) {
  const std::uint64_t us = std::max<std::uint64_t>(ns / 1000, 1);
  const auto octave = static_cast<std::size_t>(std::bit_width(us) - 1);
  // The two bits after the leading one choose among the four buckets of an octave.
  const std::uint64_t part = octave >= 2 ? (us >> (octave - 2)) & 3 : (us << (2 - octave)) & 3;
  ++buckets_[std::min(octave * kPerOctave + part, buckets_.size() - 1)];
  ++count_;
}

std::uint64_t Durations::PercentileUs(unsigned percent) const {
  if (count_ == 0) return 0;
  const std::uint64_t wanted = std::max<std::uint64_t>((count_ * percent + 99) / 100, 1);
  std::uint64_t seen = 0;
  std::size_t at = 0;
  while ((seen += buckets_[at]) < wanted) ++at;
  const std::size_t octave = at / kPerOctave;
  return ((std::uint64_t{kPerOctave} + at % kPerOctave + 1) << octave) / kPerOctave;
}

void Meter::Wrote(std::uint64_t now_ns, std::uint64_t took_ns) {
  Roll(now_ns);
  writes_.Add(took_ns);
}

void Meter::Read(std::uint64_t now_ns, std::uint64_t took_ns) {
  Roll(now_ns);
  reads_.Add(took_ns);
}

void Meter::Watching(std::uint64_t now_ns, std::uint64_t watches) {
  Roll(now_ns);
  watches_ = watches;
}

const std::deque<Meter::Second>& Meter::Seconds(std::uint64_t now_ns) {
  Roll(now_ns);
  return seconds_;
}

void Meter::Roll(std::uint64_t now_ns) {
  if (now_ns < began_ns_ + kSecond) return;
  seconds_.push_back({Summary(writes_), Summary(reads_), watches_});
  writes_.Clear();
  reads_.Clear();
  began_ns_ += kSecond;
  const std::uint64_t quiet = (now_ns - began_ns_) / kSecond;
  for (std::uint64_t i = 0; i < std::min<std::uint64_t>(quiet, kSecondsKept); ++i)
    seconds_.push_back({{}, {}, watches_});
  began_ns_ += quiet * kSecond;
  while (seconds_.size() > kSecondsKept) seconds_.pop_front();
}

}  // namespace quorate::server
