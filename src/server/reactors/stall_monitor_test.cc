#include "server/reactors/stall_monitor.h"

#include <gtest/gtest.h>

#include "base/time_units.h"
#include "env/disk_testing.h"

namespace quorate::server {
namespace {

class StallMonitorTest : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kIntervalNs = 50 * kMillisecond;

  // Returns whether the interval counts as stalled.
  bool PassInterval(std::uint64_t working_ns) {
    cpu_ns_ += working_ns;
    monitor_.Poll();
    return std::exchange(stalled_, false);
  }

  env::ManualExecutor loop_;
  std::uint64_t cpu_ns_ = 0;
  bool stalled_ = false;
  StallMonitor monitor_{{{&loop_, [this] { return cpu_ns_; }}}, kIntervalNs, [this] { stalled_ = true; }};
};

TEST_F(StallMonitorTest, IdleLoopIsNotWoken) {
  EXPECT_FALSE(PassInterval(1'000));
  EXPECT_FALSE(loop_.RunFirst());
}

TEST_F(StallMonitorTest, FullyLoadedLoopThatRunsItsTasksIsNotStalled) {
  for (int interval = 0; interval < 3; ++interval) {
    EXPECT_FALSE(PassInterval(kIntervalNs));
    loop_.RunDue();
  }
}

TEST_F(StallMonitorTest, LoopInALongStepIsStalledOnlyWhileItUsesTheCpu) {
  EXPECT_FALSE(PassInterval(kIntervalNs));
  EXPECT_TRUE(PassInterval(kIntervalNs));
  EXPECT_TRUE(PassInterval(kIntervalNs / 10));
  EXPECT_FALSE(PassInterval(0));
  loop_.RunDue();
  EXPECT_FALSE(PassInterval(kIntervalNs));
  EXPECT_EQ(monitor_.stalled_ns(), 2 * kIntervalNs);
}

TEST_F(StallMonitorTest, EndlessStepIsReportedForTenSeconds) {
  for (int step = 0; step < 2; ++step) {
    int notices = 0;
    for (int interval = 0; interval < 1000; ++interval) notices += PassInterval(kIntervalNs) ? 1 : 0;
    EXPECT_EQ(notices * kIntervalNs, 10 * kSecond);
    loop_.RunDue();
  }
}

}  // namespace
}  // namespace quorate::server
