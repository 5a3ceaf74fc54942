#include "monitor/metrics/meter.h"

#include <gtest/gtest.h>

#include "base/time_units.h"

namespace quorate::server {
namespace {

TEST(DurationsTest, APercentileIsNeverBelowTheTrueOneAndAtMostAQuarterAbove) {
  for (std::uint64_t us = 1; us < 3'000'000; us += us / 7 + 1) {
    Durations durations;
    durations.Add(us * 1000);
    EXPECT_GT(durations.PercentileUs(99), us - 1) << us;
    EXPECT_LE(durations.PercentileUs(50), us + us / 4 + 1) << us;
  }
}

TEST(DurationsTest, HalfAndTheSlowestAreToldApart) {
  Durations durations;
  for (int i = 0; i < 90; ++i) durations.Add(kMillisecond);
  for (int i = 0; i < 10; ++i) durations.Add(100 * kMillisecond);
  EXPECT_LT(durations.PercentileUs(50), 2'000u);
  EXPECT_GE(durations.PercentileUs(99), 100'000u);
  EXPECT_EQ(Durations().PercentileUs(99), 0u);
}

TEST(MeterTest, ASecondIsToldOnceItIsOverAndQuietOnesAreEmpty) {
  Meter meter(5'000 * kMillisecond);
  meter.Wrote(5'100 * kMillisecond, kMillisecond);
  meter.Wrote(5'900 * kMillisecond, kMillisecond);
  meter.Read(5'950 * kMillisecond, kMillisecond);
  EXPECT_TRUE(meter.Seconds(5'999 * kMillisecond).empty());
  const auto& seconds = meter.Seconds(8'000 * kMillisecond);
  ASSERT_EQ(seconds.size(), 3u);
  EXPECT_EQ(seconds[0].writes.count, 2u);
  EXPECT_EQ(seconds[0].reads.count, 1u);
  EXPECT_EQ(seconds[1].writes, Meter::Latency());
  meter.Wrote(8'500 * kMillisecond, kMillisecond);
  EXPECT_EQ(meter.Seconds(9'000 * kMillisecond).back().writes.count, 1u);
}

TEST(MeterTest, KeepsTenMinutesWhateverHappens) {
  Meter meter(0);
  EXPECT_EQ(meter.Seconds(1'000'000 * 1'000 * kMillisecond).size(), Meter::kSecondsKept);
  for (std::uint64_t second = 0; second < 2 * Meter::kSecondsKept; ++second) {
    meter.Wrote((1'000'000 + second) * 1'000 * kMillisecond, kMillisecond);
  }
  const auto& seconds = meter.Seconds((1'000'000 + 2 * Meter::kSecondsKept) * 1'000 * kMillisecond);
  EXPECT_EQ(seconds.size(), Meter::kSecondsKept);
  EXPECT_EQ(seconds.front().writes.count, 1u);
}

}  // namespace
}  // namespace quorate::server
