// Tests how the replicas of a node share the limits for unflushed data, the cache and the log.
#include "spaces/replicas/resource_budget.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "spaces/replicas/replica_testing.h"

namespace quorate::spaces {
namespace {

class ResourceBudgetTest : public LocalReplicaTest {
 protected:
  static constexpr std::uint64_t kCacheBytes = 17 * 18 * 200;

  ResourceBudgetTest()
      : LocalReplicaTest([](SpaceManagerOptions& options) {
          options.backlog_bytes = 100'000;
          options.cache_bytes = kCacheBytes;
        }) {}
  void Write(GroupId group, std::size_t bytes) { ASSERT_EQ(Put(1, group, "k", std::string(bytes, 'v')), "ok"); }
  std::uint64_t Cache(GroupId group) { return machine(1, group).stats().cache_capacity; }
  // Ticks n1 at a hundred times the usual rate, until it has divided the cache `times` times.
  void Divide(int times = 1) {
    for (int tick = 0; tick < 50 * times; ++tick) {
      node(1).manager->Tick();
      RunMs(1);
    }
  }
  void MakeBusy(GroupId group) {
    for (int i = 0; i < 50; ++i) backend(1, group).ReadBarrier({}, [](const Status&) {});
    Write(group, 1);
  }

  const GroupId b_ = CreateSpace("b", {"n1"});
};

TEST_F(ResourceBudgetTest, LargestBacklogsAreFlushedUntilHalfOfTheLimitRemains) {
  for (const auto& [large, small] : {std::pair(a_, b_), std::pair(b_, a_)}) {
    Write(small, 30'000);
    Write(large, 75'000);
    node(1).manager->Tick();
    RunMs(2);
    EXPECT_EQ(replica(1, large)->backlog_bytes(), 0u);
    EXPECT_EQ(node(1).log->first(large), LogIndex(1)) << "the log stays for followers";
    EXPECT_GT(replica(1, small)->backlog_bytes(), 30'000u);
  }
  Write(a_, 25'000);
  Write(b_, 55'000);
  RunMs(110);
  EXPECT_EQ(replica(1, a_)->backlog_bytes() + replica(1, b_)->backlog_bytes(), 0u);
}

TEST_F(ResourceBudgetTest, LargestSpacePausesAboveTwiceTheLimitUntilItIsFlushed) {
  node(1).store_status = Status::Unavailable("failed");
  for (int i = 0; i < 2; ++i) {
    Write(b_, 110'000);
    RunMs(110);
  }
  const Reply<Status> paused;
  ProposeAsServer(backend(1, b_), PutOf("k", "v"), paused);
  Write(a_, 1);
  RunMs(300);
  EXPECT_FALSE(paused.ready());
  node(1).store_status = {};
  EXPECT_EQ(TextOf(Wait(paused)), "ok");
}

TEST_F(ResourceBudgetTest, GroupsThatKeepOldSegmentsAliveReleaseThem) {
  for (int i = 0; i < 4; ++i) Write(b_, 60'000);
  ASSERT_EQ(node(1).log->Laggards().size(), 3u);
  RunMs(1'300);
  EXPECT_TRUE(node(1).log->Laggards().empty());
}

TEST_F(ResourceBudgetTest, SmallSpaceGetsCacheForItsDataAndALargeOneTheRest) {
  EXPECT_EQ(Cache(b_), kCacheBytes / 18) << "a new replica starts with a small share";
  Write(b_, 40'000);
  Write(a_, 1'000);
  Divide();
  EXPECT_EQ(Cache(a_), 2 * machine(1, a_).size_bytes() + kCacheBytes / 8);
  EXPECT_EQ(Cache(b_), kCacheBytes - Cache(a_));
}

TEST_F(ResourceBudgetTest, BusySpaceGetsSixteenTimesTheCacheOfAnIdleOne) {
  for (const GroupId group : {a_, b_}) Write(group, 40'000);
  for (const auto& [busy, idle] : {std::pair(a_, b_), std::pair(b_, a_)}) {
    MakeBusy(busy);
    Divide();
    EXPECT_EQ(Cache(idle), kCacheBytes / 17);
    EXPECT_EQ(Cache(busy), 16 * Cache(idle));
    Divide(4);
    EXPECT_EQ(Cache(busy), kCacheBytes / 2);
  }
}

TEST_F(ResourceBudgetTest, CacheOfIdleSpacesIsDividedAgainOnlyWhenAReplicaStops) {
  RunMs(400);
  Divide(3);
  machine(1, b_).LimitCache(1);
  Divide();
  EXPECT_EQ(Cache(b_), 1u);
  Delete("a", true);
  Divide();
  EXPECT_EQ(Cache(b_), kCacheBytes / 4);
}

TEST(SpaceLimits, SpacesGetLowerLimitsThanTheSystemGroupAndNoMemberTable) {
  host::HostOptions system;
  system.startup_members.emplace_back();
  system.feature_level_delay_ns = kSecond;
  system.feature_level_max = 9;
  system.group.on_removed = [] {};
  const SpaceManagerOptions options = OptionsForSpaces(system);
  const replica::GroupOptions& group = options.host.group;
  const store::WriteBufferOptions& buffer = options.machine.buffer;
  EXPECT_EQ(
      (std::vector{group.core.inflight_bytes_max, group.core.log_cache_bytes, group.apply_queue_bytes_max,
                   group.unsynced_bytes_max, group.log_keep_always_bytes, group.log_release_step_bytes,
                   buffer.batch_bytes, buffer.backlog_bytes, buffer.recent_bytes}),
      (std::vector<std::uint64_t>{1 << 20, 128 << 10, 16 << 20, 32 << 20, 4 << 20, 1 << 20, 4 << 20, 16 << 20, 0}));
  EXPECT_TRUE(options.host.startup_members.empty() && !options.host.follows_member_table && !group.on_removed);
  EXPECT_EQ(options.host.feature_level_delay_ns, 0u);
  EXPECT_EQ(options.machine.feature_level_max, 9u);
  EXPECT_TRUE(options.machine.sparing_clock);
  system.group.unsynced_bytes_max = 5;
  EXPECT_EQ(OptionsForSpaces(system).host.group.unsynced_bytes_max, 5u);
}

}  // namespace
}  // namespace quorate::spaces
