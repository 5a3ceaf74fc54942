// Tests the rule of step_aside.h, and the elections that it and lasting partitions lead to under each protocol.
#include "replica/step_aside.h"

#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/time_units.h"
#include "replica/group_cluster_testing.h"

namespace quorate::replica {
namespace {

constexpr PeerDisk kUnknownDisk{};
constexpr PeerDisk kWorkingDisk{.degraded = false, .working = true, .proven = false};
constexpr PeerDisk kProvenDisk{.degraded = false, .working = true, .proven = true};
constexpr PeerDisk kRecoveringDisk{.degraded = true, .working = true, .proven = true};
constexpr PeerDisk kFaultyDisk{.degraded = true, .working = false, .proven = false};

DiskHealth HealthOf(DiskStage stage, std::map<std::uint64_t, PeerDisk> peers) {
  return {stage, false, [peers = std::move(peers)](ReplicaId peer) {
            return peers.contains(peer.value) ? peers.at(peer.value) : kUnknownDisk;
          }};
}

class StepAsideRuleTest : public testing::Test {
 protected:
  std::string Decide(DiskStage stage, PeerDisk second, PeerDisk third) {
    rule_.SetHealth(HealthOf(stage, {{2, second}, {3, third}, {4, kProvenDisk}}));
    rule_.Evaluate(members_);
    return std::string(rule_.yields_leadership() ? "yields" : "leads") + (rule_.stepped_aside() ? ", aside" : "");
  }

  consensus::Membership members_{{ReplicaId(1), ReplicaId(2), ReplicaId(3)}, {}, {ReplicaId(4)}};
  StepAsideRule rule_{ReplicaId(1)};
};

TEST_F(StepAsideRuleTest, FaultMovesLeadershipAndOnlyASevereOneSendsClientsAway) {
  EXPECT_EQ(Decide(DiskStage::kFaulty, kProvenDisk, kProvenDisk), "yields");
  EXPECT_EQ(Decide(DiskStage::kRecovering, kProvenDisk, kProvenDisk), "leads");
  EXPECT_EQ(Decide(DiskStage::kSevere, kProvenDisk, kRecoveringDisk), "yields, aside");
}

TEST_F(StepAsideRuleTest, NothingMovesWithoutAQuorumOfOtherVotersThatProvedTheirDisks) {
  for (const PeerDisk third : {kUnknownDisk, kWorkingDisk, kFaultyDisk})
    EXPECT_EQ(Decide(DiskStage::kSevere, kProvenDisk, third), "leads");
  members_.outgoing = {ReplicaId(1), ReplicaId(2)};
  EXPECT_EQ(Decide(DiskStage::kSevere, kProvenDisk, kProvenDisk), "leads");
  members_ = {{ReplicaId(1)}, {}, {}};
  EXPECT_EQ(Decide(DiskStage::kSevere, kProvenDisk, kProvenDisk), "leads");
}

TEST_F(StepAsideRuleTest, ClientsStayAwayThroughRecoveryAndRelapseUntilTheNodeIsHealthy) {
  Decide(DiskStage::kSevere, kProvenDisk, kProvenDisk);
  EXPECT_EQ(Decide(DiskStage::kRecovering, kWorkingDisk, kWorkingDisk), "leads, aside");
  EXPECT_EQ(Decide(DiskStage::kFaulty, kWorkingDisk, kWorkingDisk), "leads, aside");
  EXPECT_EQ(Decide(DiskStage::kHealthy, kWorkingDisk, kWorkingDisk), "leads");
}

TEST_F(StepAsideRuleTest, NodeServesAgainAtOnceIfTheHealthyMajorityIsGone) {
  for (const DiskStage stage : {DiskStage::kSevere, DiskStage::kRecovering}) {
    for (const PeerDisk third : {kUnknownDisk, kFaultyDisk}) {
      Decide(DiskStage::kSevere, kProvenDisk, kProvenDisk);
      EXPECT_EQ(Decide(stage, kProvenDisk, third), "leads");
    }
  }
  Decide(DiskStage::kSevere, kProvenDisk, kProvenDisk);
  EXPECT_EQ(Decide(DiskStage::kRecovering, kProvenDisk, kRecoveringDisk), "leads");
}

class LastingFaultTest : public GroupTest, public testing::WithParamInterface<consensus::Protocol> {
 protected:
  LastingFaultTest() { network_.protocol = GetParam(); }

  void MakeLeader(std::uint64_t id) {
    Leader()->group().TransferLeadership(ReplicaId(id), 0, [](Fate) {});
    RunUntil([&] { return Of(id).leads(); });
    Fill(1);
    RunFor(100 * kMillisecond);
  }
  void CutAllLinksExceptThoseOf(std::uint64_t hub) {
    for (std::uint64_t a = 1; a <= members_.size(); ++a) {
      for (std::uint64_t b = 1; b < a; ++b) {
        if (a != hub && b != hub) network_.Cut(ReplicaId(a), ReplicaId(b));
      }
    }
  }
};

INSTANTIATE_TEST_SUITE_P(Protocols, LastingFaultTest, testing::ValuesIn(consensus::kProtocols),
                         [](const auto& protocol) { return std::string(consensus::ProtocolName(protocol.param)); });

TEST_P(LastingFaultTest, DegradedVoterLosesEveryElectionThatAHealthyOneCanWin) {
  Begin(3);
  Of(3).group().SetDiskHealth(HealthOf(DiskStage::kSevere, {}));
  for (int round = 0; round < 10; ++round) {
    MakeLeader(1);
    Of(1).Crash();
    RunUntil([this] { return Leader() != nullptr; });
    ASSERT_EQ(Leader(), &Of(2)) << round;
    ASSERT_TRUE(Of(1).Start().ok());
    RunFor(kSecond);
  }
}

TEST_P(LastingFaultTest, DegradedVoterIsElectedIfNoOtherCanWin) {
  Begin(5);
  MakeLeader(5);
  Of(1).group().SetDiskHealth(HealthOf(DiskStage::kSevere, {}));
  CutAllLinksExceptThoseOf(1);
  RunUntil([this] { return Of(1).leads(); });
}

TEST_P(LastingFaultTest, OnlyMemberThatReachesAMajorityIsElected) {
  Begin(5);
  MakeLeader(5);
  CutAllLinksExceptThoseOf(1);
  RunFor(3 * kSecond);
  ASSERT_EQ(Leader(), &Of(1));
  for (std::uint64_t id = 1; id <= 5; ++id) EXPECT_EQ(Put(Of(id), "through a spoke"), Fate::kApplied) << id;
}

TEST_P(LastingFaultTest, NoMemberNamesALeaderThatCannotWork) {
  Begin(5);
  MakeLeader(5);
  network_.Cut(ReplicaId(1), ReplicaId(5));
  Fill(3);  // Member 1 misses these entries, so Raft and Zab cannot elect it.
  Of(5).Crash();
  CutAllLinksExceptThoseOf(1);
  RunFor(3 * kSecond);
  for (int sample = 0; sample < 100 && Leader() == nullptr; ++sample) {
    for (std::uint64_t id = 1; id <= 4; ++id) ASSERT_FALSE(Of(id).group().leadership().leader) << id;
    RunFor(20 * kMillisecond);
  }
  if (Leader() != nullptr) {
    EXPECT_EQ(Put(Of(2), "Paxos learns what it lacks"), Fate::kApplied);
  }
}

TEST_P(LastingFaultTest, LearnerForgetsASilentLeaderAndFindsItAgain) {
  network_.configure = [](GroupOptions& options) { options.core.initial.learners = {ReplicaId(4)}; };
  Begin(4, 3);
  RunUntil([this] { return Of(4).group().leadership().established; });
  network_.deaf = {Leader()->id(), ReplicaId(4)};
  RunFor(kSecond);
  EXPECT_FALSE(Of(4).group().leadership().leader);
  network_.deaf = {};
  network_.Cut(Leader()->id(), ReplicaId(4));
  network_.Link(Leader()->id(), ReplicaId(4));
  EXPECT_EQ(Put(Of(4), "again"), Fate::kApplied);
}

TEST_P(LastingFaultTest, DegradedVoterIsNoSuccessorAndNoTargetOfATransfer) {
  Begin(3);
  MakeLeader(1);
  Of(1).group().SetDiskHealth(HealthOf(DiskStage::kHealthy, {{2, kFaultyDisk}}));
  EXPECT_EQ(Of(1).group().Successor(), ReplicaId(3));
  std::optional<Fate> transferred;
  Of(1).group().TransferLeadership(ReplicaId(2), 0, [&](Fate fate) { transferred = fate; });
  RunFor(kSecond);
  EXPECT_EQ(transferred, Fate::kRefused);
}

TEST_P(LastingFaultTest, LeaderOutlastsAStallOfAllDisks) {
  Begin(3);
  MakeLeader(1);
  const consensus::Leadership before = Of(1).group().leadership();
  for (const std::uint64_t id : {1, 2, 3})
    Of(id).disk.SetLatency([](const std::string&, std::uint64_t) { return 3 * kSecond; });
  EXPECT_EQ(Put(Of(1), "stalled"), Fate::kApplied);
  EXPECT_EQ(Of(1).group().leadership(), before);
}

TEST_P(LastingFaultTest, RecoveredReplicaStaysAsideUntilItHasCaughtUp) {
  Begin(3);
  MakeLeader(2);
  Of(1).disk.SetLatency([](const std::string&, std::uint64_t) { return 5 * kSecond; });
  EXPECT_EQ(Put(Of(2), "missed"), Fate::kApplied);
  Of(1).group().SetDiskHealth(HealthOf(DiskStage::kSevere, {{2, kProvenDisk}, {3, kProvenDisk}}));
  RunFor(kSecond);
  Of(1).disk.SetLatency(nullptr);
  Of(1).group().SetDiskHealth(HealthOf(DiskStage::kHealthy, {}));
  RunFor(3 * kSecond);
  EXPECT_TRUE(Of(1).group().stepped_aside());
  RunFor(2 * kSecond);
  EXPECT_EQ(Put(Of(1), "back"), Fate::kApplied);
}

TEST_P(LastingFaultTest, WriteInFlightSurvivesAStallThatOnlyMovesTheLeadership) {
  Begin(3);
  MakeLeader(1);
  Of(1).disk.SetLatency([](const std::string&, std::uint64_t) { return 1'800 * kMillisecond; });
  std::optional<Fate> outcome;
  Of(1).group().Propose("stalled", 0, [&](const ProposeResult& result) { outcome = result.fate; });
  RunFor(kSecond);
  Of(1).disk.SetLatency(nullptr);
  DiskHealth health = HealthOf(DiskStage::kFaulty, {{2, kProvenDisk}, {3, kProvenDisk}});
  health.blocks = true;
  Of(1).group().SetDiskHealth(health);
  RunFor(800 * kMillisecond);
  EXPECT_NE(Leader(), &Of(1));
  Of(1).group().SetDiskHealth(HealthOf(DiskStage::kRecovering, {}));
  RunFor(kSecond);
  EXPECT_EQ(outcome, Fate::kApplied);
}

}  // namespace
}  // namespace quorate::replica
