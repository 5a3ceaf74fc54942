#include "frontend/zookeeper/read_scheduler.h"

#include <gtest/gtest.h>

#include "env/disk_testing.h"

namespace quorate::frontend::zookeeper {
namespace {

TEST(ZooKeeperReadSchedulerTest, SpentBudgetIsRestoredInTheNextTurnEvenIfNoConnectionWaits) {
  env::ManualExecutor executor;
  ReadScheduler scheduler(executor, 1, [](ConnectionId) {});
  scheduler.OnResponseBuilt(ReadScheduler::kWorkPerTurn - 1);
  EXPECT_TRUE(scheduler.CanBuildResponse());
  scheduler.OnResponseBuilt(1);
  EXPECT_FALSE(scheduler.CanBuildResponse());
  executor.RunDue();
  EXPECT_TRUE(scheduler.CanBuildResponse());
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
