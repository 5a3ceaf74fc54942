// Tests the steps by which a leader changes the members of its space, and deletes it.
#include "spaces/replicas/reconciler.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/cluster/history.h"
#include "coord/space/rows.h"
#include "spaces/replicas/replica_testing.h"

namespace quorate::spaces {
namespace {

class ReconcilerTest : public LocalReplicaTest {
 protected:
  // Returns the voters and the learners of "a" according to n1, for example "123/4".
  std::string Members() {
    const consensus::Membership& members = replica(1, a_)->host().group().membership();
    return members.outgoing.empty() ? NodesOf(members.voters) + "/" + NodesOf(members.learners) : "joint";
  }
  void InterceptPolls() {
    context(1).collect_status = [this](GroupId, std::function<void(Reports)> done) {
      EXPECT_FALSE(poll_) << "one step at a time";
      poll_ = std::move(done);
    };
  }
  bool Polls() {
    return Soon([this] { return poll_ != nullptr; });
  }
  void AnswerPoll(const std::vector<ReplicaReport>& reports) { std::exchange(poll_, nullptr)({{a_, reports}}); }
  ReplicaReport Loaded(ReplicaId id, std::uint64_t applied = 1'000, const char* problem = "") {
    return {.group = a_, .replica = id, .applied = LogIndex(applied), .problem = problem};
  }
  bool MoveEnds() {
    return Soon([this] { return !row(a_)->moving(); });
  }
  bool Quiesces() {
    return Soon([this] { return replica(1, a_)->stats().quiesced; });
  }
  // Acts as an earlier leader whose table was newer than that of n1.
  void LogConfig(const coord::DesiredConfig& config) {
    const Reply<Status> reply;
    ProposeAsServer(replica(1, a_)->host().backend(), coord::SetDesiredConfig{coord::EncodeRow(config)}, reply);
    EXPECT_EQ(TextOf(Wait(reply)), "ok");
  }

  std::function<void(Reports)> poll_;
};

TEST_F(ReconcilerTest, OldReplicaStaysUntilTheNewOneAndAMajorityHaveLoadedTheirState) {
  InterceptPolls();
  const std::uint64_t target = machine(1, a_).applied().value + 1;  // The entry with the desired config.
  const ReplicaId added = IdOn(4, 2);
  Place({IdOn(1), IdOn(2), added}, {IdOn(3)});
  ASSERT_TRUE(Polls());
  RunMs(300);
  const ReplicaReport first = Loaded(IdOn(1)), second = Loaded(IdOn(2));
  const std::vector<std::vector<ReplicaReport>> insufficient = {{first, second, Loaded(added, target - 1)},
                                                                {first, second, Loaded(added, target, "damaged")},
                                                                {Loaded(IdOn(3)), Loaded(added)}};
  for (const std::vector<ReplicaReport>& reports : insufficient) {
    AnswerPoll(reports);
    RunMs(499);
    EXPECT_FALSE(poll_) << "a failed step is retried after half a second";
    ASSERT_TRUE(Polls());
    EXPECT_EQ(Members(), "1234/");
    EXPECT_NE(replica(3, a_), nullptr);
  }
  AnswerPoll({first, Loaded(added, target)});
  ASSERT_TRUE(MoveEnds());
  EXPECT_EQ(Members(), "124/");
  EXPECT_EQ(NodesOf(row(a_)->voters), "124");
}

TEST_F(ReconcilerTest, EachRemovalNeedsItsOwnMajorityOfLoadedReplicas) {
  InterceptPolls();
  Place({IdOn(1), IdOn(2)}, {IdOn(3)});
  ASSERT_TRUE(Polls());
  AnswerPoll({Loaded(IdOn(1))});
  ASSERT_TRUE(Polls()) << "one of two is no majority";
  AnswerPoll({Loaded(IdOn(1)), Loaded(IdOn(2))});
  ASSERT_TRUE(MoveEnds());
  Place({IdOn(1)}, {IdOn(2)});
  ASSERT_TRUE(Polls());
  AnswerPoll({Loaded(IdOn(1))});
  EXPECT_TRUE(MoveEnds());
  EXPECT_EQ(Members(), "1/");
}

TEST_F(ReconcilerTest, NoVoterIsRemovedWhileTheRemainingOnesHaveNoQuorum) {
  InterceptPolls();
  Disconnect(2, {1, 3});
  Place({IdOn(1), IdOn(2)}, {IdOn(3)});
  RunMs(800);
  EXPECT_FALSE(poll_);
  EXPECT_EQ(Members(), "123/");
  EXPECT_FALSE(replica(1, a_)->stats().quiesced);
  Connect(2, 1);
  EXPECT_TRUE(Polls());
}

TEST_F(ReconcilerTest, NewReplicaThatFallsSilentAfterCatchingUpGetsNoVote) {
  AddReaderOnNode4();
  world_.stalled = {{4, 1}};
  RunMs(600);
  Place({IdOn(1), IdOn(2), IdOn(4, 2)}, {IdOn(3)});
  RunMs(600);
  EXPECT_EQ(Members(), "123/4");
  world_.stalled.clear();
  EXPECT_TRUE(MoveEnds());
}

TEST_F(ReconcilerTest, VotersAreReportedAfterAnEntryThatFollowsTheChange) {
  ASSERT_TRUE(Quiesces());
  Place({IdOn(1), IdOn(2), IdOn(3), IdOn(4, 2)}, {});
  ASSERT_TRUE(Soon([this] { return Members() == "1234/"; }));
  RunMs(20);
  const LogIndex changed = machine(1, a_).applied();
  EXPECT_FALSE(replica(1, a_)->IsSteady());
  ASSERT_TRUE(MoveEnds());
  EXPECT_EQ(machine(1, a_).applied(), changed.Next());
  EXPECT_TRUE(Quiesces());
  EXPECT_TRUE(replica(1, a_)->IsSteady());
}

TEST_F(ReconcilerTest, SeveralVotersAreRemovedThroughAJointConfigWhichIsNotAudited) {
  Place({IdOn(1)}, {IdOn(2), IdOn(3)});
  ASSERT_TRUE(Soon([this] { return Members() == "joint"; }));
  EXPECT_TRUE(replica(1, a_)->hashes().voters.empty());
  EXPECT_TRUE(MoveEnds());
}

TEST_F(ReconcilerTest, SpaceWithAuthenticationMovesToo) {
  const std::vector<coord::CommandBody> setup = {coord::AddUser{"root", "", true}, coord::GrantRole{"root", "root"},
                                                 coord::AuthEnable{}};
  for (const coord::CommandBody& body : setup) ASSERT_EQ(TextOf(Propose(1, a_, body)->status), "ok");
  Place({IdOn(1), IdOn(2)}, {IdOn(3)});
  EXPECT_TRUE(MoveEnds());
}

TEST_F(ReconcilerTest, ReadReplicaServesWithoutAVoteUntilItIsRemoved) {
  InterceptPolls();
  AddReaderOnNode4();
  EXPECT_TRUE(Quiesces());
  EXPECT_EQ(Members(), "123/4");
  EXPECT_TRUE(replica(4, a_)->is_reader() && !replica(4, a_)->is_voter() && !replica(1, a_)->is_reader());
  EXPECT_FALSE(replica(4, a_)->view().self_is_learner);
  Place({IdOn(1), IdOn(2), IdOn(3), IdOn(5, 3)}, {}, row(a_)->readers);
  ASSERT_TRUE(MoveEnds());
  EXPECT_EQ(Members(), "1235/4");
  Place(row(a_)->desired, {});
  EXPECT_TRUE(Soon([this] { return Members() == "1235/" && replica(4, a_) == nullptr; }));
}

TEST_F(ReconcilerTest, LeaderWithAStaleRowNeitherFollowsNorChangesIt) {
  LogConfig({5, row(a_)->desired});
  Place({IdOn(1), IdOn(2)}, {IdOn(3)});
  EXPECT_TRUE(Quiesces());
  EXPECT_EQ(Members(), "123/");
  EXPECT_TRUE(row(a_)->moving());
  LogConfig({6, row(a_)->voters, true});
  EXPECT_TRUE(Quiesces());
  EXPECT_TRUE(saves_.empty());
}

TEST_F(ReconcilerTest, LeaderWithoutARowFollowsOnlyTheLoggedConfig) {
  // The machine of a space serves as a table without rows.
  host::PeerTable peers(ReplicaId(1), /*silent_after_ticks=*/3);
  SpaceContext stale{
      {}, NodeId(1), context(1).node, node(1).store, world_, replica(2, a_)->host(), PeerRouter(node(1), peers)};
  const Reconciler reconciler(stale, *replica(1, a_));
  EXPECT_EQ(machine(1, a_).spaces().desired_config().generation, 0u) << "the initial config needs no entry";
  LogConfig({2, {IdOn(1), IdOn(2)}});
  EXPECT_TRUE(reconciler.HasWork());
  LogConfig({3, row(a_)->desired, true});
  EXPECT_FALSE(reconciler.HasWork());
}

TEST_F(ReconcilerTest, GroupHasConvergedOnlyIfItsConfigAndMembersMatchAStableRow) {
  coord::Space space = *row(a_);
  const auto converged = [&] {
    Reconciler reconciler(context(1), *replica(1, a_));
    reconciler.OnRowChanged(space);
    return reconciler.IsConverged();
  };
  EXPECT_TRUE(converged());
  space.phase = coord::Space::Phase::kRestoring;
  EXPECT_FALSE(converged());
  space.phase = coord::Space::Phase::kServing;
  ++space.generation;
  EXPECT_FALSE(converged());
  LogConfig({space.generation, space.desired});
  EXPECT_TRUE(converged());
  LogConfig({++space.generation, {IdOn(1), IdOn(2)}});
  EXPECT_FALSE(converged());
  LogConfig({++space.generation, space.desired, true});
  EXPECT_FALSE(converged());
}

TEST_F(ReconcilerTest, RowIsErasedOnlyAfterTheFinalSnapshotWhichIsRetriedAfterAMinute) {
  Delete("a", false);
  ASSERT_TRUE(Soon([this] { return !saves_.empty(); }));
  saves_[0](Status::ResourceExhausted("full"));
  world_.now_ns += 58 * kSecond;
  RunMs(1'999);
  ASSERT_EQ(saves_.size(), 1u);
  RunMs(1);
  ASSERT_EQ(saves_.size(), 2u);
  ASSERT_NE(row(a_), nullptr);
  saves_[1]({});
  RunMs(20);
  EXPECT_EQ(row(a_), nullptr);
  EXPECT_EQ(saves_.size(), 4u) << "the followers save theirs when they stop";
}

TEST_F(ReconcilerTest, EraseThatMeetsAChangedRowIsRetriedSoon) {
  Delete("a", false);
  ASSERT_TRUE(Soon([this] { return !saves_.empty(); }));
  context(1).Put(*row(a_), [](const Status&) {});
  saves_[0]({});
  RunMs(100);
  EXPECT_NE(row(a_), nullptr);
  EXPECT_TRUE(Soon([this] { return row(a_) == nullptr; }));
}

TEST_F(ReconcilerTest, ForcedDeletionTakesOverAndKeepsTheRowForTheOtherReplicas) {
  Delete("a", false);
  ASSERT_TRUE(Soon([this] { return !saves_.empty(); }));
  Delete("a", true);
  saves_[0]({});
  RunMs(500);
  ASSERT_NE(row(a_), nullptr);
  EXPECT_EQ(NodesOf(row(a_)->desired), "23");
}

TEST_F(ReconcilerTest, SpaceWithAPreparedTransactionIsClosedButNotErased) {
  PrepareTransaction();
  Delete("a", false);
  RunMs(500);
  EXPECT_TRUE(machine(1, a_).spaces().desired_config().closed);
  EXPECT_TRUE(saves_.empty());
}

class UnfinishedUpgradeTest : public LocalReplicaTest {
 protected:
  UnfinishedUpgradeTest()
      : LocalReplicaTest(
            [](SpaceManagerOptions& options) { options.host.feature_level_max = coord::kFeatureLevelFloor; }) {}
  void FinishUpgrade() {
    node(1).peer_feature_level = coord::kFeatureLevelMax;
    ASSERT_TRUE(Soon([this] { return node(1).system->machine().feature_level() == coord::kFeatureLevelMax; }));
  }
};

TEST_F(UnfinishedUpgradeTest, QuiescedSpaceFollowsTheFeatureLevelOfTheCluster) {
  ASSERT_TRUE(Soon([this] { return replica(1, a_)->stats().quiesced; }));
  EXPECT_EQ(machine(1, a_).feature_level(), coord::kFeatureLevelFloor);
  FinishUpgrade();
  EXPECT_FALSE(replica(1, a_)->IsSteady());
  RunMs(300);
  EXPECT_EQ(machine(1, a_).feature_level(), coord::kFeatureLevelMax);
  EXPECT_NE(machine(1, a_).history().id(), 0U);
  EXPECT_TRUE(replica(1, a_)->IsSteady());
}

}  // namespace
}  // namespace quorate::spaces
