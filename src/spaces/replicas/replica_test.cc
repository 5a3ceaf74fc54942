// Tests what running replicas report, how they are audited, and how they end.
#include "spaces/replicas/replica.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/errors.h"
#include "spaces/cluster_testing.h"
#include "spaces/replicas/replica_testing.h"

namespace quorate::spaces {
namespace {

class ReplicaTest : public ClusterTest {
 protected:
  ReplicaTest()
      : ClusterTest([this](SpaceManagerOptions& options) {
          options.linger_ns = 100 * kMillisecond;
          options.save_final_snapshot = [this](Replica&, Done done) { pending_saves_.push_back(std::move(done)); };
        }) {}

  std::vector<Done> pending_saves_;
};

TEST_F(ReplicaTest, LoadOfAQuiescedReplicaIsMeasuredAgainWhenItIsUsed) {
  RunFor(3 * kSecond);
  ASSERT_TRUE(replica(1, a_)->stats().quiesced);
  ASSERT_EQ(replica(1, a_)->load(), 0u);
  for (int i = 0; i < 80; ++i) backend(1, a_).ReadBarrier({}, [](const Status&) {});
  ASSERT_TRUE(RunUntil([this] { return replica(1, a_)->load() != 0; }, 2 * kSecond));
  EXPECT_EQ(replica(1, a_)->load(), 10u) << "the average over eight seconds";
}

TEST_F(ReplicaTest, ForceDeletedReplicaKeepsItsDataUntilItsFinalSnapshotIsSaved) {
  const GroupId b = CreateSpace("b", {"n2"});
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::Delete, "b", true)), "ok");
  RunFor(kSecond);
  EXPECT_EQ(replica(2, b), nullptr);
  ASSERT_TRUE(node(2).space_rows.contains(b));
  ASSERT_EQ(pending_saves_.size(), 1u);
  pending_saves_.front()({});
  RunFor(kSecond);
  EXPECT_FALSE(node(2).space_rows.contains(b));
  EXPECT_EQ(row(b), nullptr);
}

TEST_F(ReplicaTest, AuditorsFallSilentOnceAllReplicasAgree) {
  ASSERT_EQ(Put(1, coord::kSystemGroup, "k", "v"), "ok");
  const LogIndex written = node(1).system->machine().applied();
  RunFor(4 * kSecond);
  EXPECT_GE(node(2).auditor->system_group_agreed(), written);
  EXPECT_TRUE(node(2).auditor->differing().empty());
  const int frames_before = FramesSent(Channel::kAudit);
  RunFor(2 * kSecond);
  EXPECT_EQ(FramesSent(Channel::kAudit), frames_before);
}

TEST_F(ReplicaTest, ReplicaIsWithdrawnIfAPeerKnowsThatItsSpaceWasDeleted) {
  Disconnect(3, {1, 2, 4, 5});
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::Delete, "a", true)), "ok");
  RunFor(200 * kMillisecond);
  ASSERT_TRUE(replica(3, a_)->is_serving());
  Connect(3, 5);  // n5 is a follower, so the table of n3 stays old.
  RunFor(10 * kMillisecond);
  EXPECT_EQ(replica(3, a_)->withdrawal(), Replica::Withdrawal::kDeleted);
  EXPECT_FALSE(replica(3, a_)->is_serving());
}

TEST_F(ReplicaTest, ReplicaKeepsServingIfAPeerHasNotHeardOfItsSpaceYet) {
  Disconnect(5, {1, 2, 3, 4});
  const GroupId b = CreateSpace("b", {"n2"});
  Connect(5, 2);
  RunFor(10 * kMillisecond);
  ASSERT_EQ(node(5).manager->context().table().Find(b), nullptr);
  EXPECT_TRUE(replica(2, b)->is_serving());
}

TEST_F(ReplicaTest, LeaderlessReplicaStaysAwakeOnlyWhileAPeerMayReachAQuorum) {
  coord::Space space = SpaceOn("b", {});
  space.replica_count = 5;
  const GroupId b = *Call<Result<GroupId>>(admin(), &SpaceAdmin::Create, space);
  RunFor(2 * kSecond);

  // n1 is linked only with n5, which reaches no quorum either.
  Disconnect(1, {2, 3, 4});
  Disconnect(5, {2, 3, 4});
  Disconnect(2, {3, 4});
  Disconnect(3, {4});
  RunFor(5 * kSecond);
  EXPECT_TRUE(replica(1, b)->stats().quiesced);

  // No link of n1 changes, but n5 now needs its vote.
  Connect(5, 2);
  RunFor(10 * kMillisecond);
  EXPECT_FALSE(replica(1, b)->stats().quiesced);
  EXPECT_TRUE(RunUntil([&] { return replica(5, b)->is_leader(); }));
}

TEST_F(ReplicaTest, AllReplicasOfAGroupReportAndOnlyItsLeaderClaimsToLead) {
  for (const auto& [group, replicas] : {std::pair<GroupId, unsigned>(coord::kSystemGroup, 5), {a_, 3}}) {
    const auto reports = Call<Reports>(node(4).manager->status_collector(), &StatusCollector::Collect, group);
    EXPECT_EQ(reports.at(group).size(), replicas);
    for (const ReplicaReport& report : reports.at(group)) {
      EXPECT_EQ(report.is_leader, coord::IsSameNode(report.replica, NodeId(1)));
      EXPECT_TRUE(report.is_serving && !report.alarmed);
    }
  }
}

class BacklogLimitTest : public ClusterTest {
 protected:
  BacklogLimitTest() : ClusterTest([](SpaceManagerOptions& options) { options.backlog_bytes = 100'000; }) {}
};

TEST_F(BacklogLimitTest, BacklogIsFlushedOnlyAboveTheLimitOfTheNode) {
  for (const bool above_limit : {false, true}) {
    ASSERT_EQ(Put(1, a_, "k", std::string(70'000, 'v')), "ok");
    RunFor(110 * kMillisecond);
    EXPECT_EQ(replica(1, a_)->backlog_bytes() < 70'000, above_limit) << replica(1, a_)->backlog_bytes();
  }
}

class RunningReplicaTest : public LocalReplicaTest {
 protected:
  RunningReplicaTest()
      : LocalReplicaTest([](SpaceManagerOptions& options) {
          options.host.auto_compaction = {host::CompactionPolicy::Mode::kRevision, 3};
        }) {
    RunMs(400);
  }
  bool Quiesced(std::uint64_t n) { return replica(n, a_)->stats().quiesced; }
  void Silence(std::uint64_t peer, std::uint64_t n) {
    world_.stalled.insert({peer, n});
    ASSERT_TRUE(Soon([&] { return !context(n).IsReachable(NodeId(peer)); }));
  }
};

TEST_F(RunningReplicaTest, ClientsSeeTheGroupAsTheClusterAndNodesAsMembers) {
  const coord::ClusterView view = replica(2, a_)->view();
  EXPECT_EQ(view.cluster, ClusterId(a_.value));
  EXPECT_EQ(view.self, ReplicaId(2));
  EXPECT_EQ(view.leader, ReplicaId(1));
  EXPECT_EQ(replica(1, a_)->view().leader, ReplicaId(1));
  EXPECT_EQ(context(2).NodeOf(IdOn(9)), NodeId());
}

TEST_F(RunningReplicaTest, LeadershipTransferReportsWhyItFailed) {
  const auto transfer = [this](std::uint64_t from, std::uint64_t to) {
    return TextOf(Call(*replica(from, a_), &Replica::MoveLeader, NodeId(to), world_.now_ns + 50 * kMillisecond));
  };
  EXPECT_EQ(transfer(2, 3), TextOf(coord::errors::NotLeader()));
  EXPECT_EQ(transfer(1, 4), TextOf(coord::errors::BadTransferee()));
  EXPECT_EQ(transfer(1, 2), "ok");
  EXPECT_FALSE(replica(1, a_)->IsSteady()) << "it has not caught up with the new leader";
  world_.stalled = {{2, 3}};
  EXPECT_EQ(transfer(2, 3), TextOf(coord::errors::TransferTimedOut()));
}

TEST_F(RunningReplicaTest, QuiescedFollowerWakesOnlyIfItsLeaderFallsSilent) {
  Silence(3, 2);
  EXPECT_TRUE(Quiesced(2));
  Silence(1, 3);
  EXPECT_FALSE(Quiesced(3));
}

TEST_F(RunningReplicaTest, QuiescedLeaderStepsDownIfHalfOfTheVotersFallSilent) {
  Place({IdOn(1), IdOn(2), IdOn(3), IdOn(4, 2)}, {});
  ASSERT_TRUE(Soon([this] { return Quiesced(1); }));
  Silence(2, 1);
  EXPECT_TRUE(Quiesced(1));
  Silence(3, 1);
  EXPECT_TRUE(Soon([this] { return !replica(1, a_)->is_leader(); }));
}

TEST_F(RunningReplicaTest, ClockIsLoggedOnlyIfALeaseExistsAndTheLastEntryIsASecondOld) {
  const auto entries_logged = [this] {
    const LogIndex before = machine(1, a_).applied();
    EXPECT_EQ(TextOf(Call(*replica(1, a_), &Replica::WithFreshClock)), "ok");
    return machine(1, a_).applied().value - before.value;
  };
  RunMs(1'000);
  EXPECT_EQ(entries_logged(), 0u);
  ASSERT_TRUE(Propose(1, a_, coord::LeaseGrantRequest{7, 600}).ok());
  RunMs(999);
  EXPECT_EQ(entries_logged(), 0u);
  RunMs(1);
  EXPECT_EQ(entries_logged(), 1u);
}

TEST_F(RunningReplicaTest, FinalSnapshotIsSavedOnlyOnce) {
  const Reply<Status> first;
  replica(1, a_)->SaveFinalSnapshot(first);
  EXPECT_FALSE(replica(1, a_)->IsSteady());
  EXPECT_EQ(TextOf(Call(*replica(1, a_), &Replica::SaveFinalSnapshot)), "it is being saved");
  saves_.at(0)({});
  EXPECT_EQ(TextOf(Wait(first)), "ok");
  EXPECT_EQ(TextOf(Call(*replica(1, a_), &Replica::SaveFinalSnapshot)), "ok");
  EXPECT_EQ(saves_.size(), 1u);
}

TEST_F(RunningReplicaTest, QuotaOfTheRowTakesEffectWithoutWakingTheGroup) {
  coord::Space space = *row(a_);
  space.quota_bytes = 1'000;
  ASSERT_EQ(TextOf(PutRow(space)), "ok");
  EXPECT_TRUE(Quiesced(1));
  EXPECT_EQ(replica(1, a_)->quota_bytes(), 1'000);
  EXPECT_NE(Put(1, a_, "k", std::string(2'000, 'v')), "ok");
  EXPECT_TRUE(Soon([this] { return replica(1, a_)->stats().alarmed; }));
  Place(space.desired, {}, {IdOn(4, 2)});
  ASSERT_TRUE(Soon([this] { return replica(4, a_) != nullptr; }));
  EXPECT_EQ(replica(4, a_)->quota_bytes(), 1'000) << "a new replica has the quota from its start";
}

TEST_F(RunningReplicaTest, CompactionSettingOfTheRowOverridesThatOfTheNode) {
  using enum coord::SpaceOverrides::Compaction;
  const GroupId b = CreateSpace("b", {"n1"});
  // Writes four revisions, and one more after five minutes.
  const auto revisions_kept = [&](const coord::SpaceOverrides& overrides) {
    coord::Space space = *row(b);
    space.overrides = overrides;
    replica(1, b)->OnRowChanged(space);
    for (int i = 0; i < 4; ++i) EXPECT_EQ(Put(1, b, "k", "v"), "ok");
    RunMs(110);
    world_.now_ns += 5 * kMinute;
    EXPECT_EQ(Put(1, b, "k", "v"), "ok");
    RunMs(110);
    return machine(1, b).revision() - machine(1, b).compact_revision();
  };
  EXPECT_EQ(revisions_kept({kAsNode}), 3);
  EXPECT_EQ(revisions_kept({kOff}), 8);
  EXPECT_EQ(revisions_kept({kRevision, 2}), 2);
  EXPECT_EQ(revisions_kept({kPeriodic, kMinute}), 1);
}

TEST_F(RunningReplicaTest, LoadDecaysAndMeasuringEndsWhenItReachesZero) {
  Replica& leader = *replica(1, a_);
  for (int i = 0; i < 20; ++i) leader.MeasureLoad();
  EXPECT_FALSE(leader.MeasureLoad() || leader.active());
  replicas(1).AddObserver(&events_);
  for (int i = 0; i < 126; ++i) leader.host().backend().ReadBarrier({}, [](const Status&) {});
  for (int i = 0; i < 2; ++i) ASSERT_EQ(Put(1, a_, "k", "v"), "ok");
  EXPECT_EQ(events_.activations, 1);
  for (const std::uint64_t expected : {16, 14, 12}) {
    EXPECT_TRUE(leader.MeasureLoad());
    EXPECT_EQ(leader.stats().load, expected);
  }
  replicas(1).Withdraw(a_, Replica::Withdrawal::kDeleted);
  for (int i = 0; i < 8; ++i) ASSERT_EQ(Put(2, a_, "k", "v"), "ok");
  leader.MeasureLoad();
  EXPECT_EQ(leader.load(), 10u) << "a replica that does not serve gains no load";
}

TEST_F(RunningReplicaTest, NewReplicaNeitherServesNorCountsLoadWhileItCatchesUp) {
  for (int i = 0; i < 10; ++i) ASSERT_EQ(Put(1, a_, "k", "v"), "ok");
  Place({IdOn(1), IdOn(3), IdOn(4, 2)}, {IdOn(2)});
  EXPECT_EQ(NodesOf(MakeReplicaSpec(*row(a_), IdOn(5, 3)).voters), "1234");
  ASSERT_TRUE(Soon([this] { return replica(4, a_) != nullptr; }));
  EXPECT_EQ(NodesOf(replica(4, a_)->spec().voters), "123");
  EXPECT_FALSE(replica(4, a_)->is_serving());
  EXPECT_TRUE(replica(1, a_)->links().IsLinked(IdOn(4, 2)));
  ASSERT_TRUE(Soon([this] { return replica(4, a_)->IsSteady(); }));
  replica(4, a_)->MeasureLoad();
  EXPECT_EQ(replica(4, a_)->load(), 0u);
}

TEST_F(RunningReplicaTest, StrandIsSharedWhileInUseAndForgottenAfterwards) {
  for (std::uint64_t group = 2; group < 100; ++group) context(1).StrandOf(GroupId(group));
  EXPECT_LE(context(1).strands.size(), 3u);
  EXPECT_EQ(context(1).StrandOf(a_).get(), &replica(1, a_)->strand());
}

}  // namespace
}  // namespace quorate::spaces
