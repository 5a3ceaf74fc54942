#include "frontend/zookeeper/read_scheduler.h"

#include <gtest/gtest.h>

#include <string>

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

TEST(ZooKeeperReadSchedulerTest, WaitingConnectionsResumeInOrderWithinEachTurnsBudgetAndAreNotOvertaken) {
  env::ManualExecutor executor;
  std::string resumed;
  ReadScheduler scheduler(executor, 1, [&](ConnectionId id) {
    EXPECT_TRUE(scheduler.CanBuildResponse());
    resumed += std::to_string(id);
    scheduler.OnResponseBuilt(ReadScheduler::kWorkPerTurn / 2);
  });
  for (int round = 0; round < 2; ++round) {
    for (const ConnectionId id : {3, 1, 2}) scheduler.Enqueue(id);
    EXPECT_FALSE(scheduler.CanBuildResponse() || scheduler.waits_for_memory());
    EXPECT_EQ(executor.waiting(), 1U);
    executor.RunFirst();
    resumed += "|";
    executor.RunDue();
  }
  EXPECT_EQ(resumed, "31|231|2");
}

TEST(ZooKeeperReadSchedulerTest, TurnIsScheduledOnlyWhenOutputFallsBelowTheLimitWhileAConnectionWaits) {
  env::ManualExecutor executor;
  ReadScheduler scheduler(executor, 100, [](ConnectionId) {});
  scheduler.OnOutputChanged(0, 60);
  scheduler.OnOutputChanged(0, 50);
  EXPECT_EQ(executor.waiting(), 0U);
  EXPECT_FALSE(scheduler.waits_for_memory());
  scheduler.Enqueue(1);
  executor.RunDue();
  scheduler.OnOutputChanged(50, 40);
  EXPECT_EQ(executor.waiting(), 0U);
  EXPECT_TRUE(scheduler.waits_for_memory());
  scheduler.OnOutputChanged(40, 39);
  executor.RunDue();
  EXPECT_TRUE(scheduler.waiting().empty());
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
