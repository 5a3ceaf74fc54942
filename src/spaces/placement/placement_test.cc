// Tests replica placement, repair and balancing, and pins the encoding of the space table's rows.
#include "spaces/placement/placement.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "coord/space/rows.h"
#include "spaces/placement/balance.h"
#include "spaces/replicas/replica_spec.h"

namespace quorate::spaces {
namespace {

using namespace std::string_literals;

// Returns one node for each letter in `zones`. The letter is the node's zone.
Nodes NodesInZones(std::string_view zones) {
  Nodes nodes;
  for (const char zone : zones) nodes.push_back({NodeId(nodes.size() + 1), std::to_string(nodes.size() + 1), {zone}});
  return nodes;
}

coord::Space SpaceOnNodes(std::string_view nodes, std::uint64_t group = 2) {
  coord::Space space;
  space.group = GroupId(group);
  space.replica_count = nodes.size();
  space.generation = 1;
  for (const char node : nodes) space.desired.push_back(coord::MakeReplicaId(NodeId(node - '0'), 1));
  space.initial_voters = space.voters = space.desired;
  return space;
}

std::string NodeTags(const std::vector<ReplicaId>& replicas) {
  std::string tags;
  for (const ReplicaId replica : replicas) tags += std::to_string(coord::NodeTag(replica).value);
  return tags;
}

TEST(Placement, PrefersDistinctZonesAndFailsOnlyIfTheyAreRequired) {
  Nodes nodes = NodesInZones("aaab");
  nodes[0].replica_count = 5;
  nodes[3].replica_count = 9;
  coord::Space space = SpaceOnNodes("123");
  ASSERT_TRUE(PlaceInitialReplicas(space, nodes).ok());
  EXPECT_EQ(NodeTags(space.desired), "234");
  space.distinct_zones = true;
  EXPECT_FALSE(CheckCapacity(space, nodes).ok());
}

TEST(Placement, ReplicaOnDeadNodeIsRemovedOnlyWithAReplacement) {
  Nodes nodes = NodesInZones("abcb");
  nodes[0].dead = true;
  nodes[0].reachable = false;
  coord::Space space = SpaceOnNodes("123");
  space.distinct_zones = true;
  EXPECT_FALSE(FixPlacement(space, nodes));
  nodes[3].zone = "a";
  ASSERT_TRUE(FixPlacement(space, nodes));
  EXPECT_EQ(NodeTags(space.desired), "234");
  EXPECT_EQ(NodeTags(space.leaving), "1");
  EXPECT_EQ(coord::GenerationOf(space.desired.back()), 2u);
  EXPECT_FALSE(FixPlacement(space, nodes));
}

TEST(Placement, RepairDoesNotMoveAReplicaToAQuarantinedNode) {
  Nodes nodes = NodesInZones("aaaa");
  nodes[0].dead = true;
  nodes[0].reachable = false;
  nodes[3].quarantined = true;
  coord::Space space = SpaceOnNodes("123");
  EXPECT_FALSE(FixPlacement(space, nodes));
  nodes[3].quarantined = false;
  EXPECT_TRUE(FixPlacement(space, nodes));
}

TEST(Placement, NodeGetsNoReplicaWhileItsOldReplicaIsLeaving) {
  Nodes nodes = NodesInZones("aaa");
  coord::Space space = SpaceOnNodes("123");
  nodes[1].reachable = false;
  space.replica_count = 2;
  ASSERT_TRUE(FixPlacement(space, nodes));
  EXPECT_EQ(NodeTags(space.leaving), "2");
  nodes[1].reachable = true;
  space.replica_count = 3;
  EXPECT_FALSE(FixPlacement(space, nodes));
  space.leaving.clear();
  ASSERT_TRUE(FixPlacement(space, nodes));
  EXPECT_EQ(space.desired.back(), coord::MakeReplicaId(NodeId(2), 3));
}

TEST(Balance, FillsNewNodesAndConverges) {
  const Nodes nodes = NodesInZones("aaaaa");
  std::map<GroupId, coord::Space> spaces;
  Reports reports;
  for (GroupId group(2); group.value < 102; group = group.Next()) {
    spaces[group] = SpaceOnNodes("123", group.value);
    reports[group] = {{.group = group, .replica = spaces[group].desired[0], .is_leader = true}};
  }
  for (int round = 0; round < 2; ++round) {
    for (const PlannedMove& move : PlanBalance(spaces, nodes, reports)) {
      coord::Space& space = spaces[move.group];
      ReplicaId& leader = reports[move.group][0].replica;
      if (!move.leader_only) MoveReplica(space, coord::ReplicaOnNode(move.from, space.desired), move.to);
      leader = coord::ReplicaOnNode(move.leader_only ? coord::NodeTag(move.to) : leader, space.desired);
      if (!leader) leader = space.desired[0];
      space.voters = space.desired;
      space.leaving.clear();
    }
  }
  EXPECT_TRUE(PlanBalance(spaces, nodes, reports).empty());
  for (const NodeInfo& node : nodes) {
    int replicas = 0, leaders = 0;
    for (const auto& [group, space] : spaces) {
      replicas += coord::ReplicaOnNode(node.id, space.desired) ? 1 : 0;
      leaders += coord::ReplicaOnNode(node.id, {reports[group][0].replica}) ? 1 : 0;
    }
    EXPECT_NEAR(replicas, 60, 1);
    EXPECT_NEAR(leaders, 20, 2);
  }
}

TEST(Balance, SeparatesTwoBusySpacesOnOneNode) {
  std::map<GroupId, coord::Space> spaces;
  Reports reports;
  for (GroupId group(2); group.value < 6; group = group.Next()) {
    const bool busy = group.value < 4;
    spaces[group] = SpaceOnNodes(busy ? "1" : "2", group.value);
    reports[group] = {
        {.group = group, .replica = spaces[group].desired[0], .is_leader = true, .load = busy ? 5'000u : 0}};
  }
  const std::vector<PlannedMove> moves = PlanBalance(spaces, NodesInZones("aa"), reports);
  ASSERT_EQ(moves.size(), 2u);
  EXPECT_EQ(moves[0].from, NodeId(1));
  EXPECT_EQ(moves[1].from, NodeId(2));
}

TEST(Balance, MovesToTheLightestNodeAndSkipsSpacesWithoutAReport) {
  std::map<GroupId, coord::Space> spaces;
  Reports reports;
  for (const char* node : {"1", "1", "1", "3"}) {
    const GroupId group(spaces.size() + 2);
    spaces[group] = SpaceOnNodes(node, group.value);
    reports[group] = {{.group = group, .replica = spaces[group].desired[0], .is_leader = true}};
  }
  spaces[GroupId(9)] = SpaceOnNodes("2", 9);
  const std::vector<PlannedMove> moves = PlanBalance(spaces, NodesInZones("aaa"), reports);
  ASSERT_EQ(moves.size(), 1u);
  EXPECT_EQ(moves[0].from, NodeId(1));
  EXPECT_EQ(moves[0].to, NodeId(2));
}

TEST(Placement, ReadReplicaOfARemovedNodeIsDropped) {
  Nodes nodes = NodesInZones("aaa");
  coord::Space space = SpaceOnNodes("123");
  space.readers = {coord::MakeReplicaId(NodeId(4), 1)};
  ASSERT_TRUE(FixPlacement(space, nodes));
  EXPECT_EQ(NodeTags(space.placed()), "123");
}

TEST(Placement, NodesThatNeverVoteGetOnlyReadReplicas) {
  Nodes nodes = NodesInZones("aaabb");
  nodes[3].role = coord::NodeRole::kReadReplica;
  nodes[4].role = coord::NodeRole::kStandby;
  coord::Space space = SpaceOnNodes("123");
  ASSERT_TRUE(FixPlacement(space, nodes));
  EXPECT_EQ(NodeTags(space.desired) + " " + NodeTags(space.readers), "123 45");
  nodes[0].dead = nodes[3].dead = true;
  nodes[0].reachable = nodes[3].reachable = false;
  EXPECT_FALSE(FixPlacement(space, nodes));
  space.nodes = {"1", "2", "3"};
  ASSERT_TRUE(FixPlacement(space, nodes));
  EXPECT_EQ(NodeTags(space.readers), "5") << "a standby has every space";
}

TEST(Placement, WithATieBreakerNoSiteKeepsAMajority) {
  Nodes nodes = NodesInZones("aabbt");
  coord::Space space = SpaceOnNodes("125");
  EXPECT_FALSE(FixPlacement(space, nodes));
  nodes[4].role = coord::NodeRole::kTieBreaker;
  ASSERT_TRUE(FixPlacement(space, nodes));
  std::string zones;
  for (const ReplicaId replica : space.desired) zones += FindNode(nodes, replica)->zone;
  std::ranges::sort(zones);
  EXPECT_EQ(zones, "abt");
}

TEST(Placement, ReachableNodeIsPreferredToAnEmptierUnreachableOne) {
  Nodes nodes = NodesInZones("abcc");
  nodes[2].reachable = false;
  nodes[3].replica_count = 9;
  coord::Space space = SpaceOnNodes("123");
  ASSERT_TRUE(PlaceInitialReplicas(space, nodes).ok());
  EXPECT_EQ(NodeTags(space.desired), "124");
}

// The leaving replica may be corrupt, whereas the dead voter may return.
TEST(Placement, LeavingReplicaDoesNotReplaceADeadVoter) {
  Nodes nodes = NodesInZones("abc");
  coord::Space space = SpaceOnNodes("123");
  space.voters = space.desired;
  space.leaving = {space.desired.front()};
  space.desired.erase(space.desired.begin());
  nodes[2].dead = true;
  nodes[2].reachable = false;
  EXPECT_FALSE(FixPlacement(space, nodes));
}

TEST(Placement, CrowdedSiteKeepsItsReplicasIfNoNodeIsFree) {
  Nodes nodes = NodesInZones("aat");
  nodes[2].role = coord::NodeRole::kTieBreaker;
  coord::Space space = SpaceOnNodes("123");
  EXPECT_FALSE(FixPlacement(space, nodes));
}

TEST(Placement, TieBreakerRanksLastAsLeaderEvenInAPreferredZone) {
  Nodes nodes = NodesInZones("abcb");
  nodes[3].role = coord::NodeRole::kTieBreaker;
  std::string ranks;
  for (const NodeInfo& node : nodes) ranks += std::to_string(LeaderRank(node, {"b", "a"}));
  EXPECT_EQ(ranks, "1023");
}

TEST(SpaceEncoding, RowsWithSitesMatchPinnedBytes) {
  const std::string replicas = "\1\x81\x80\x80\x80\x80\x20";
  const auto expect_row = [](const auto& value, const std::string& row, auto decode) {
    EXPECT_EQ(coord::EncodeRow(value), row);
    EXPECT_EQ(coord::FeatureLevelOfRow(row), coord::kSitesLevel);
    for (std::size_t size = 0; size < row.size(); ++size) EXPECT_FALSE(decode(row.substr(0, size))) << size;
    EXPECT_EQ(coord::EncodeRow(decode(row).value()), row);
  };
  coord::Space space = SpaceOnNodes("1");
  const std::string first_version = coord::EncodeRow(space).substr(1);
  space.leader_zones = {"z"};
  space.readers = space.desired;
  expect_row(space, "\3" + first_version + "\0\0\0\0\1\1z"s + replicas, coord::DecodeSpaceRow);
  expect_row(coord::PlacementPolicy{2, 3, 4, {}, {}, {{"n", coord::NodeRole::kStandby}}, {"z"}},
             "\3\2\3\4\0\0\1\1n\3\1\1z"s, coord::DecodePolicyRow);
  expect_row(coord::DesiredConfig{2, space.desired, false, space.desired}, "\3\2" + replicas + '\0' + replicas,
             coord::DecodeDesiredConfigRow);
  EXPECT_FALSE(coord::DecodePolicyRow("\3\2\3\4\0\0\1\1n\4\0"s)) << "an unknown role";
  EXPECT_FALSE(coord::DecodeSpaceRow("\3" + first_version + "\0\0\0\0\0\0"s)) << "a second encoding of version 1";
}

TEST(SpaceEncoding, RowsAndReplicaSpecMatchPinnedBytes) {
  const std::string replica = "\x81\x80\x80\x80\x80\x20", replica_list = "\1" + replica;
  coord::Space space = SpaceOnNodes("1");
  space.version = 3;
  space.name = "s";
  space.created_ms = 2;
  space.nodes = {"n"};
  space.quota_bytes = 3;
  space.ports = {{coord::SpacePort::Wire::kZooKeeper, "h", 7}};
  const std::string row = "\1\2\3\1s\2\1\4\1\1\1n\0\6\1\2\1h\7\1"s + replica_list + replica_list + replica_list + '\0';
  EXPECT_EQ(coord::EncodeRow(space), row);
  for (std::size_t size = 0; size <= row.size(); ++size) {
    EXPECT_EQ(coord::DecodeSpaceRow(row.substr(0, size)).has_value(), size == row.size());
  }
  space.overrides = {coord::SpaceOverrides::Compaction::kRevision, 5, "ca", 3};
  EXPECT_EQ(coord::EncodeRow(space), "\2" + row.substr(1) + "\3\5\2ca\6");
  EXPECT_EQ(coord::DecodeSpaceRow(coord::EncodeRow(space))->overrides, space.overrides);
  for (const std::string& invalid : {"\0\0\0\0"s, "\3\0\0\0"s, "\1\5\0\0"s, "\4\5\0\0"s})
    EXPECT_FALSE(coord::DecodeSpaceRow("\2" + row.substr(1) + invalid));
  EXPECT_EQ(coord::EncodeRow(coord::PlacementPolicy{2, 3, 4, {{"n", "z"}}, {NodeId(5)}}), "\1\2\3\4\1\1n\1z\1\5");
  EXPECT_EQ(coord::EncodeRow(coord::DesiredConfig{2, space.desired, true}), "\1\2" + replica_list + "\1");
  EXPECT_EQ(EncodeReplicaSpec(MakeReplicaSpec(space, space.desired[0])).view(), "\1\2\1s\1" + replica + replica_list);
}

TEST(Placement, ShrinkingSpaceLeavesAnUnreachableNodeOrElseTheFullestOne) {
  Nodes nodes = NodesInZones("aaa");
  const auto nodes_after_shrinking = [&nodes] {
    coord::Space space = SpaceOnNodes("123");
    space.replica_count = 2;
    EXPECT_TRUE(FixPlacement(space, nodes));
    return NodeTags(space.desired);
  };
  nodes[1].replica_count = 5;
  EXPECT_EQ(nodes_after_shrinking(), "13");
  nodes[2].reachable = false;
  EXPECT_EQ(nodes_after_shrinking(), "12");
}

}  // namespace
}  // namespace quorate::spaces
