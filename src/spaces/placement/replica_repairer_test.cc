// Tests how ReplicaRepairer changes the rows of spaces whose nodes are silent or removed.
#include "spaces/placement/replica_repairer.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "base/time_units.h"
#include "spaces/placement/placement_testing.h"

namespace quorate::spaces {
namespace {

class ReplicaRepairerTest : public PlacementFixture {
 protected:
  ReplicaRepairerTest() { StopReplicas(); }
  ReplicaRepairer& repairer() { return node(1).manager->repairer(); }
  // Lets `ns` pass in the peer table of n1, during which only its linked peers are heard.
  void SkipTicks(std::uint64_t ns) {
    host::PeerTable& peers = *node(1).peers;
    for (std::uint64_t tick = 0; tick < ns / host::PeerTable::kTickNs; ++tick) peers.AdvanceTick();
    for (const ReplicaId peer : peers.Linked()) peers.RecordLife(peers.RowOf(NodeIdOf(peer)));
  }
  // Lets the repairer run. Returns each space with the nodes of its desired, leaving and read replicas, in that order.
  std::string Rows() {
    RunFor(250 * kMillisecond);
    std::string text;
    for (const auto& [group, space] : context().table().all()) {
      text.append(text.empty() ? "" : " ").append(space.name);
      for (const ReplicaId id : space.placed()) text += std::to_string(coord::NodeTag(id).value);
    }
    return text;
  }
};

TEST_F(ReplicaRepairerTest, NodeIsDeadOnceItHasBeenSilentForThePolicysTime) {
  AddRow("b", "1235");
  SkipTicks(600 * kSecond);
  EXPECT_FALSE(repairer().nodes()[4].dead);
  Disconnect(1, {5});
  world_.now_ns += 600 * kSecond;
  EXPECT_FALSE(repairer().nodes()[4].dead) << "a stall of this node does not count";
  SkipTicks(599 * kSecond);
  EXPECT_EQ(repairer().nodes()[4], (NodeInfo{NodeId(5), "n5", "", false, false, false, 1}));
  SkipTicks(2 * kSecond);
  EXPECT_TRUE(repairer().nodes()[4].dead);
  context().quarantined_nodes = {NodeId(4)};
  EXPECT_EQ(repairer().nodes()[3], (NodeInfo{NodeId(4), "n4", "", true, false, false, 0, true}));
  context().quarantined_nodes.clear();
  EXPECT_EQ(Rows(), "b12345");
  EditPolicy([](auto& policy) { policy.replace_after_ms = 0; });
  EXPECT_FALSE(repairer().nodes()[4].dead);
}

TEST_F(ReplicaRepairerTest, OnlyMovesThatCanProgressCountTowardsTheLimit) {
  Disconnect(1, {4, 5});
  EditPolicy([](auto& policy) { policy.moves_at_once = 0; });
  AddRow("noquorum", "19");
  AddRow("notarget", "124", Phase::kServing, [](auto& space) { space.voters.pop_back(); });
  AddRow("deleted", "129", Phase::kDeleting, [](auto& space) { space.leaving = ReplicasOn("5"); });
  AddRow("moving", "124", Phase::kServing, [](auto& space) { space.leaving = ReplicasOn("5"); });
  for (const char* name : {"b", "c", "d"}) AddRow(name, "129");
  EditPolicy([](auto& policy) { policy.moves_at_once = 3; });
  EXPECT_EQ(Rows(), "noquorum19 notarget124 deleted1295 moving1245 b1239 c1239 d129");
}

TEST_F(ReplicaRepairerTest, OnlyTheLeaderProposesARepairAndOnlyOnce) {
  const GroupId b = AddRow("b", "129");
  ASSERT_TRUE(RunUntil([&] { return node(2).manager->context().table().Find(b) != nullptr; }));
  const LogIndex before = node(1).system->machine().applied();
  for (TestNode& each : nodes_) each.manager->repairer().Tick();
  Disconnect(1, {5});
  repairer().Tick();
  Rows();
  EXPECT_EQ(node(1).system->machine().applied(), before.Next());
}

TEST_F(ReplicaRepairerTest, MovingSpaceIsRepairedEvenIfItsLastReportedVotersAreLost) {
  AddRow("b", "12349", Phase::kServing, [](auto& space) { space.voters = ReplicasOn("9"); });
  EXPECT_EQ(Rows(), "b123459");
}

TEST_F(ReplicaRepairerTest, ForcedDeletionDoesNotWaitForRemovedNodes) {
  AddRow("gone", "9", Phase::kForceDeleting);
  const GroupId b = AddRow("b", "19", Phase::kForceDeleting, [](auto& space) { space.leaving = ReplicasOn("28"); });
  AddRow("c", "19", Phase::kForceDeleting, [](auto& space) { space.readers = ReplicasOn("38"); });
  EXPECT_EQ(Rows(), "b12 c13");
  EXPECT_EQ(row(b)->version, 2U);
}

TEST_F(ReplicaRepairerTest, RestoreIsAbandonedIfItsNodeIsRemovedDeadOrSilentForThirtySeconds) {
  for (const char* digit : {"3", "4", "5", "9"}) AddRow(std::string("on") + digit + "-", digit, Phase::kRestoring);
  Disconnect(1, {5});
  EXPECT_EQ(Rows(), "on3-3 on4-4 on5-5");
  SkipTicks(29 * kSecond);
  EXPECT_EQ(Rows(), "on3-3 on4-4 on5-5");
  SkipTicks(kSecond);
  EXPECT_EQ(Rows(), "on3-3 on4-4");
  Disconnect(1, {4});
  EditPolicy([](auto& policy) { policy.replace_after_ms = 100; });
  EXPECT_EQ(Rows(), "on3-3");
}

}  // namespace
}  // namespace quorate::spaces
