#include "spaces/placement/placement.h"

#include <gtest/gtest.h>

#include "coord/space/rows.h"
#include "spaces/placement/balance.h"
#include "spaces/replicas/copy_spec.h"

namespace quorate::fleet {
namespace {

using namespace std::string_literals;

// A node for each letter, which is its zone.
Nodes InZones(std::string_view zones) {
  Nodes nodes;
  for (const char zone : zones)
    nodes.push_back({ReplicaId(nodes.size() + 1), std::to_string(nodes.size() + 1), {zone}});
  return nodes;
}

coord::Space On(std::string_view nodes, std::uint64_t group = 2) {
  coord::Space space;
  space.group = GroupId(group);
  space.replica_count = nodes.size();
  space.generation = 1;
  for (const char node : nodes) space.wanted.push_back(coord::MakeReplicaId(ReplicaId(node - '0'), 1));
  space.first = space.voters = space.wanted;
  return space;
}

std::string NodeTags(const std::vector<ReplicaId>& replicas) {
  std::string tags;
  for (const ReplicaId replica : replicas) tags += std::to_string(coord::NodeTagOf(replica).value);
  return tags;
}

TEST(Placement, ZonesComeBeforeTheNumberOfCopiesAndOnlyWhoInsistsIsRefused) {
  Nodes nodes = InZones("aaab");
  nodes[0].replica_count = 5;
  nodes[3].replica_count = 9;
  coord::Space space = On("123");
  ASSERT_TRUE(PlaceFirst(space, nodes).ok());
  EXPECT_EQ(NodeTags(space.wanted), "234");
  space.distinct_zones = true;
  EXPECT_FALSE(CheckCapacity(space, nodes).ok());
}

TEST(Placement, ADeadNodesCopyIsGivenUpOnlyForAnother) {
  Nodes nodes = InZones("abcb");
  nodes[0].dead = true;
  nodes[0].reachable = false;
  coord::Space space = On("123");
  space.distinct_zones = true;
  EXPECT_FALSE(FixPlacement(space, nodes));
  nodes[3].zone = "a";
  ASSERT_TRUE(FixPlacement(space, nodes));
  EXPECT_EQ(NodeTags(space.wanted), "234");
  EXPECT_EQ(NodeTags(space.leaving), "1");
  EXPECT_EQ(coord::GenerationOf(space.wanted.back()), 2u);
  EXPECT_FALSE(FixPlacement(space, nodes));
}

TEST(Placement, RepairDoesNotMoveAReplicaToAQuarantinedNode) {
  Nodes nodes = InZones("aaaa");
  nodes[0].dead = true;
  nodes[0].reachable = false;
  nodes[3].quarantined = true;
  coord::Space space = On("123");
  EXPECT_FALSE(FixPlacement(space, nodes));
  nodes[3].quarantined = false;
  EXPECT_TRUE(FixPlacement(space, nodes));
}

TEST(Placement, ANodeGetsNoCopyWhileItsFormerOneLeaves) {
  Nodes nodes = InZones("aaa");
  coord::Space space = On("123");
  nodes[1].reachable = false;
  space.replica_count = 2;
  ASSERT_TRUE(FixPlacement(space, nodes));
  EXPECT_EQ(NodeTags(space.leaving), "2");
  nodes[1].reachable = true;
  space.replica_count = 3;
  EXPECT_FALSE(FixPlacement(space, nodes));
  space.leaving.clear();
  ASSERT_TRUE(FixPlacement(space, nodes));
  EXPECT_EQ(space.wanted.back(), coord::MakeReplicaId(ReplicaId(2), 3));
}

TEST(Balance, FillsNewNodesAndComesToRest) {
  const Nodes nodes = InZones("aaaaa");
  std::map<GroupId, coord::Space> spaces;
  Reports reports;
  for (GroupId group(2); group.value < 102; group = group.Next()) {
    spaces[group] = On("123", group.value);
    reports[group] = {{.group = group, .replica = spaces[group].wanted[0], .leads = true}};
  }
  for (int round = 0; round < 2; ++round) {
    for (const PlannedMove& move : PlanBalance(spaces, nodes, reports)) {
      coord::Space& space = spaces[move.group];
      ReplicaId& leader = reports[move.group][0].replica;
      if (!move.leader) MoveReplica(space, coord::ReplicaOnNode(move.from, space.wanted), move.to);
      leader = coord::ReplicaOnNode(move.leader ? move.to : leader, space.wanted);
      if (!leader) leader = space.wanted[0];
      space.voters = space.wanted;
      space.leaving.clear();
    }
  }
  EXPECT_TRUE(PlanBalance(spaces, nodes, reports).empty());
  for (const NodeFacts& node : nodes) {
    int replicas = 0, leaders = 0;
    for (const auto& [group, space] : spaces) {
      replicas += coord::ReplicaOnNode(node.id, space.wanted) ? 1 : 0;
      leaders += coord::ReplicaOnNode(node.id, {reports[group][0].replica}) ? 1 : 0;
    }
    EXPECT_NEAR(replicas, 60, 1);
    EXPECT_NEAR(leaders, 20, 2);
  }
}

TEST(Balance, PartsTwoBusySpaces) {
  std::map<GroupId, coord::Space> spaces;
  Reports reports;
  for (GroupId group(2); group.value < 6; group = group.Next()) {
    const bool busy = group.value < 4;
    spaces[group] = On(busy ? "1" : "2", group.value);
    reports[group] = {{.group = group, .replica = spaces[group].wanted[0], .leads = true, .load = busy ? 5'000u : 0}};
  }
  const std::vector<PlannedMove> moves = PlanBalance(spaces, InZones("aa"), reports);
  ASSERT_EQ(moves.size(), 2u);
  EXPECT_EQ(moves[0].from, ReplicaId(1));
  EXPECT_EQ(moves[1].from, ReplicaId(2));
}

TEST(FleetBytes, NeverChange) {
  const std::string replica = "\x81\x80\x80\x80\x80\x20", one = "\1" + replica;
  coord::Space space = On("1");
  space.version = 3;
  space.name = "s";
  space.created_ms = 2;
  space.nodes = {"n"};
  space.quota_bytes = 3;
  space.ports = {{coord::SpacePort::Wire::kZooKeeper, "h", 7}};
  const std::string row = "\1\2\3\1s\2\1\4\1\1\1n\0\6\1\2\1h\7\1"s + one + one + one + '\0';
  EXPECT_EQ(coord::RowOf(space), row);
  for (std::size_t size = 0; size <= row.size(); ++size) {
    EXPECT_EQ(coord::SpaceIn(row.substr(0, size)).has_value(), size == row.size());
  }
  EXPECT_EQ(coord::RowOf(coord::PlacementPolicy{2, 3, 4, {{"n", "z"}}, {ReplicaId(5)}}), "\1\2\3\4\1\1n\1z\1\5");
  EXPECT_EQ(coord::RowOf(coord::DesiredConfig{2, space.wanted, true}), "\1\2" + one + "\1");
  EXPECT_EQ(EncodeReplicaSpec(SpecOf(space, space.wanted[0])).view(), "\1\2\1s\1" + replica + one);
}

}  // namespace
}  // namespace quorate::fleet
