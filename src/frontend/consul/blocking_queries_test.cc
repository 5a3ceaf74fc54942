#include "frontend/consul/blocking_queries.h"

#include <gtest/gtest.h>

#include <array>
#include <string>
#include <utility>

#include "base/time_units.h"
#include "coord/consul/indexes.h"
#include "frontend/consul/api_testing.h"

namespace quorate::frontend::consul {
namespace {

class ConsulWaitersTest : public testing::Test {
 protected:
  struct CountingWaiter final : BlockingQueries::Waiter {
    void OnWoken() override { ++count; }
    int count = 0;
  };

  void Wait(std::size_t waiter, Strings keys, bool as_prefixes) {
    for (std::string& key : keys) key = TopicOf(TopicKind::kKey, key);
    queries.Add(&waiters.at(waiter), keys, as_prefixes);
  }
  // Returns one digit for each waiter: the number of its runs since the last call.
  std::string TakeCounts() {
    std::string counts;
    for (CountingWaiter& waiter : waiters) counts += std::to_string(std::exchange(waiter.count, 0));
    return counts;
  }
  std::string Change(const std::string& key) {
    server.Apply({Op(Verb::kSet, Entry{key, "", server.random.Next()})});
    server.RunUntilIdle();
    return TakeCounts();
  }

  std::array<CountingWaiter, 5> waiters;
  TestApi server;
  BlockingQueries& queries = server.api.blocking_queries();
};

TEST_F(ConsulWaitersTest, ChangeWakesEachWaiterOfTheTopicOrOfAPrefixOnce) {
  Wait(0, {"a", "x"}, false);
  Wait(1, {"ab"}, false);
  Wait(2, {"", "a"}, true);
  Wait(3, {"ab"}, true);
  Wait(4, {"ac"}, true);
  EXPECT_EQ(queries.size(), 5U);
  EXPECT_EQ(Change("ab"), "01110");
  Wait(3, {"ab"}, true);
  EXPECT_EQ(Change("ab"), "00010");
  EXPECT_EQ(Change("acd"), "00001");
  EXPECT_EQ(Change("x"), "10000");
  EXPECT_EQ(queries.size(), 0U);
}

TEST_F(ConsulWaitersTest, ReplacedOrRemovedWaitDoesNotRun) {
  Wait(1, {"a"}, true);
  Wait(1, {"b"}, false);
  Wait(2, {"a"}, false);
  Wait(3, {"c"}, true);
  EXPECT_TRUE(queries.Remove(&waiters[2]));
  EXPECT_FALSE(queries.Remove(&waiters[2]));
  EXPECT_EQ(Change("a"), "00000");
  queries.WakeAll();
  EXPECT_TRUE(queries.Remove(&waiters[1]));
  EXPECT_EQ(Change("b"), "00010");
}

TEST_F(ConsulWaitersTest, RaisingAllIndexesWakesEveryWaiter) {
  Wait(0, {"a"}, false);
  Wait(1, {"b"}, true);
  server.Apply({Op(Verb::kRaiseIndex, TopicMark{"", 1'000})});
  server.RunUntilIdle();
  EXPECT_EQ(TakeCounts(), "11000");
}

TEST_F(ConsulWaitersTest, WokenWaitersYieldToOtherTasksAfterTwoMilliseconds) {
  for (std::size_t waiter = 0; waiter < waiters.size(); ++waiter) Wait(waiter, {"a"}, false);
  server.clock.step_ns = kMillisecond;
  queries.WakeAll();
  server.member.executor.Post([this] { EXPECT_EQ(TakeCounts(), "11100"); });
  server.RunUntilIdle();
  EXPECT_EQ(TakeCounts(), "00011");
}

}  // namespace
}  // namespace quorate::frontend::consul
