// Tests the operator's commands for spaces, and that the replicas follow them.
#include "spaces/placement/space_admin.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/space/errors.h"
#include "spaces/placement/placement_testing.h"

namespace quorate::spaces {
namespace {

class SpaceAdminTest : public PlacementFixture {
 protected:
  void AllowAllNodes() {
    const auto change = [](coord::Space& space) {
      space.nodes.clear();
      return Status();
    };
    EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::Update, "a", change)), "ok");
  }
  void AllowN4AndReplaceSoon(const char* name) {
    const auto allow_n4 = [](coord::Space& space) {
      space.nodes.emplace_back("n4");
      return Status();
    };
    const auto replace_soon = [](coord::PlacementPolicy& policy, const Nodes&) {
      policy.replace_after_ms = 1000;
      return Status();
    };
    EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::Update, name, allow_n4)), "ok");
    EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::SetPolicy, replace_soon)), "ok");
  }
  std::string Move(const char* from, const char* to) {
    return TextOf(Call(admin(), &SpaceAdmin::MoveReplica, "a", from, to));
  }
  // Waits until space "a" has stopped moving, and returns the nodes that run a replica of it.
  std::string SettledNodes() {
    RunFor(200 * kMillisecond);
    EXPECT_TRUE(RunUntil([this] { return !row(a_)->moving(); }));
    RunFor(100 * kMillisecond);
    std::string nodes;
    for (std::uint64_t n = 1; n <= 5; ++n) nodes += replica(n, a_) == nullptr ? "" : std::to_string(n);
    return nodes;
  }
};

TEST_F(SpaceAdminTest, CreateRejectsInvalidSettingsAndSaysWhy) {
  const auto with = [](std::uint32_t replicas, const std::vector<std::uint32_t>& ports) {
    coord::Space space = SpaceOn("b", {});
    space.replica_count = replicas;
    for (const std::uint32_t port : ports) space.ports.push_back({coord::SpacePort::Wire::kEtcd, "", port});
    return space;
  };
  const std::vector<std::pair<coord::Space, std::string>> cases = {
      {SpaceOn("default", {}), "quorate: space default exists already"},
      {SpaceOn("a", {}), "quorate: space a exists already"},
      {SpaceOn("b", {"n1", "n9"}), "quorate: there is no node \"n9\": the nodes are n1, n2, n3, n4, n5"},
      {SpaceOn("b", {"n1", "n1"}), "quorate: n1 is named twice"},
      {with(10, {}), "quorate: a space has 1 to 9 copies"},
      {with(9, {}), "quorate: space b wants 9 nodes for its copies, and 5 can take one (quorate space nodes)"},
      {with(1, {1, 2, 3, 4, 5, 6, 7, 8, 9}), "quorate: a space has at most 8 ports"},
      {with(1, {1, 2, 2}), "quorate: port 2 is named twice"},
      {with(0, {1, 2, 3, 4, 5, 6, 7, 8}), "ok"}};
  for (const auto& [space, expected] : cases)
    EXPECT_EQ(TextOf(Call<Result<GroupId>>(admin(), &SpaceAdmin::Create, space).status()), expected);
  EXPECT_EQ(admin().GetRow("b")->desired.size(), 3u);
}

TEST_F(SpaceAdminTest, MoveIsUndoneIfItsTargetDiesAndNoNodeIsFree) {
  AllowN4AndReplaceSoon("a");
  const std::vector<ReplicaId> before = row(a_)->voters;
  ASSERT_EQ(Move("n3", "n4"), "ok");
  Disconnect(4, {1, 2, 3, 5});
  ASSERT_TRUE(RunUntil([this] { return !row(a_)->moving(); }));
  EXPECT_EQ(row(a_)->voters, before);
  EXPECT_EQ(Put(3, a_, "k", "v"), "ok");
}

TEST_F(SpaceAdminTest, LostTargetOfAnUndoneMoveCannotBeRemovedWhileItMayVote) {
  const GroupId b = CreateSpace("b", {"n3"});
  AllowN4AndReplaceSoon("b");
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::MoveReplica, "b", "n3", "n4")), "ok");
  ASSERT_TRUE(RunUntil([&] { return replica(3, b)->host().group().membership().voters.size() == 2; }));
  Disconnect(4, {1, 2, 3, 5});
  ASSERT_TRUE(RunUntil([&] { return row(b)->desired == row(b)->voters; }));
  const auto remove_n4 = [this] {
    const coord::Command command{{}, coord::RemoveMember{ReplicaId(4)}};
    return TextOf(Call<Result<coord::CommandOutcome>>(node(1).system->backend(), &coord::Backend::Propose,
                                                      coord::RequestContext(), command)
                      .status());
  };
  EXPECT_THAT(remove_n4(), testing::HasSubstr("space b has no majority without this member"));
  for (const std::uint64_t peer : {1U, 2U, 3U, 5U}) Connect(4, peer);
  ASSERT_TRUE(RunUntil([&] { return !row(b)->moving(); }));
  EXPECT_EQ(remove_n4(), "ok");
}

TEST_F(SpaceAdminTest, ImpossibleMovesAreRejectedWithTheReason) {
  EXPECT_EQ(Move("n4", "n5"), "quorate: node n4 has no copy of space a");
  EXPECT_EQ(Move("n1", "n2"), "quorate: node n2 has a copy already");
  EXPECT_EQ(Move("n1", "n4"), "quorate: node n4 is not among the space's nodes");
  EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::MoveLeader, "a", "n4")), "quorate: node n4 has no copy of space a");
  Disconnect(1, {2, 3});
  EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::MoveLeader, "a", "n2")), "quorate: node n2 cannot be reached");
  EXPECT_EQ(Move("n1", "n4"), "quorate: space a cannot move without the nodes that are away (quorate space describe)");
  EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::Delete, "a", false)),
            "quorate: most copies of space a cannot be reached: only --force deletes it now");
}

TEST_F(SpaceAdminTest, ReplicaMovesAwayAndBackWithItsData) {
  ASSERT_EQ(Put(1, a_, "k", "v"), "ok");
  AllowAllNodes();
  EXPECT_EQ(Move("n3", "n4"), "ok");
  EXPECT_EQ(Move("n2", "n5"), "quorate: other copies are moving: try again when they have arrived");
  EXPECT_EQ(SettledNodes(), "124");
  EXPECT_EQ(Move("n1", "n3"), "ok");
  EXPECT_EQ(SettledNodes(), "234");
  EXPECT_EQ(Get(3, a_, "k"), "v");
}

TEST_F(SpaceAdminTest, NodeIsDrainedBeforeRemovalOnlyIfOthersCanTakeItsReplicas) {
  EXPECT_EQ(TextOf(admin().DrainBeforeRemoval(NodeId(3))),
            "quorate: no other node can take its copy of space a: add a node, or ask for other copies (quorate space "
            "update)");
  AllowAllNodes();
  EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::Drain, NodeId(4), true)), "ok");
  EXPECT_EQ(TextOf(admin().DrainBeforeRemoval(NodeId(3))),
            "quorate: the member is being emptied first (copies of spaces left: 1): ask again when `quorate space "
            "nodes` shows none");
  EXPECT_EQ(SettledNodes(), "125");
  EXPECT_EQ(TextOf(admin().DrainBeforeRemoval(NodeId(3))), "ok");
}

TEST_F(SpaceAdminTest, MoveIsRefusedWhileOtherSpacesUseUpThePolicysMoves) {
  const GroupId b = CreateSpace("b", {"n3"});
  AllowN4AndReplaceSoon("b");
  AllowAllNodes();
  const auto one_at_once = [](coord::PlacementPolicy& policy, const Nodes&) {
    policy.moves_at_once = 1;
    return Status();
  };
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::SetPolicy, one_at_once)), "ok");
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::MoveReplica, "b", "n3", "n4")), "ok");
  EXPECT_THAT(Move("n2", "n5"), testing::HasSubstr("other copies are moving"));
  ASSERT_TRUE(RunUntil([&] { return !row(b)->moving(); }));
  EXPECT_EQ(Move("n2", "n5"), "ok");
}

TEST_F(SpaceAdminTest, StatusIsCollectedWithoutWaitingForAnUnreachableNode) {
  Disconnect(1, {3});
  const Reply<Reports> reports;
  node(1).manager->status_collector().Collect(a_, reports);
  RunFor(10 * kMillisecond);
  EXPECT_TRUE(reports.ready());
}

TEST_F(SpaceAdminTest, OnlyConflictsAreRetriedAndAtMostTenTimes) {
  const auto attempts_until = [this](const Status& result) {
    int attempts = 0;
    const Reply<Status> reply;
    const auto attempt = [&](const Done& done) {
      ++attempts;
      done(result);
    };
    admin().RunWithLatestTable(attempt, reply);
    EXPECT_FALSE(Wait(reply).ok());
    return attempts;
  };
  EXPECT_EQ(attempts_until(coord::errors::VersionConflict()), 10);
  EXPECT_EQ(attempts_until(Status::Unavailable("no")), 1);
  Disconnect(1, {2, 3, 4, 5});
  EXPECT_EQ(attempts_until(Status()), 0);
}

TEST_F(SpaceAdminTest, DestroyedAdminDropsItsCommands) {
  const Reply<Status> reply;
  std::make_unique<SpaceAdmin>(context(), node(1).manager->repairer(), node(1).manager->status_collector())
      ->Delete("default", false, reply);
  RunFor(50 * kMillisecond);
  EXPECT_FALSE(reply.ready());
}

TEST_F(SpaceAdminTest, DefaultReplicaCountIgnoresNodesThatCannotHoldAVoter) {
  const auto replicas = [this](std::vector<std::string> nodes) {
    const Result<coord::Space> space = admin().NewRow(SpaceOn("b", std::move(nodes)));
    return space.ok() ? std::to_string(space->desired.size()) : TextOf(space.status());
  };
  ApplyToSystemGroup(coord::AddMember{ReplicaId(6), {"http://n6:2380"}, true});
  EditPolicy([](auto& policy) { policy.draining = {NodeId(3), NodeId(4), NodeId(5)}; });
  EXPECT_EQ(replicas({}), "2");
  EXPECT_EQ(replicas({""}), "quorate: there is no node \"\": the nodes are n1, n2, n3, n4, n5");
  ApplyToSystemGroup(coord::PublishMember{ReplicaId(6), "n6", {"http://n6:2380"}, {}});
  EditPolicy([](auto& policy) { policy.SetRole("n6", coord::NodeRole::kReadReplica); });
  EXPECT_EQ(replicas({}) + replicas({"n1"}) + replicas({"n1", "n6"}), "211");
  EXPECT_EQ(replicas({"n6"}), "quorate: a space has 1 to 9 copies");
  EditPolicy([](auto& policy) { policy.draining.insert(policy.draining.end(), {NodeId(1), NodeId(2)}); });
  EXPECT_TRUE(replicas({}).starts_with("quorate: space b wants 1 nodes"));
}

TEST_F(SpaceAdminTest, NewRowHasItsOwnGroupVersionAndCreationTime) {
  const coord::Space space = *admin().NewRow(*row(a_));
  EXPECT_NE(space.group, a_);
  EXPECT_EQ(space.group.value >> 62, 1U);
  EXPECT_EQ(space.version, 0U);
  EXPECT_EQ(space.created_ms, NsToMs(world_.WallNs()));
  EXPECT_EQ(admin().NewRow(SpaceOn("no label", {})).status().code(), StatusCode::kInvalidArgument);
}

TEST_F(SpaceAdminTest, UpdateValidatesOnlyThePlacementSettingsThatChange) {
  AddRow("b", "9", Phase::kServing, [](auto& space) { space.nodes = {"removed"}; });
  EXPECT_EQ(EditSpace("b", [](auto& space) { space.quota_bytes = 1; }), "ok");
  EXPECT_EQ(EditSpace("a", [](auto& space) { space.replica_count = 0; }), "quorate: a space has 1 to 9 copies");
  EXPECT_EQ(EditSpace("a", [](auto& space) { space.nodes.emplace_back("n1"); }), "quorate: n1 is named twice");
  EXPECT_EQ(EditSpace("a", [](auto& space) { space.distinct_zones = true; }),
            "quorate: space a wants 3 zones for its copies, and 0 can take one (quorate space nodes)");
  EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::Update, "a", [](auto&) { return Status::Internal("no"); })), "no");
}

TEST_F(SpaceAdminTest, CommandsRefuseUnknownNamesAndSpacesThatDoNotServe) {
  for (const std::string& error :
       {Move("n9", "n4"), Move("n1", "n9"), TextOf(Call(admin(), &SpaceAdmin::MoveLeader, "a", "n9"))})
    EXPECT_TRUE(error.starts_with("quorate: there is no node \"n9\"")) << error;
  EXPECT_EQ(Call(admin(), &SpaceAdmin::MoveLeader, "default", "n1"), coord::errors::DefaultSpaceIsFixed());
  StopReplicas();
  EXPECT_EQ(Move("n1", "n2"), "quorate: there is no space \"a\"");
  AddRow("a", "1", Phase::kDeleting);
  AddRow("b", "1", Phase::kRestoring);
  EXPECT_EQ(Move("n1", "n2"), "quorate: the space was deleted");
  EXPECT_EQ(EditSpace("b", [](auto&) {}), "quorate: space b is still being restored");
}

TEST_F(SpaceAdminTest, DeletionFreesThePortsAdvancesTheGenerationOnceAndStaysForced) {
  StopReplicas();
  const auto remove = [this](const char* name, bool force) {
    EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::Delete, name, force)), "ok");
    const Result<coord::Space> space = admin().GetRow(name);
    EXPECT_TRUE(!space.ok() || (space->generation == 2 && space->ports.empty()));
    return std::string(!space.ok() ? "erased" : space->phase == Phase::kDeleting ? "deleting" : "forced");
  };
  AddRow("b", "5", Phase::kServing, [](auto& space) { space.ports.emplace_back().port = 1; });
  AddRow("c", "5");
  AddRow("d", "5", Phase::kRestoring);
  EXPECT_EQ(remove("b", false), "deleting");
  Disconnect(1, {5});
  EXPECT_EQ(remove("b", false), "deleting");
  for (const bool force : {true, false}) EXPECT_EQ(remove("c", force), "forced");
  EXPECT_EQ(remove("d", false), "erased");
}

TEST_F(SpaceAdminTest, DrainConsidersOnlyServingSpacesOnTheNodeAndCanBeEnded) {
  StopReplicas();
  AddRow("b", "12345", Phase::kDeleting);
  AddRow("c", "12459");
  EditPolicy([](auto& policy) {
    policy.moves_at_once = 0;
    policy.draining = {NodeId(9)};
  });
  EXPECT_FALSE(Call(admin(), &SpaceAdmin::Drain, NodeId(2), true).ok());
  for (const bool drain : {true, true, false}) {
    EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::Drain, NodeId(3), drain)), "ok");
    EXPECT_EQ(context().table().policy().draining, std::vector(drain ? 1 : 0, NodeId(3)));
  }
}

TEST_F(SpaceAdminTest, RemovalWaitsForALeavingReplicaUnlessItsNodeIsUnreachable) {
  StopReplicas();
  AddRow("b", "1", Phase::kServing, [](auto& space) { space.leaving = ReplicasOn("5"); });
  for (int i = 0; i < 2; ++i) {
    EXPECT_FALSE(admin().DrainBeforeRemoval(NodeId(5)).ok());
    RunFor(50 * kMillisecond);
    EXPECT_EQ(context().table().policy().version, 1U);
  }
  Disconnect(1, {5});
  EXPECT_TRUE(admin().DrainBeforeRemoval(NodeId(5)).ok());
}

}  // namespace
}  // namespace quorate::spaces
