// Tests when CompareHashes reports a difference, and when it considers the local replica outvoted.
#include "spaces/replicas/hash_comparison.h"

#include <gtest/gtest.h>

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kNeverDiverges = UINT64_MAX;

// The points of a replica that has applied `applied` entries, and whose hash is off by `error` from `diverged` on.
std::vector<replica::HashPoint> PointsOf(std::uint64_t applied, std::uint64_t diverged = kNeverDiverges,
                                         std::uint64_t error = 1) {
  const auto point = [=](std::uint64_t index) {
    return replica::HashPoint{LogIndex(index), index * 1'000 + (index >= diverged ? error : 0)};
  };
  replica::HashHistory history;
  for (std::uint64_t index = 1; index <= applied; ++index) history.Record(point(index));
  return history.Points(point(applied));
}

// The local replica has id 1. The peers get the ids from 2 on, and all up to `voters` vote.
HashComparison CompareWith(std::vector<replica::HashPoint> local_points, std::uint64_t voters,
                           const std::vector<std::vector<replica::HashPoint>>& peer_points, bool same_build = true) {
  LocalHashes local{std::move(local_points), {}};
  for (std::uint64_t id = 1; id <= voters; ++id) local.voters.emplace_back(id);
  std::map<NodeId, PeerHashes> peers;
  for (const auto& points : peer_points) {
    const NodeId id(peers.size() + 2);
    peers[id] = {MemberIdOf(id), same_build, points};
  }
  return CompareHashes(local, peers);
}

TEST(HashComparisonTest, ReplicasAtDifferentIndexesAgreeAtARecentIndex) {
  for (std::uint64_t ahead = 1; ahead < 700; ahead += 13) {
    const HashComparison result = CompareWith(PointsOf(5'000), 2, {PointsOf(5'000 + ahead)});
    EXPECT_GE(result.agreed_index.value, 5'000 - 4 * ahead) << ahead;
    EXPECT_TRUE(result.differing_nodes.empty());
  }
}

TEST(HashComparisonTest, MajorityAtDifferentIndexesOutvotesADivergedReplica) {
  const HashComparison result = CompareWith(PointsOf(900, 100), 3, {PointsOf(890), PointsOf(931)});
  EXPECT_TRUE(result.outvoted);
  EXPECT_EQ(result.differing_nodes, (std::vector{NodeId(2), NodeId(3)}));
}

TEST(HashComparisonTest, ReplicaOfTheMajorityOnlyReportsTheDifference) {
  const HashComparison result = CompareWith(PointsOf(900), 3, {PointsOf(900), PointsOf(900, 100)});
  EXPECT_FALSE(result.outvoted);
  EXPECT_EQ(result.differing_nodes, std::vector{NodeId(3)});
}

TEST(HashComparisonTest, NoReplicaIsOutvotedWithoutVoterMajorityOnSameBuild) {
  const std::vector<replica::HashPoint> diverged = PointsOf(900, 100), correct = PointsOf(900);
  const auto only_reported = [](const HashComparison& result) {
    return !result.outvoted && !result.differing_nodes.empty();
  };
  EXPECT_TRUE(only_reported(CompareWith(diverged, 2, {correct}))) << "two voters";
  EXPECT_TRUE(only_reported(CompareWith(diverged, 5, {correct, correct}))) << "two of five are silent";
  EXPECT_TRUE(only_reported(CompareWith(diverged, 2, {correct, correct}))) << "a learner does not count";
  EXPECT_TRUE(only_reported(CompareWith(diverged, 3, {correct, PointsOf(900, 100, 2)}))) << "three hashes";
  EXPECT_TRUE(only_reported(CompareWith(diverged, 3, {correct, correct}, false))) << "another build";
  EXPECT_TRUE(only_reported(CompareWith(diverged, 0, {correct, correct}))) << "the voters are changing";
}

TEST(HashComparisonTest, AgreementBeforeAThreeWaySplitIsNoVoteAgainstTheLocalReplica) {
  const HashComparison result = CompareWith(PointsOf(900, 900), 3, {PointsOf(900), PointsOf(900, 900, 2)});
  EXPECT_FALSE(result.outvoted);
  EXPECT_EQ(result.differing_index, LogIndex(900));
}

TEST(HashComparisonTest, NewestIndexesAreReportedWhicheverPeerHasThem) {
  const HashComparison result = CompareWith(PointsOf(8), 5, {PointsOf(7), PointsOf(4), PointsOf(8, 1), PointsOf(6, 1)});
  EXPECT_EQ(result.agreed_index, LogIndex(7));
  EXPECT_EQ(result.differing_index, LogIndex(8));
}

}  // namespace
}  // namespace quorate::spaces
