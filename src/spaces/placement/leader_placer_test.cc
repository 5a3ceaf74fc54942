// Tests that the leadership of a space moves to a preferred zone.
#include "spaces/placement/leader_placer.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "spaces/placement/placement_testing.h"

namespace quorate::spaces {
namespace {

using LeaderPlacerTest = ClusterTest;

TEST_F(LeaderPlacerTest, LeadershipStaysWhileThePreferredNodeReachesOnlyTheLeader) {
  const auto set_zone = [](coord::PlacementPolicy& policy, const Nodes&) {
    policy.SetZone("n2", "z");
    policy.leader_zones = {"z"};
    return Status();
  };
  const auto prefer_zone = [](coord::Space& space) {
    space.leader_zones = {"z"};
    return Status();
  };
  Disconnect(2, {3, 4, 5});
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::SetPolicy, set_zone)), "ok");
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::Update, "a", prefer_zone)), "ok");
  RunFor(10 * kSecond);
  EXPECT_EQ(node(1).manager->leader_placer().transfers(), 0U);
  EXPECT_TRUE(node(1).system->backend().IsLeader() && replica(1, a_)->is_leader());

  for (const std::uint64_t peer : {3U, 4U, 5U}) Connect(2, peer);
  EXPECT_TRUE(RunUntil([this] { return node(2).system->backend().IsLeader() && replica(2, a_)->is_leader(); }));
}

TEST_F(LeaderPlacerTest, LeadershipMovesToAPreferredNodeThatAlwaysLagsSlightly) {
  const auto set_zone = [](coord::PlacementPolicy& policy, const Nodes&) {
    policy.SetZone("n2", "z");
    return Status();
  };
  const auto prefer_zone = [](coord::Space& space) {
    space.leader_zones = {"z"};
    return Status();
  };
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::SetPolicy, set_zone)), "ok");
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::Update, "a", prefer_zone)), "ok");
  for (int round = 0; round < 80 && !replica(2, a_)->is_leader(); ++round) {
    world_.stalled = {{1, 2}};
    for (int i = 0; i < 10; ++i) {
      backend(1, a_).Propose({}, {{}, PutOf("k", "v")}, [](const auto&) {});
      RunFor(5 * kMillisecond);
    }
    world_.stalled.clear();
    RunFor(kMillisecond);
  }
  EXPECT_TRUE(replica(2, a_)->is_leader());
  EXPECT_EQ(node(1).manager->leader_placer().transfers(), 1u);
}

// Runs a placer on n1 with scripted status reports. While only Tick advances the clock, no transfer can complete.
class ScriptedPlacerTest : public PlacementFixture {
 protected:
  using Times = std::vector<int>;

  ScriptedPlacerTest() : PlacementFixture(WithWorkers) {
    context().collect_status = [this](GroupId, std::function<void(Reports)> done) {
      collections_.push_back(std::move(done));
    };
    EditPolicy([](auto& policy) { policy.zones = {{"n1", "x"}, {"n2", "y"}, {"n3", "z"}}; });
  }
  void Prefer(const std::vector<std::string>& zones) {
    EXPECT_EQ(EditSpace("a", [&](auto& space) { space.leader_zones = zones; }), "ok");
  }
  static ReplicaReport Ready(std::uint64_t n, LogIndex applied = LogIndex(1000)) {
    return {.group = {}, .replica = ReplicaId(n), .is_serving = true, .applied = applied};
  }
  void Answer(const std::vector<ReplicaReport>& reports) {
    for (const auto& done : std::exchange(collections_, {})) done({{a_, reports}, {coord::kSystemGroup, reports}});
  }
  // Ticks every 100 ms from 0 to `last_ms`, and returns the times of the collections. Answers them if given `reports`.
  Times Tick(int last_ms, const std::vector<ReplicaReport>& reports = {}) {
    Times times;
    collections_.clear();
    for (int ms = 0; ms <= last_ms; ms += 100, world_.now_ns += 100 * kMillisecond) {
      const auto before = collections_.size();
      placer_.Tick();
      if (collections_.size() > before) times.push_back(ms);
      if (!reports.empty()) Answer(reports);
    }
    return times;
  }
  bool BecomesLeader(std::uint64_t n) {
    return RunUntil([&] { return replica(n, a_)->is_leader(); }, 50 * kMillisecond);
  }

  std::vector<std::function<void(Reports)>> collections_;
  LeaderPlacer placer_{context(), node(1).manager->replicas(), node(1).manager->repairer()};
};

TEST_F(ScriptedPlacerTest, WaitDoublesWithEachFailedTransferUpTo32Seconds) {
  Prefer({"y"});
  EXPECT_EQ(Tick(94'000, {Ready(2)}), (Times{2'000, 6'000, 14'000, 30'000, 62'000, 94'000}));
  EXPECT_EQ(placer_.transfers(), 6U);
  EXPECT_EQ(placer_.misplaced(), 1U);
}

TEST_F(ScriptedPlacerTest, WaitIsResetIfTheTargetLedForTwentySecondsLongerThanTheWait) {
  Prefer({"y"});
  for (const auto& [wait_ms, away_ms] : {std::pair(2'000, 23'500), {4'000, 28'000}, {2'000, 0}}) {
    EXPECT_EQ(Tick(wait_ms, {Ready(2)}), Times{wait_ms});
    ASSERT_TRUE(BecomesLeader(2));
    EXPECT_EQ(Tick(away_ms), Times());
    EXPECT_EQ(placer_.misplaced(), 0U);
    EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::MoveLeader, "a", "n1")), "ok");
    ASSERT_TRUE(BecomesLeader(1));
  }
}

TEST_F(ScriptedPlacerTest, TargetMustServeAndBeCaughtUpAndOverlappingCollectionsTransferOnce) {
  Prefer({"y"});
  const LogIndex applied = replica(1, a_)->stats().applied;
  ReplicaReport not_serving = Ready(2);
  not_serving.is_serving = false;
  EXPECT_EQ(Tick(3'000, {not_serving, Ready(2, LogIndex(applied.value - 1)), Ready(3)}), (Times{2'000, 2'500, 3'000}));
  ASSERT_EQ(Put(1, a_, "k", "v"), "ok");
  world_.now_ns += kSecond;
  EXPECT_EQ(Tick(0, {Ready(2, applied)}), Times{0});
  EXPECT_EQ(placer_.transfers(), 0U) << "the index of the previous attempt is too old";
  EXPECT_EQ(Tick(900), (Times{400, 900}));
  Answer({Ready(2, replica(1, a_)->stats().applied)});
  EXPECT_EQ(placer_.transfers(), 1U);
}

TEST_F(ScriptedPlacerTest, WaitStartsAgainAfterTheTargetWasQuarantinedOrUnreachable) {
  Prefer({"y"});
  Tick(1'000);
  context().quarantined_nodes = {NodeId(2)};
  EXPECT_EQ(Tick(3'000), Times());
  Disconnect(1, {2});
  EXPECT_EQ(Tick(3'000), Times());
  Connect(1, 2);
  EXPECT_EQ(Tick(2'000), Times{2'000});
  node(1).manager->replicas().Stop(kSecond, [] {});
  EXPECT_EQ(Tick(3'000), Times());
}

TEST_F(ScriptedPlacerTest, BestZoneGetsTheLeadershipAndLateReportsAreIgnored) {
  for (const auto& [best, zones] : {std::pair<int, std::vector<std::string>>(2, {"y", "z"}), {3, {"z", "y"}}}) {
    Prefer(zones);
    Tick(2'500);
    const auto late = collections_.at(0);
    Answer({Ready(2), Ready(3)});
    EXPECT_TRUE(BecomesLeader(best));
    Tick(1'000);
    late({{a_, {Ready(2)}}});
    Prefer({"x", "y"});
    EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::MoveLeader, "a", "n1")), "ok");
    ASSERT_TRUE(BecomesLeader(1));
    Tick(0);
    late({{a_, {Ready(2)}}});
    EXPECT_EQ(placer_.misplaced(), 0U);
  }
  EXPECT_EQ(placer_.transfers(), 2U);
}

TEST_F(ScriptedPlacerTest, DrainingNodeOrLearnerIsNoBetterLeader) {
  ApplyToSystemGroup(coord::AddMember{ReplicaId(6), {"http://n6:2380"}, true});
  ApplyToSystemGroup(coord::PublishMember{ReplicaId(6), "n6", {"http://n6:2380"}, {}});
  EditPolicy([](auto& policy) {
    policy.SetZone("n6", "y");
    policy.leader_zones = {"y"};
    policy.draining = {NodeId(2)};
  });
  Tick(0);
  EXPECT_EQ(placer_.misplaced(), 0U);
}

TEST_F(ScriptedPlacerTest, TieBreakerGivesUpEveryGroupOnceItHasKnownTheOthersForASecond) {
  EditPolicy([](auto& policy) { policy.SetRole("n1", coord::NodeRole::kTieBreaker); });
  EXPECT_EQ(Tick(1'000, {Ready(2), Ready(5)}), Times{1'000});
  EXPECT_EQ(placer_.misplaced(), 2U);
  EXPECT_EQ(Tick(1'900), Times{1'900}) << "the transfers have timed out";
  Answer({Ready(2), Ready(5)});
  RunFor(50 * kMillisecond);
  EXPECT_TRUE(replica(2, a_)->is_leader() && node(2).system->backend().IsLeader());
  Tick(0);
  EXPECT_EQ(placer_.misplaced(), 0U);
}

TEST_F(ScriptedPlacerTest, OffloadedSpaceCountsByItsLastReportAndIsReclaimedForTheTransfer) {
  Prefer({"y"});
  replica(1, a_)->Offload(world_.worker, [] {});
  EXPECT_EQ(Tick(2'000, {Ready(2)}), Times{2'000});
  ASSERT_FALSE(replica(1, a_)->strand().offloaded());
  ASSERT_TRUE(BecomesLeader(2));
  replica(1, a_)->Offload(world_.worker, [] {});
  Tick(0);
  EXPECT_EQ(placer_.misplaced(), 0U);
  replica(1, a_)->strand().Reclaim();
}

TEST_F(ScriptedPlacerTest, OneTickCollectsTheStatusOfAtMost64Spaces) {
  EditPolicy([](auto& policy) { policy.moves_at_once = 0; });
  node(2).manager->replicas().Stop(0, [] {});
  for (int i = 0; i < 65; ++i) {
    AddRow(std::to_string(i), "1", Phase::kServing, [](auto& space) {
      space.desired = ReplicasOn("129");
      space.leader_zones = {"y"};
    });
  }
  RunFor(700 * kMillisecond);
  Tick(0);
  world_.now_ns += 2 * kSecond;
  for (const unsigned collections : {64U, 1U}) {
    Tick(0);
    EXPECT_EQ(collections_.size(), collections);
  }
}

}  // namespace
}  // namespace quorate::spaces
