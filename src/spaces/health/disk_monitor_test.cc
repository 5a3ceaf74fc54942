// Tests when a node counts as degraded, and which evidence makes it step aside.
#include "spaces/health/disk_monitor.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <set>
#include <string>

#include "base/time_units.h"
#include "coord/errors.h"
#include "spaces/cluster_testing.h"

namespace quorate::spaces {
namespace {

using replica::DiskStage;

class DiskStateTest : public testing::Test {
 protected:
  static constexpr std::uint64_t kSampleNs = 100 * kMillisecond;

  DiskStage ObserveFor(std::uint64_t ns, const DiskState::Observation& observation) {
    for (const std::uint64_t end_ns = now_ns_ + ns; now_ns_ < end_ns;) {
      now_ns_ += kSampleNs;
      state_.Observe(now_ns_, observation);
    }
    return state_.stage();
  }
  std::uint64_t RecoveryAfterFault() {
    ObserveFor(kSampleNs, {.full = true});
    const std::uint64_t start_ns = now_ns_;
    while (ObserveFor(kSampleNs, {}) != DiskStage::kHealthy) EXPECT_EQ(state_.reason(), DiskFault::kFull);
    return now_ns_ - start_ns;
  }

  std::uint64_t now_ns_ = kSecond;
  DiskState state_{kSecond, 3};
};

TEST_F(DiskStateTest, ShortStallsNeverAddUp) {
  for (std::uint64_t position = 1; position < 20; ++position)
    EXPECT_EQ(ObserveFor(900 * kMillisecond, {.log_waits = true, .log_position = position}), DiskStage::kHealthy);
}

TEST_F(DiskStateTest, OverdueWriteIsAFaultAfterTheTimeoutAndSevereAfterTwice) {
  EXPECT_EQ(ObserveFor(1'500 * kMillisecond, {.log_waits = true}), DiskStage::kFaulty);
  EXPECT_EQ(ObserveFor(kSecond, {.log_waits = true}), DiskStage::kSevere);
  EXPECT_EQ(ObserveFor(kSampleNs, {.log_waits = true, .log_position = 1}), DiskStage::kRecovering);
}

TEST_F(DiskStateTest, OverdueWritesAreSevereOnlyIfOneDirectlyFollowsAnother) {
  EXPECT_EQ(ObserveFor(1'500 * kMillisecond, {.log_waits = true, .log_position = 1}), DiskStage::kFaulty);
  ObserveFor(kSecond, {});
  EXPECT_EQ(ObserveFor(1'500 * kMillisecond, {.log_waits = true, .log_position = 2}), DiskStage::kFaulty);
  EXPECT_EQ(ObserveFor(1'500 * kMillisecond, {.log_waits = true, .log_position = 3}), DiskStage::kSevere);
}

TEST_F(DiskStateTest, LongStepOfTheMainThreadIsNoStallOfTheDisk) {
  ObserveFor(kSampleNs, {.log_waits = true});
  now_ns_ += 10 * kSecond;
  EXPECT_EQ(ObserveFor(kSampleNs, {.log_waits = true}), DiskStage::kHealthy);
}

TEST_F(DiskStateTest, RecoveryGrowsWithEachRelapseUpToALimitAndStartsOverAfterAQuietTime) {
  const std::uint64_t first_ns = RecoveryAfterFault();
  for (const std::uint64_t factor : {2, 4, 8, 8}) EXPECT_EQ(RecoveryAfterFault(), factor * first_ns);
  ObserveFor(10 * kMinute, {});
  EXPECT_EQ(RecoveryAfterFault(), first_ns);
}

// Node 1 leads the system group of five nodes, and the quiesced space "a" on nodes 1 to 3.
class DiskMonitorTest : public ClusterTest {
 protected:
  DiskMonitorTest() { RunFor(2 * kSecond); }

  void HangFor(std::uint64_t ns, const std::set<std::uint64_t>& nodes) {
    const std::uint64_t until_ns = world_.now_ns + ns;
    for (const std::uint64_t n : nodes) {
      node(n).disk.SetLatency([this, until_ns](const std::string&, std::uint64_t) {
        return until_ns > world_.now_ns ? until_ns - world_.now_ns : 0;
      });
    }
  }
  // Gives only this node's log something to write, so that no other node notices a fault of its own.
  void TouchLog(std::uint64_t n) {
    node(n).log->Sync([] {});
  }
  bool IsAside(std::uint64_t n) { return node(n).system->group().stepped_aside(); }
  bool LeadsBothGroups(std::uint64_t n) { return node(n).system->backend().IsLeader() && replica(n, a_)->is_leader(); }
};

TEST_F(DiskMonitorTest, PeersProbeTheirDisksOnlyDuringAFaultAndForgetItAfterwards) {
  const std::uint64_t position = node(2).log->position();
  HangFor(3 * kSecond, {1});
  TouchLog(1);
  RunFor(10 * kSecond);
  const std::uint64_t position_after_fault = node(2).log->position();
  EXPECT_GT(position_after_fault, position);
  RunFor(10 * kSecond);
  EXPECT_EQ(node(2).log->position(), position_after_fault);
  for (TestNode& each : nodes_) EXPECT_FALSE(each.manager->context().IsDegraded(NodeId(1)));
}

TEST_F(DiskMonitorTest, DegradedNodeStopsServingForwardedRequests) {
  ASSERT_TRUE(replica(2, a_)->is_serving());
  HangFor(kHour, {2});
  TouchLog(2);
  RunFor(5 * kSecond);
  EXPECT_FALSE(replica(2, a_)->is_serving());
  EXPECT_TRUE(replica(3, a_)->is_serving());
}

TEST_F(DiskMonitorTest, HungLeaderTransfersAQuiescedSpaceToo) {
  ASSERT_TRUE(replica(1, a_)->stats().quiesced);
  HangFor(kHour, {1});
  TouchLog(1);
  RunFor(1'500 * kMillisecond);
  EXPECT_FALSE(node(1).system->backend().IsLeader());
  EXPECT_TRUE(replica(2, a_)->is_leader() || replica(3, a_)->is_leader());
  EXPECT_FALSE(IsAside(1));
  RunFor(kSecond);
  const Status refusal = Propose(1, coord::kSystemGroup, PutOf("k", "v")).status();
  EXPECT_EQ(refusal.message(), "etcdserver: no leader");
  EXPECT_FALSE(coord::MayHaveHappened(refusal));
  EXPECT_EQ(Put(1, a_, "k", "forwarded"), "ok");
}

TEST_F(DiskMonitorTest, SharedStorageThatStallsMovesNothingEvenIfOnlyOneNodeWasWriting) {
  HangFor(5 * kSecond, {2, 3, 4, 5});
  HangFor(5'500 * kMillisecond, {1});
  TouchLog(1);
  EXPECT_FALSE(RunUntil([this] { return IsAside(1) || !LeadsBothGroups(1); }));
}

TEST_F(DiskMonitorTest, EachGroupDecidesByItsOwnVoters) {
  HangFor(kHour, {1, 2});
  TouchLog(1);
  RunFor(3 * kSecond);
  EXPECT_TRUE(IsAside(1));
  EXPECT_TRUE(replica(1, a_)->is_serving());
  EXPECT_TRUE(replica(1, a_)->is_leader());
}

TEST_F(DiskMonitorTest, NodeServesAgainWhenItsMajorityIsDisconnectedOrSilent) {
  HangFor(kHour, {5});
  TouchLog(5);
  ASSERT_TRUE(RunUntil([this] { return IsAside(5); }));
  Disconnect(5, {3, 4});
  EXPECT_FALSE(IsAside(5));
  Connect(5, 3);
  ASSERT_TRUE(RunUntil([this] { return IsAside(5); }));
  world_.stalled.insert({3, 5});
  RunFor(1'500 * kMillisecond);
  EXPECT_FALSE(IsAside(5));
}

TEST_F(DiskMonitorTest, TimeWithoutAQuorumOfWorkingDisksCountsAgainstNoLease) {
  ASSERT_TRUE(Propose(1, a_, coord::LeaseGrantRequest{7, 5}).ok());
  HangFor(20 * kSecond, {2, 3});
  backend(1, a_).Propose({}, {{}, coord::LeaseRenewRequest{7}}, [](const auto&) {});
  RunFor(23 * kSecond);
  EXPECT_FALSE(replica(1, a_)->host().machine().Leases().empty());
  RunFor(3 * kSecond);
  EXPECT_TRUE(replica(1, a_)->host().machine().Leases().empty());
}

TEST_F(DiskMonitorTest, LeasesExpireOnDisksThatAreAllSlow) {
  for (TestNode& each : nodes_) each.disk.SetLatency([](const std::string&, std::uint64_t) { return kSecond / 3; });
  ASSERT_TRUE(Propose(1, a_, coord::LeaseGrantRequest{7, 5}).ok());
  while (!replica(1, a_)->host().machine().Leases().empty() && world_.now_ns < kMinute) Put(1, a_, "k", "v");
  EXPECT_LT(world_.now_ns, 15 * kSecond);
}

}  // namespace
}  // namespace quorate::spaces
