// Tests what running replicas report, how they are audited, and how they end.
#include "spaces/replicas/replica.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "spaces/cluster_testing.h"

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

}  // namespace
}  // namespace quorate::spaces
