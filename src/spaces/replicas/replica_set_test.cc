// Tests how a node starts, replaces and removes its replicas, and how it copes with a full disk.
#include "spaces/replicas/replica_set.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/cluster/feature_level.h"
#include "replica/snapshot_directory.h"
#include "spaces/cluster_testing.h"
#include "spaces/replicas/replica_testing.h"

namespace quorate::spaces {
namespace {

class FullFollowerTest : public ClusterTest, public testing::WithParamInterface<consensus::Protocol> {
 protected:
  static constexpr std::uint64_t kQueueBytesMax = 256 << 10;
  static constexpr std::size_t kValueBytes = 32 << 10;

  FullFollowerTest()
      : ClusterTest([this](SpaceManagerOptions& options) {
          options.log_queue_bytes_max = kQueueBytesMax;
          options.close_link = [this](NodeId peer) { links_to_close_.insert(peer.value); };
        }) {}

  GroupId CreateSpaceLedBy(const std::string& leader, const std::string& name) {
    coord::Space space = SpaceOn(name, {"n1", "n2", "n3"});
    space.protocol = GetParam();
    const GroupId group = *Call<Result<GroupId>>(admin(), &SpaceAdmin::Create, space);
    RunFor(kSecond);
    EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::MoveLeader, name, leader)), "ok");
    RunFor(kSecond);
    return group;
  }

  std::set<std::uint64_t> links_to_close_;
};

TEST_P(FullFollowerTest, LogQueueStaysBoundedAndReplicasCatchUpOverNewLinks) {
  const std::vector<GroupId> groups = {CreateSpaceLedBy("n1", "b"), CreateSpaceLedBy("n2", "c"),
                                       CreateSpaceLedBy("n3", "d")};
  node(3).disk.SetCapacity(node(3).disk.used());
  for (char letter = 'a'; letter <= 'p'; ++letter) {
    for (const GroupId group : {groups[0], groups[1]}) {
      ASSERT_EQ(Put(1, group, "k", std::string(kValueBytes, letter)), "ok");
    }
  }
  EXPECT_NE(Put(1, groups[2], "k", "lost"), "ok") << "n3 leads this space, and drops the proposal";
  EXPECT_EQ(Put(1, groups[2], "k", std::string(kValueBytes, 'p')), "ok") << "another node must have taken over";
  RunFor(kSecond);
  EXPECT_GT(node(3).log->queued_bytes(), kQueueBytesMax);
  EXPECT_LT(node(3).log->queued_bytes(), kQueueBytesMax + 2 * kValueBytes);
  EXPECT_GT(node(3).manager->replicas().dropped_frames(), 0u);
  EXPECT_TRUE(links_to_close_.empty()) << "a new link would not help yet";

  node(3).disk.SetCapacity(0);
  ASSERT_TRUE(RunUntil([this] { return !links_to_close_.empty(); }));
  EXPECT_EQ(links_to_close_, (std::set<std::uint64_t>{1, 2}));
  // The catch-up can exceed the limit again, because this limit is smaller than a leader's window.
  for (int round = 0; round < 50; ++round) {
    for (const std::uint64_t peer : std::exchange(links_to_close_, {})) {
      Disconnect(3, {peer});
      Connect(3, peer);
    }
    RunFor(100 * kMillisecond);
  }
  EXPECT_TRUE(links_to_close_.empty());
  for (const GroupId group : groups) {
    EXPECT_EQ(replica(3, group)->host().machine().applied(), replica(1, group)->host().machine().applied());
    EXPECT_TRUE(Get(3, group, "k") == std::string(kValueBytes, 'p'));
  }
}

INSTANTIATE_TEST_SUITE_P(AllProtocols, FullFollowerTest,
                         testing::Values(consensus::Protocol::kRaft, consensus::Protocol::kPaxos,
                                         consensus::Protocol::kZab));

class ReplicaSetTest : public LocalReplicaTest {
 protected:
  // Makes a replica of "a" fail at the next entry, and writes that entry.
  void Break(ReplicaId id, const Status& reason = Status::DataLoss("damaged")) {
    failures_[id] = reason;
    replica(1, a_)->host().backend().Propose({}, {{}, PutOf("k", "v")}, [](const auto&) {});
    RunMs(20);
  }
  bool HasData(std::uint64_t n) { return node(n).space_rows.contains(a_) || node(n).log->groups().contains(a_); }
  void RestartWithFeatureLevelRecordOnNode3(const std::string& record) {
    Flush(3);
    KillAll();
    store::MemoryStorage::Image image = *node(3).space_rows.at(a_).image();
    image.tables[store::Table::kMeta][std::string(coord::FeatureLevel::kKey)] = Bytes::Copy(record);
    node(3).space_rows.at(a_).Replace(std::move(image));
    BootAll();
    ConnectAll();
    RunMs(1'000);
  }
};

TEST_F(ReplicaSetTest, RestartedNodeRunsItsReplicasWithoutTheSystemGroup) {
  ASSERT_EQ(Put(1, a_, "k", "v"), "ok");
  Flush(1);
  KillAll();
  BootAll();
  ASSERT_NE(replica(1, a_), nullptr);
  EXPECT_TRUE(replica(1, a_)->is_voter());
  EXPECT_FALSE(replica(1, a_)->IsSteady());
  Connect(1, 2);
  RunMs(1'000);
  EXPECT_FALSE(context(1).IsTableReplayed());
  EXPECT_EQ(Get(2, a_, "k"), "v");
  EXPECT_TRUE(node(1).space_rows.contains(a_));
}

TEST_F(ReplicaSetTest, ReplayOfTheTableDoesNotBringARemovedReplicaBack) {
  ASSERT_EQ(TextOf(Call(node(3).system->machine(), &coord::Machine::FlushAll)), "ok");
  Place({IdOn(1), IdOn(2)}, {IdOn(3)});
  ASSERT_TRUE(Soon([this] { return !HasData(3); }));
  KillAll();
  BootAll();
  replicas(3).AddObserver(&events_);
  replicas(3).SyncWithTable();
  ConnectAll();
  ASSERT_TRUE(Soon([this] { return context(3).IsTableReplayed(); }));
  EXPECT_EQ(events_.text, "");
}

TEST_F(ReplicaSetTest, StartDropsTheRowsOfSpacesThatTheLogDoesNotList) {
  KillAll();
  for (const GroupId group : {coord::kSystemGroup, a_}) node(5).space_rows[group].Replace({{}, LogIndex(1)});
  BootAll();
  RunMs(1);
  EXPECT_EQ(node(5).store.groups(), std::vector{coord::kSystemGroup});
}

TEST_F(ReplicaSetTest, OpenRefusesARecordThatIsUnreadableOrOfAnotherGroup) {
  for (const Bytes& record : {Bytes::Copy("?"), EncodeReplicaSpec(replica(1, a_)->spec())}) {
    node(5).log->Begin(GroupId(9), record, [] {});
    RunMs(5);
    EXPECT_EQ(TextOf(replicas(5).Open()), "the log's record of group 9 has a newer format");
  }
}

TEST_F(ReplicaSetTest, RemovedReplicaLingersAndThenLosesItsLogRowsAndSnapshots) {
  const std::string snapshot = replica::SnapshotPath(1, a_);
  node(3).disk.Install(snapshot, "x");
  RunMs(100);
  replicas(3).AddObserver(&events_);
  Place({IdOn(1), IdOn(2)}, {IdOn(3)});
  ASSERT_TRUE(Soon([this] { return replica(3, a_) == nullptr; }));
  RunMs(90);
  EXPECT_TRUE(HasData(3));
  RunMs(300);
  EXPECT_FALSE(HasData(3) || node(3).disk.Exists(snapshot));
  EXPECT_TRUE(saves_.empty());
  EXPECT_EQ(events_.text, "stopping ");
  EXPECT_EQ(events_.table_changes, 2);
}

TEST_F(ReplicaSetTest, NextReplicaStartsOnlyAfterTheRowsOfThePreviousOneAreDropped) {
  replicas(4).AddObserver(&events_);
  AddReaderOnNode4();
  node(4).store_status = Status::Unavailable("failed");
  Place(row(a_)->desired, {}, {IdOn(4, 3)});
  RunMs(400);
  EXPECT_EQ(replica(4, a_), nullptr);
  node(4).store_status = {};
  ASSERT_TRUE(Soon([this] { return replica(4, a_) != nullptr; }));
  EXPECT_EQ(replica(4, a_)->spec().self, IdOn(4, 3));
  EXPECT_EQ(events_.text, "started stopping started ");
}

TEST_F(ReplicaSetTest, ReplicaIsCreatedOnceEvenIfTheTableChangesMeanwhile) {
  replicas(4).AddObserver(&events_);
  node(4).disk.SetLatency([](const std::string&, std::uint64_t) { return 50 * kMillisecond; });
  Place(row(a_)->desired, {}, {IdOn(4, 2)});
  for (int i = 0; i < 10; ++i) {
    ASSERT_EQ(TextOf(PutRow(*row(a_))), "ok");
    RunMs(20);
  }
  EXPECT_EQ(events_.text, "started ");
}

TEST_F(ReplicaSetTest, StoppingReplicaDisconnectsAndAnswersItsPendingProposals) {
  Replica& stopping = *replica(1, a_);
  world_.stalled = {{2, 1}, {3, 1}};
  const Reply<Status> early, late;
  ProposeAsServer(stopping.host().backend(), coord::AdvanceTime{}, early);
  Delete("a", true);
  RunMs(2);
  EXPECT_TRUE(early.ready());
  for (const ReplicaId voter : stopping.spec().voters) EXPECT_FALSE(stopping.links().IsLinked(voter));
  ProposeAsServer(stopping.host().backend(), coord::AdvanceTime{}, late);
  for (const Done& save : saves_) save({});
  RunMs(110);
  EXPECT_TRUE(late.ready());
}

TEST_F(ReplicaSetTest, ForceDeletedRowIsErasedWhenVotersLeavingReplicasAndReadersAreGone) {
  Place({IdOn(1), IdOn(2)}, {IdOn(3)}, {IdOn(4, 2)});
  Delete("a", true);
  RunMs(200);
  ASSERT_EQ(saves_.size(), 4u);
  for (const Done& save : saves_) save({});
  EXPECT_TRUE(Soon([this] { return row(a_) == nullptr; }));
}

TEST_F(ReplicaSetTest, CorruptVoterLeavesTheSpaceAndKeepsItsDataUntilThen) {
  const LogIndex before = node(1).system->machine().applied();
  Break(IdOn(3));
  EXPECT_EQ(replica(3, a_), nullptr);
  EXPECT_EQ(TextOf(replicas(3).broken().at(a_).error), "damaged");
  ASSERT_TRUE(Soon([this] { return row(a_)->moving(); }));
  EXPECT_EQ(NodesOf(row(a_)->leaving), "3");
  EXPECT_TRUE(HasData(3));
  ASSERT_TRUE(Soon([this] { return !HasData(3); }));
  EXPECT_EQ(NodesOf(row(a_)->voters), "12");
  EXPECT_EQ(node(1).system->machine().applied().value, before.value + 2) << "one request and one report";
  EXPECT_TRUE(replicas(3).broken().empty() && node_failure_.ok());
}

TEST_F(ReplicaSetTest, CorruptVoterStaysUntilTheOthersHaveAQuorumWithoutIt) {
  Place({IdOn(1), IdOn(2), IdOn(3), IdOn(4, 2)}, {});
  ASSERT_TRUE(Soon([this] { return !row(a_)->moving(); }));
  Disconnect(3, {2});
  Break(IdOn(3));
  RunMs(400);
  EXPECT_EQ(NodesOf(row(a_)->desired), "1234");
  EXPECT_EQ(replica(3, a_), nullptr);
  Connect(3, 2);
  RunMs(150);
  EXPECT_EQ(NodesOf(row(a_)->desired), "124");
}

TEST_F(ReplicaSetTest, CorruptVoterStaysIfItIsTheOnlyDesiredOne) {
  Break(IdOn(3));
  Place({IdOn(3)}, {IdOn(1), IdOn(2)});
  RunMs(400);
  EXPECT_EQ(NodesOf(row(a_)->desired), "3");
}

TEST_F(ReplicaSetTest, CorruptVoterOfADeletedSpaceIsNotReplaced) {
  Break(IdOn(3));
  Delete("a", false);
  RunMs(400);
  EXPECT_EQ(NodesOf(row(a_)->desired), "123");
}

TEST_F(ReplicaSetTest, CorruptReadReplicaIsDroppedAtOnce) {
  AddReaderOnNode4();
  Break(IdOn(4, 2));
  ASSERT_TRUE(Soon([this] { return row(a_)->generation == 3; }));
  EXPECT_EQ(NodesOf(row(a_)->placed()), "123");
  EXPECT_TRUE(Soon([this] { return !HasData(4); }));
}

TEST_F(ReplicaSetTest, FailureOtherThanCorruptionIsReportedToTheNode) {
  Break(IdOn(3), {StatusCode::kUnimplemented, "too new"});
  EXPECT_EQ(TextOf(node_failure_), "too new");
  EXPECT_TRUE(replicas(3).broken().empty());
}

TEST_F(ReplicaSetTest, ReplicaThatIsCorruptAtStartupLeavesTheSpace) {
  RestartWithFeatureLevelRecordOnNode3("?");
  EXPECT_EQ(NodesOf(row(a_)->desired), "12");
}

TEST_F(ReplicaSetTest, ReplicaThatNeedsANewerBuildIsKept) {
  RestartWithFeatureLevelRecordOnNode3(coord::FeatureLevel::Encode(coord::kFeatureLevelMax + 1));
  EXPECT_EQ(replicas(3).broken().at(a_).error.code(), StatusCode::kUnimplemented);
  EXPECT_EQ(NodesOf(row(a_)->desired), "123");
}

TEST_F(ReplicaSetTest, WithdrawalIsAnnouncedOnceForEachGraverReason) {
  using enum Replica::Withdrawal;
  replicas(2).AddObserver(&events_);
  replicas(2).Withdraw(a_, kDeleted);
  EXPECT_FALSE(replica(2, a_)->host().group().quarantined() || replica(2, a_)->IsSteady());
  EXPECT_EQ(replica(2, a_)->stats().problem, "");
  for (const auto reason : {kDeleted, kDiverged, kDeleted}) replicas(2).Withdraw(a_, reason);
  EXPECT_EQ(events_.text, "withdrawn withdrawn ");
  EXPECT_TRUE(replica(2, a_)->host().group().quarantined());
  EXPECT_EQ(replica(2, a_)->stats().problem, "its state has diverged; run quorate doctor");
}

TEST_F(ReplicaSetTest, StopTransfersLeadershipFlushesAndThenIgnoresTheTable) {
  int stopped = 0;
  for (const std::uint64_t n : {1, 5}) replicas(n).Stop(kSecond, [&stopped] { ++stopped; });
  EXPECT_EQ(stopped, 1) << "n5 has no replica";
  ASSERT_TRUE(Soon([&] { return stopped == 2; }));
  EXPECT_FALSE(replica(1, a_)->is_leader());
  EXPECT_TRUE(machine(1, a_).flushed() && replica(1, a_)->strand().pinned());
  replicas(5).CreateFromSnapshot(MakeReplicaSpec(*row(a_), IdOn(5)), {1, LogIndex(1), {}, {}});
  Delete("a", true);
  EXPECT_NE(replica(1, a_), nullptr);
  EXPECT_FALSE(HasData(5));
}

}  // namespace
}  // namespace quorate::spaces
