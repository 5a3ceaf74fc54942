// Tests replica placement, repair and balancing, and pins the encoding of the space table's rows.
#include "spaces/placement/placement.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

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

TEST(Placement, NoSiteKeepsAMajorityEvenWithoutATieBreaker) {
  Nodes nodes = NodesInZones("aabbt");
  coord::Space space = SpaceOnNodes("125");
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

// Returns the nodes of the desired, the leaving and the read replicas after FixPlacement.
std::string NodesAfterFix(coord::Space space, Nodes nodes) {
  FixPlacement(space, nodes);
  return NodeTags(space.desired) + "/" + NodeTags(space.leaving) + "/" + NodeTags(space.readers);
}

const std::map<std::string, void (*)(NodeInfo&)> kNodeProblems = {
    {"is being emptied", [](NodeInfo& node) { node.draining = true; }},
    {"is quarantined", [](NodeInfo& node) { node.quarantined = true; }},
    {"cannot be reached", [](NodeInfo& node) { node.reachable = false; }}};

TEST(Placement, NodeWithAProblemGetsNoVoterNoReadReplicaAndNoLeavingReplicaBack) {
  for (const auto& [problem, cause] : kNodeProblems) {
    Nodes nodes = NodesInZones("abc");
    coord::Space growing = SpaceOnNodes("12"), moving = SpaceOnNodes("123");
    growing.replica_count = 3;
    MoveReplica(moving, moving.desired[2], NodeId(9));
    EXPECT_EQ(NodesAfterFix(growing, nodes) + NodesAfterFix(moving, nodes), "123//123/9/");
    cause(nodes[2]);
    EXPECT_EQ(NodesAfterFix(growing, nodes) + NodesAfterFix(moving, nodes), "12//129/3/") << problem;
    EXPECT_EQ(CheckEligible(growing, nodes[2], {}, nodes).message(), "quorate: node 3 " + problem);
    nodes[2].role = coord::NodeRole::kStandby;
    EXPECT_EQ(NodesAfterFix(growing, nodes), "12//") << problem;
  }
}

TEST(Placement, GrowingSpaceGetsAllItsReplicasAtOnce) {
  coord::Space space = SpaceOnNodes("1");
  space.replica_count = 3;
  EXPECT_EQ(NodesAfterFix(space, NodesInZones("abca")), "123//");
}

TEST(Placement, MoveIsNotUndoneIfItsTargetIsAliveOrItsSourceIsRemoved) {
  Nodes nodes = NodesInZones("ab");
  nodes[1].draining = true;
  coord::Space alive = SpaceOnNodes("1"), removed = SpaceOnNodes("8");
  MoveReplica(alive, alive.desired[0], NodeId(2));
  MoveReplica(removed, removed.desired[0], NodeId(9));
  EXPECT_EQ(NodesAfterFix(alive, nodes), "2/1/");
  EXPECT_EQ(NodesAfterFix(removed, {}), "9/8/");
}

TEST(Placement, InitialPlacementForgetsOldReplicasAndTakesTheWorstNodesLast) {
  Nodes nodes = NodesInZones("aaaaa");
  nodes[0].name.clear();
  nodes[1].quarantined = true;
  nodes[2].role = coord::NodeRole::kTieBreaker;
  nodes[3].replica_count = 2;
  nodes[4].replica_count = 1;
  for (const char* expected : {"5", "45", "345", "2345"}) {
    coord::Space space = SpaceOnNodes(expected);
    space.generation = 7;
    space.leaving = space.readers = space.desired;
    ASSERT_TRUE(PlaceInitialReplicas(space, nodes).ok());
    EXPECT_EQ(space.placed(), SpaceOnNodes(expected).desired);
  }
  nodes[1].reachable = nodes[2].reachable = false;
  coord::Space space = SpaceOnNodes("2345");
  EXPECT_TRUE(CheckCapacity(space, nodes).ok());
  EXPECT_FALSE(PlaceInitialReplicas(space, nodes).ok()) << "half of the replicas are no majority";
}

TEST(Placement, SpacesThatArePlacedAtOnceSpreadOverEqualNodes) {
  std::string chosen;
  for (std::uint64_t group = 2; group < 202; ++group) {
    coord::Space space = SpaceOnNodes("1", group);
    ASSERT_TRUE(PlaceInitialReplicas(space, NodesInZones("aaaa")).ok());
    chosen += NodeTags(space.desired);
  }
  for (const char node : {'1', '2', '3', '4'}) EXPECT_GT(std::ranges::count(chosen, node), 30);
}

TEST(Placement, RepairUpdatesTheReplicaCountsAndGivesReadReplicasTheNewGeneration) {
  Nodes nodes = NodesInZones("aaaa");
  nodes[0].replica_count = nodes[1].replica_count = 5;
  nodes[0].draining = true;
  nodes[3].role = coord::NodeRole::kReadReplica;
  coord::Space space = SpaceOnNodes("12");
  ASSERT_TRUE(FixPlacement(space, nodes));
  std::string counts;
  for (const NodeInfo& node : nodes) counts += std::to_string(node.replica_count);
  EXPECT_EQ(counts, "4510");
  EXPECT_EQ(space.readers, std::vector{coord::MakeReplicaId(NodeId(4), 2)});
}

TEST(Placement, ShrinkingSpaceDropsARemovedNodeOrElseAReplicaThatDoesNotVoteYet) {
  coord::Space space = SpaceOnNodes("123");
  space.replica_count = 2;
  space.voters = SpaceOnNodes("13").voters;
  EXPECT_EQ(NodesAfterFix(space, NodesInZones("aa")), "12/3/");
  EXPECT_EQ(NodesAfterFix(space, NodesInZones("aaa")), "13/2/");
}

TEST(Placement, CrowdedReplicaMovesOnlyToAnEmptierZoneOrATieBreakerAndNotDuringAMove) {
  Nodes nodes = NodesInZones("taab");
  nodes[0].role = coord::NodeRole::kTieBreaker;
  coord::Space moving = SpaceOnNodes("123");
  EXPECT_EQ(NodesAfterFix(moving, nodes), "134/2/");
  moving.voters.pop_back();
  EXPECT_EQ(NodesAfterFix(moving, nodes), "123//");
  EXPECT_EQ(NodesAfterFix(SpaceOnNodes("124"), nodes), "124//");
  nodes[0].zone = nodes[3].zone = "";
  EXPECT_EQ(NodesAfterFix(SpaceOnNodes("123"), nodes), "123//");
  EXPECT_EQ(NodesAfterFix(SpaceOnNodes("234"), nodes), "341/2/");
  nodes[3].reachable = false;
  nodes[3].zone = "b";
  EXPECT_EQ(NodesAfterFix(SpaceOnNodes("129"), nodes), "123/9/");
  nodes[2].reachable = false;
  EXPECT_EQ(NodesAfterFix(SpaceOnNodes("129"), nodes), "129//");
}

// The input of PlanBalance. The spaces are called A, B and so on, and the first node of each is its leader.
struct BalanceInput {
  BalanceInput(std::string_view zones, std::initializer_list<const char*> placements) : nodes(NodesInZones(zones)) {
    for (const char* placement : placements) {
      const GroupId group('A' + spaces.size());
      coord::Space& space = spaces[group] = SpaceOnNodes(placement, group.value);
      reports[group] = {{.group = group, .replica = space.desired[0], .is_leader = true}};
      std::ranges::sort(space.desired);
      space.voters = space.desired;
    }
  }
  coord::Space& space(char name) { return spaces.at(GroupId(name)); }
  ReplicaReport& report(char name) { return reports.at(GroupId(name))[0]; }
  // "A1>2" moves a replica of A from node 1 to node 2, and "A1~2" moves only the leadership.
  std::string Plan(const std::function<void(BalanceInput&)>& edit = nullptr) const {
    BalanceInput input = *this;
    if (edit) edit(input);
    std::string text;
    for (const PlannedMove& move : PlanBalance(input.spaces, input.nodes, input.reports)) {
      text.append(text.empty() ? "" : " ").append(1, static_cast<char>(move.group.value));
      text.append(std::to_string(move.from.value)).append(move.leader_only ? "~" : ">");
      text.append(std::to_string(move.to.value));
    }
    return text;
  }

  Nodes nodes;
  std::map<GroupId, coord::Space> spaces;
  Reports reports;
};

// A weighs 0.5. B weighs 0.5 plus its shares of at least 1,000 requests per second and at least 256 MiB.
TEST(Balance, HeaviestSpaceMovesIfTheNodesDifferByMoreThanFiveQuartersOfItsWeight) {
  const auto plan = [](std::uint64_t load, std::uint64_t bytes) {
    BalanceInput input("aa", {"1", "1"});
    input.report('B').load = load;
    input.report('B').size_bytes = bytes;
    return input.Plan();
  };
  EXPECT_EQ(plan(499, 1 << 30), "B1>2");
  EXPECT_EQ(plan(500, 1 << 30), "A1>2");
  EXPECT_EQ(plan(9'000, (128 << 20) - 1), "B1>2");
  EXPECT_EQ(plan(9'000, 128 << 20), "A1>2");
}

TEST(Balance, ReplicaMovesOnlyFromASettledSpaceToAnEligibleNode) {
  const BalanceInput input("aa", {"1", "1", "1"});
  EXPECT_EQ(input.Plan(), "A1>2");
  EXPECT_EQ(input.Plan([](auto& in) { in.report('A').is_leader = false; }), "B1>2");
  EXPECT_EQ(input.Plan([](auto& in) { in.space('A').phase = coord::Space::Phase::kDeleting; }), "B1>2");
  EXPECT_EQ(input.Plan([](auto& in) { in.space('A').voters.clear(); }), "B1>2");
  EXPECT_EQ(input.Plan([](auto& in) { in.space('A').nodes = {"1"}; }), "B1>2");
  EXPECT_EQ(input.Plan([](auto& in) { in.nodes[1].role = coord::NodeRole::kTieBreaker; }), "");
  EXPECT_EQ(BalanceInput("aa", {"91", "91", "9"}).Plan(), "A1>2");
}

TEST(Balance, ReplicaLeavesTheHeaviestNodeAndNeverJoinsAnotherInItsZone) {
  EXPECT_EQ(BalanceInput("abb", {"12", "21"}).Plan(), "A2>3");
  EXPECT_EQ(BalanceInput("abcc", {"12", "21"}).Plan(), "A1>3 B2>4");
  EXPECT_EQ(BalanceInput("abb", {"12", "21"}).Plan([](auto& in) { in.nodes[1].zone = in.nodes[2].zone = ""; }),
            "A1>3 A2~3");
  EXPECT_EQ(BalanceInput("aaa", {"12", "21", "2"}).Plan(), "A2>3");
  EXPECT_EQ(BalanceInput("aaaa", {"312", "2", "1"}).Plan(), "A1>4");
}

TEST(Balance, BusiestLeaderMovesFirstAndNeverToAWorseNode) {
  BalanceInput input("ab", {"12", "12"});
  input.report('A').size_bytes = 1 << 30;  // The size does not count for a leader.
  EXPECT_EQ(input.Plan([](auto& in) { in.report('B').load = 100; }), "B1~2");
  EXPECT_EQ(input.Plan([](auto& in) { in.space('A').leader_zones = {"b"}; }), "A1~2");
  EXPECT_EQ(input.Plan([](auto& in) { in.space('A').leader_zones = {"a"}; }), "B1~2");
  EXPECT_EQ(input.Plan([](auto& in) { in.nodes[1].reachable = false; }), "");
  EXPECT_EQ(input.Plan([](auto& in) { in.nodes[1].draining = true; }), "");
}

TEST(Balance, OneTransferCanMakeAnotherWorthwhile) {
  BalanceInput input("aaa", {"9", "12", "12", "12", "23", "23"});
  for (auto& [group, space] : input.spaces) space.voters.clear();  // No replica may move.
  EXPECT_EQ(input.Plan(), "B1~2 E2~3");
}

}  // namespace
}  // namespace quorate::spaces
