#include "host/freshness.h"

#include <gtest/gtest.h>

#include <deque>

#include "base/time_units.h"
#include "env/disk_testing.h"
#include "replica/idle_group_testing.h"

namespace quorate::host {
namespace {

// Acts as the group, whose barriers pass when the test says so, and as a clock that can be suspended.
struct FreshnessTest : ::testing::Test, replica::IdleGroup, env::Clock {
  void ReadBarrier(std::uint64_t, std::function<void(replica::Fate)> done) override {
    barriers.push_back(std::move(done));
  }
  std::uint64_t MonotonicNs() const override { return running_ns; }
  std::uint64_t BootNs() const override { return running_ns + suspended_ns; }
  std::int64_t WallNs() const override { return 0; }

  void RunFor(std::uint64_t ns) {
    constexpr std::uint64_t kStepNs = 10 * kMillisecond;
    for (const std::uint64_t end_ns = running_ns + ns; running_ns < end_ns;) {
      running_ns += kStepNs;
      executor.RunFor(kStepNs);
    }
  }
  void EndBarriers(replica::Fate fate = replica::Fate::kApplied) {
    for (const auto& done : std::exchange(barriers, {})) done(fate);
  }

  std::uint64_t running_ns = kSecond, suspended_ns = 0;
  std::deque<std::function<void(replica::Fate)>> barriers;
  env::ManualExecutor executor;
  BoundedReadCounts counts;
  Freshness freshness{*this, executor, *this, counts};
};

TEST_F(FreshnessTest, NothingIsFreshUntilABarrierHasPassed) {
  EXPECT_FALSE(freshness.AdmitRead(kHour));
  freshness.Refresh();
  EndBarriers(replica::Fate::kNotReady);
  EXPECT_FALSE(freshness.AdmitRead(kHour));
  freshness.Refresh();
  EndBarriers();
  EXPECT_TRUE(freshness.AdmitRead(kHour));
}

TEST_F(FreshnessTest, AgeCountsFromTheRequestAndLeavesRoomForDrift) {
  freshness.Refresh();
  RunFor(1'700 * kMillisecond);
  EndBarriers();
  EXPECT_TRUE(freshness.AdmitRead(2 * kSecond));
  RunFor(100 * kMillisecond);
  EXPECT_FALSE(freshness.AdmitRead(2 * kSecond));
}

TEST_F(FreshnessTest, SuspendEndsFreshnessAlthoughNoTimerHasRun) {
  freshness.Refresh();
  EndBarriers();
  ASSERT_TRUE(freshness.AdmitRead(2 * kSecond));
  suspended_ns += 2 * kSecond;
  EXPECT_FALSE(freshness.AdmitRead(2 * kSecond));
}

TEST_F(FreshnessTest, BarriersContinueWhileReadsArriveAndThenStop) {
  freshness.Refresh();
  for (int step = 0; step < 1'000; ++step) {
    RunFor(80 * kMillisecond);
    EndBarriers();
    ASSERT_TRUE(freshness.AdmitRead(kSecond)) << step;
  }
  RunFor(kMinute);
  EndBarriers();
  RunFor(kMinute);
  EXPECT_TRUE(barriers.empty());
}

}  // namespace
}  // namespace quorate::host
