// Tests the level, the history id and the revision with which a group begins, and that no request overtakes them.
#include "host/group_initializer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coord/cluster/history.h"
#include "coord/errors.h"
#include "host/member_testing.h"

namespace quorate::host {
namespace {

using coord::kFeatureLevelFloor;
using coord::kFeatureLevelMax;
using coord::kFeatureLevelMin;

// Polls as GroupHost does, until the first command has been applied and the waiting requests have been answered.
void PollInitializer(TestMember& member) {
  for (int round = 0; round < 3; ++round) {
    member.initializer.Poll();
    member.executor.RunDue();
  }
}

// Gives the member the state of a cluster that an earlier version has left at `level`.
void MakeOldCluster(TestMember& member, std::uint32_t level) {
  member.group.ApplyCommand(coord::EncodeCommand({{}, coord::PublishMember{kSelf, "n1", {"http://h1:2380"}, {}}}));
  member.group.ApplyCommand(coord::EncodeCommand({{}, TestMember::Put("old", 1)}));
  if (level > kFeatureLevelMin) member.RaiseLevel(level);
}

TEST(GroupInitializerTest, FirstLevelDependsOnTheDataTheFlagAndTheKnownPeers) {
  struct Case {
    const char* name;
    std::uint32_t old_level;   // Zero for a new cluster.
    std::uint32_t own_max;     // As --feature-level-max sets it.
    std::uint32_t peer_level;  // Zero if no peer has connected.
    std::uint32_t expected;
  };
  for (const Case& each : {Case{"new, founders absent", 0, kFeatureLevelMax, 0, kFeatureLevelMax},
                           Case{"new, held back", 0, kFeatureLevelFloor, kFeatureLevelMax, kFeatureLevelFloor},
                           Case{"new, older founder", 0, kFeatureLevelMax, kFeatureLevelFloor, kFeatureLevelFloor},
                           Case{"stuck at the first level", 1, kFeatureLevelMax, 0, kFeatureLevelFloor},
                           Case{"old data", 4, kFeatureLevelMax, kFeatureLevelMax, kFeatureLevelFloor}}) {
    SCOPED_TRACE(each.name);
    TestMember member(kFeatureLevelMin);
    member.options.feature_level_max = each.own_max;
    member.peer_level = each.peer_level;
    if (each.old_level != 0) MakeOldCluster(member, each.old_level);

    PollInitializer(member);
    EXPECT_TRUE(member.initializer.initialized());
    EXPECT_EQ(member.machine->feature_level(), each.expected);
    EXPECT_EQ(member.machine->members().size(), 3U);
    EXPECT_EQ(member.machine->history().id() != 0, each.expected >= coord::kHistoryLevel);
  }
}

TEST(GroupInitializerTest, RequestsWaitForTheFirstCommandAndKeepTheirOrder) {
  TestMember member(kFeatureLevelMin);
  const auto added = member.ProposeAsync(coord::AddRole{"reader"});
  const auto deleted = member.ProposeAsync(coord::DeleteRole{"reader"});
  std::uint32_t level_at_barrier = 0;
  member.backend.ReadBarrier({}, [&](const Status&) { level_at_barrier = member.machine->feature_level(); });

  PollInitializer(member);
  EXPECT_EQ(*added, "ok");
  EXPECT_EQ(*deleted, "ok");
  EXPECT_EQ(level_at_barrier, kFeatureLevelMax);
}

TEST(GroupInitializerTest, WaitingRequestFailsAtItsDeadlineOrWhenTheReplicaStops) {
  for (const bool stops : {false, true}) {
    TestMember member(kFeatureLevelMin);
    member.group.current_status.leadership.leader.reset();
    const auto result = member.ProposeAsync(TestMember::Put("k", 1));
    PollInitializer(member);
    EXPECT_EQ(*result, "not answered");

    if (stops) {
      member.backend.FailBlockedRequests();
    } else {
      member.clock.now_ns += member.options.group.request_timeout_ns;
    }
    PollInitializer(member);
    EXPECT_EQ(*result, coord::errors::NoLeader().message());
    EXPECT_EQ(member.group.proposals, 0);
  }
}

TEST(GroupInitializerTest, FollowerRaisesTheLevelOnlyIfItsLeaderMayNeverDoSo) {
  for (const std::uint32_t leader_level : {kFeatureLevelFloor, kFeatureLevelMax}) {
    TestMember member(kFeatureLevelMin);
    MakeOldCluster(member, kFeatureLevelMin);
    member.group.current_status.leadership.leader = ReplicaId(2);
    member.peer_level = leader_level;

    PollInitializer(member);
    EXPECT_EQ(member.machine->feature_level(),
              leader_level == kFeatureLevelFloor ? kFeatureLevelFloor : kFeatureLevelMin);
  }
}

TEST(GroupInitializerTest, UpgradedClusterGetsOneHistoryIdAndServesMeanwhile) {
  TestMember member(kFeatureLevelFloor);
  EXPECT_EQ(member.ProposeAndWait(coord::RaiseFeatureLevel{coord::kHistoryLevel, {}}), "ok");
  EXPECT_EQ(member.ProposeAndWait(TestMember::Put("k", 1)), "ok");
  EXPECT_EQ(member.machine->history().id(), 0U);

  const Revision revision = member.machine->revision();
  PollInitializer(member);
  const std::uint64_t id = member.machine->history().id();
  EXPECT_NE(id, 0U);

  // A former leader's proposal arrives late.
  member.group.ApplyCommand(coord::EncodeCommand({{}, coord::BeginHistory{{coord::kHistoryLevel, {}}, id + 1, 1'000}}));
  EXPECT_EQ(member.machine->history().id(), id);
  EXPECT_EQ(member.machine->revision(), revision);
}

}  // namespace
}  // namespace quorate::host
