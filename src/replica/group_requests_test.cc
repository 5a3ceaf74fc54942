// Tests Group's deadlines, refusals, retries, quiescing and log release on three members, of which member 1 leads.
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/time_units.h"
#include "replica/apply_queue.h"
#include "replica/group_cluster_testing.h"

namespace quorate::replica {
namespace {

class GroupRequestsTest : public GroupTest {
 protected:
  using Fates = std::map<std::string, Fate>;
  using Reason = consensus::FailureReason;
  using enum Fate;
  static constexpr ReplicaId k1{1}, k2{2}, k3{3};

  // Afterwards, every member has applied entry 1, and the clock is 5 ms past a check of the deadlines.
  void Start(const std::function<void(GroupOptions&)>& configure = nullptr) {
    network_.configure = [configure](GroupOptions& options) {
      options.core.jitter = false;
      options.core.election_ticks += 10 * (options.core.self.value - 1);
      options.request_timeout_ns = kSecond;
      options.pending_bytes_max = 1'000;
      if (configure) configure(options);
    };
    Begin(3);
    RunFor(705 * kMillisecond - clock_.now_ns);
    ASSERT_TRUE(Of(1).leads());
    network_.on_send = [this](ReplicaId from, ReplicaId to, const Bytes& frame) {
      static constexpr const char* kNames[] = {"",     "proposal", "change",      "refused", "snapshot",
                                               "lull", "rouse",    "not-leading", "keep-log"};
      static_assert(std::size(kNames) == std::variant_size_v<PeerMessage>);
      const std::size_t kind = DecodePeerMessage(GroupId(1), frame).value().index();
      if (kind != 0) sent_ += std::to_string(from.value) + ">" + std::to_string(to.value) + " " + kNames[kind] + ";";
    };
  }
  void StartQuiesced() {
    Start([this](GroupOptions& options) {
      options.sleep_after_ticks = 10;
      options.may_sleep = [this] { return may_quiesce_; };
      options.on_wake = [this] { ++wakes_; };
    });
    ASSERT_EQ(QuiescedAfter(200), "123");
    wakes_ = 0;
  }
  Group& At(int id) { return Of(id).group(); }
  std::function<void(Fate)> Record(const std::string& name) {
    return [this, name](Fate fate) { EXPECT_TRUE(fates_.emplace(name, fate).second) << name; };
  }
  void Write(int id, const std::string& command, std::uint64_t deadline_ns = 0) {
    At(id).Propose(command, deadline_ns, [done = Record(command)](const ProposeResult& result) { done(result.fate); });
  }
  void Deliver(ReplicaId from, int to, const PeerMessage& message) {
    At(to).OnFrame(from, LinkId(), EncodePeerMessage(GroupId(1), message));
  }
  void Run(int ms) { RunFor(ms * kMillisecond); }
  Fates FatesAfter(int ms) {
    Run(ms);
    return std::exchange(fates_, {});
  }
  std::string SentAfter(int ms) {  // Leaves out the messages of the consensus core.
    Run(ms);
    return std::exchange(sent_, {});
  }
  std::string QuiescedAfter(int ms) {
    Run(ms);
    std::string ids;
    for (const int id : {1, 2, 3}) {
      EXPECT_EQ(At(id).asleep(), At(id).status().asleep);
      if (At(id).asleep()) ids += std::to_string(id);
    }
    return ids;
  }
  void ReleaseAll(int id) {
    Run(60);
    Of(id).machine.Flush();
    At(id).ReleaseAll();
  }

  Fates fates_;
  std::string sent_;
  bool may_quiesce_ = true;
  int wakes_ = 0;
};

TEST_F(GroupRequestsTest, RequestsExpireAtTheirDeadlineButNoLaterThanRequestTimeout) {
  Start();
  Of(2).machine.cold = {2};
  Fill(1);
  Write(2, "early", 850 * kMillisecond);
  Write(2, "default");
  Write(2, "capped", 60 * kSecond);
  At(2).ReadBarrier(950 * kMillisecond, Record("read"));
  EXPECT_EQ(FatesAfter(130), Fates{});
  const std::uint64_t queued = 505 + 18 + 4 * ApplyQueue::kEntryOverheadBytes;
  EXPECT_EQ(At(2).accounts(), (Accounts{{"proposals", 3},
                                        {"bytes of proposals", 18},
                                        {"bytes of forwarded proposals", 0},
                                        {"read barriers", 1},
                                        {"entries to execute", 4},
                                        {"bytes of entries to execute", queued}}));
  EXPECT_EQ(FatesAfter(65), (Fates{{"early", kTimedOut}}));
  const GroupStatus status = At(2).status();
  EXPECT_EQ((std::vector{status.commit.value, status.applied.value, status.proposals_pending, status.proposals_failed,
                         status.read_barriers, status.apply_queue_entries, status.apply_queue_bytes}),
            (std::vector<std::uint64_t>{5, 1, 2, 1, 1, 4, queued}));
  EXPECT_EQ(FatesAfter(100), (Fates{{"read", kTimedOut}}));
  EXPECT_EQ(FatesAfter(700), Fates{});
  EXPECT_EQ(FatesAfter(100), (Fates{{"default", kTimedOut}, {"capped", kTimedOut}}));
  Of(2).machine.Warm();
  EXPECT_EQ(FatesAfter(1), Fates{});
  for (const auto& [name, count] : At(2).accounts()) EXPECT_EQ(count, 0u) << name;
}

TEST_F(GroupRequestsTest, WriteThatTimesOutMayStillTakeEffectEverywhere) {
  Start();
  Of(2).machine.cold = {2};
  Write(2, "late", 850 * kMillisecond);
  EXPECT_EQ(FatesAfter(300), (Fates{{"late", kTimedOut}}));
  EXPECT_TRUE(Of(2).machine.state.empty());

  Of(2).machine.Warm();
  EXPECT_EQ(FatesAfter(100), Fates{}) << "the client gets no second answer";
  for (const int id : {1, 2, 3}) EXPECT_EQ(Of(id).machine.state, (FakeState{{2, "late"}})) << id;
}

TEST_F(GroupRequestsTest, LostLinkFailsSentProposalsAndLaterRequestsAreNotSent) {
  Start();
  network_.mute = {k2};
  Write(2, "sent");
  EXPECT_EQ(SentAfter(1), "2>1 proposal;");
  network_.Cut(k2, k3);
  EXPECT_EQ(FatesAfter(1), Fates{});
  network_.Cut(k2, k1);
  EXPECT_EQ(FatesAfter(0), (Fates{{"sent", kLeaderLost}}));
  Write(2, "unsent");
  At(2).ReadBarrier(0, Record("read"));
  EXPECT_EQ(FatesAfter(1'100), (Fates{{"unsent", kNoLeader}, {"read", kNoLeader}}));
  EXPECT_EQ(sent_, "");
}

TEST_F(GroupRequestsTest, QuarantineAnswersAllPendingRequestsAndOffersNoSnapshot) {
  Start();
  network_.mute = {k1};
  Write(1, "sent");
  At(1).ReadBarrier(0, Record("read"));
  Run(1);
  Write(1, "unsent");
  At(1).TransferLeadership(k2, 0, Record("transfer"));
  EXPECT_TRUE(At(1).MetaNow() && !At(1).quarantined());
  At(1).Quarantine();
  EXPECT_EQ(fates_,
            (Fates{{"sent", kLeaderLost}, {"unsent", kNoLeader}, {"read", kNoLeader}, {"transfer", kLeaderLost}}));
  EXPECT_TRUE(!At(1).MetaNow() && At(1).quarantined());
  for (const auto& [name, count] : At(1).accounts()) EXPECT_EQ(count, 0u) << name;
}

TEST_F(GroupRequestsTest, TransferIsRefusedIfIllegalAndTimesOutIfTargetIsSilent) {
  Start();
  network_.deaf = {k1, k2};
  At(1).TransferLeadership(k1, 0, Record("self"));
  At(1).TransferLeadership(ReplicaId(9), 0, Record("no voter"));
  At(1).TransferLeadership(k2, 850 * kMillisecond, Record("silent"));
  At(1).TransferLeadership(k3, 0, Record("second"));
  EXPECT_EQ(fates_, Fates{});
  EXPECT_EQ(FatesAfter(100), (Fates{{"self", kApplied}, {"no voter", kRefused}, {"second", kRefused}}));
  EXPECT_EQ(FatesAfter(100), (Fates{{"silent", kTimedOut}}));
  EXPECT_EQ(FatesAfter(100), Fates{});
}

TEST_F(GroupRequestsTest, OnlyNotLeaderRefusalForThisIncarnationResendsProposal) {
  Start();
  network_.mute = {k2};
  for (const char* command : {"a", "b", "c"}) Write(2, command);
  SentAfter(1);
  Deliver(k1, 2, ProposalRefused{Incarnation(7), ProposalId(1)});
  Deliver(k3, 2, ProposalRefused{Incarnation(1), ProposalId(1)});
  Deliver(k1, 2, ProposalRefused{Incarnation(1), ProposalId(2), Reason::kUnknown});
  for (const Reason reason : {Reason::kDropped, Reason::kDropped, Reason::kNotLeader}) {
    Deliver(k1, 2, ProposalRefused{Incarnation(1), ProposalId(3), reason});
  }
  EXPECT_EQ(FatesAfter(100), (Fates{{"b", kLeaderLost}, {"c", kOverloaded}}));
  EXPECT_EQ(At(2).messages_dropped(), 1u);
  network_.mute.clear();
  Deliver(k1, 2, ProposalRefused{Incarnation(1), ProposalId(1)});
  Write(2, "d");
  EXPECT_EQ(SentAfter(2), "") << "the retry waits for the next tick";
  EXPECT_EQ(SentAfter(5), "2>1 proposal;2>1 proposal;");
  EXPECT_EQ(FatesAfter(20), (Fates{{"a", kApplied}, {"d", kApplied}}));
  EXPECT_EQ(Of(2).machine.state, (FakeState{{2, "a"}, {3, "d"}}));
}

TEST_F(GroupRequestsTest, RepeatedForwardedRequestIsHandledOnce) {
  Start();
  Of(3).hold = true;
  for (const int to : {1, 1, 3, 3}) {
    Deliver(k2, to, ForwardedProposal{{k2, Incarnation(1), ProposalId(1)}, Bytes("once")});
    Deliver(k2, to, ForwardedChange{{k2, Incarnation(1), ProposalId(2)}, {{k1, k2, k3}, {}, {ReplicaId(4)}}});
  }
  EXPECT_EQ(SentAfter(0), "3>2 refused;3>2 refused;");
  EXPECT_EQ(SentAfter(20), "");
  EXPECT_EQ(Of(1).machine.state, (FakeState{{2, "once"}}));
  EXPECT_EQ(At(1).decided(), LogIndex(3));
  EXPECT_EQ(At(1).messages_dropped(), 0u);
}

TEST_F(GroupRequestsTest, EntryOfAnotherMemberOrIncarnationAnswersNoProposal) {
  Start();
  network_.mute = {k2};
  Write(2, "lost");
  Run(1);
  network_.mute.clear();
  Write(3, "other member");
  Deliver(k2, 1, ForwardedProposal{{k2, Incarnation(7), ProposalId(1)}, Bytes("other incarnation")});
  EXPECT_EQ(FatesAfter(60), (Fates{{"other member", kApplied}}));
  EXPECT_EQ(Of(2).machine.state.size(), 2u);
}

TEST_F(GroupRequestsTest, OnlyLeaderStampsCommandsAndIllegalChangeIsRefused) {
  Start();
  Write(1, "local");
  Write(2, "forwarded");
  At(1).ChangeMembers({}, 0, Record("change"));
  EXPECT_EQ(FatesAfter(20), (Fates{{"local", kApplied}, {"forwarded", kApplied}, {"change", kRefused}}));
  EXPECT_EQ(Of(1).machine.stamps, 2);
  EXPECT_EQ(Of(2).machine.stamps, 0);
  EXPECT_EQ(Of(2).machine.leadership, At(2).leadership());
  EXPECT_EQ(sent_, "2>1 proposal;");
}

TEST_F(GroupRequestsTest, HeldProposalsAreBoundedAndKeepTheirOrder) {
  Start([](GroupOptions& options) { options.pending_bytes_max = 4; });
  Of(1).hold = true;
  Write(2, "aaa");
  Write(2, "bb");
  Write(3, "cc");
  EXPECT_EQ(FatesAfter(60), (Fates{{"bb", kOverloaded}, {"cc", kOverloaded}}));
  Of(1).hold = false;
  Write(3, "d");
  EXPECT_EQ(FatesAfter(15), (Fates{{"aaa", kApplied}, {"d", kApplied}}));
  EXPECT_EQ(Of(1).machine.state, (FakeState{{2, "aaa"}, {3, "d"}}));
  EXPECT_EQ(Put(Of(1), "four"), kApplied);
}

TEST_F(GroupRequestsTest, HeldProposalExpiresOrMovesToNextLeader) {
  Start();
  Of(1).hold = true;
  Write(2, "expired");
  EXPECT_EQ(FatesAfter(1'100), (Fates{{"expired", kTimedOut}}));
  Write(2, "moved");
  Run(2);
  EXPECT_EQ(At(1).accounts().at("bytes of forwarded proposals"), 5u);
  At(1).TransferLeadership(k3, 0, Record("transfer"));
  EXPECT_EQ(FatesAfter(50), (Fates{{"moved", kApplied}, {"transfer", kApplied}}));
  EXPECT_EQ(Of(1).machine.stamps, 0);
}

TEST_F(GroupRequestsTest, RequestsInFlightSurviveLeadershipTransfer) {
  Start();
  Of(1).machine.cold = {2};
  Write(1, "before");
  Run(10);
  At(1).TransferLeadership(k3, 0, Record("transfer"));
  At(2).ReadBarrier(0, Record("read"));
  Write(1, "after");
  EXPECT_EQ(FatesAfter(200), (Fates{{"transfer", kApplied}, {"read", kApplied}}));
  Of(1).machine.Warm();
  EXPECT_EQ(FatesAfter(30), (Fates{{"before", kApplied}, {"after", kApplied}}));
}

TEST_F(GroupRequestsTest, ProposalSentToFormerLeaderBlocksLaterOnesForOneElectionTimeout) {
  Start();
  Run(300);
  network_.deaf = {k2, k1};
  Write(2, "lost");
  At(1).TransferLeadership(k3, 0, [](Fate) {});
  Run(50);
  network_.Cut(k1, k2);
  Write(2, "later");
  EXPECT_EQ(FatesAfter(350), Fates{});
  EXPECT_EQ(FatesAfter(120), (Fates{{"lost", kLeaderLost}, {"later", kApplied}}));
}

TEST_F(GroupRequestsTest, LeaderThatLosesQuorumFailsItsProposalsImmediately) {
  Start();
  network_.mute = {k1};
  Write(1, "lost");
  RunUntil([this] { return !Of(1).leads(); });
  EXPECT_EQ(fates_, (Fates{{"lost", kLeaderLost}}));
}

TEST_F(GroupRequestsTest, FullApplyQueueDropsAppendsButNotHeartbeats) {
  Start([](GroupOptions& options) { options.apply_queue_bytes_max = 1 + ApplyQueue::kEntryOverheadBytes; });
  Of(2).machine.cold = {2};
  for (const char* command : {"a", "b", "c"}) {
    Write(2, command);
    Run(20);
  }
  EXPECT_EQ(fates_, (Fates{{"c", kOverloaded}}));
  Fill(1);
  Run(900);
  EXPECT_EQ(At(2).decided(), LogIndex(3));
  EXPECT_EQ(At(2).leadership().leader, k1);
}

TEST_F(GroupRequestsTest, CongestedPeerGetsNoEntriesAndIsNotTheSuccessor) {
  Start();
  network_.congested = {k2};
  Fill(1);
  Run(60);
  EXPECT_EQ(At(2).decided(), LogIndex(1));
  EXPECT_TRUE(Of(1).snapshots().host().IsCongested(k2));
  EXPECT_FALSE(Of(1).snapshots().host().IsCongested(k3));
  EXPECT_EQ(At(1).Successor(), k3);
  network_.Cut(k1, k3);
  EXPECT_EQ(At(1).Successor(), k2);
  network_.congested.clear();
  Run(110);
  EXPECT_EQ(At(2).decided(), LogIndex(2));
  At(1).ChangeMembers({{k1, k3}, {}, {k2}}, 0, [](Fate) {});
  Run(10);
  EXPECT_EQ(At(1).Successor(), std::nullopt);
}

TEST_F(GroupRequestsTest, PeerIsGoneFromRefusedConnectionUntilNextLink) {
  Start();
  At(1).OnLinkRefused(k2);
  network_.Cut(k1, k2);
  EXPECT_EQ(Of(1).snapshots().last_link_down, k2);
  EXPECT_FALSE(At(1).progress().at(k2).gone);
  At(1).OnLinkRefused(k2);
  EXPECT_TRUE(At(1).progress().at(k2).gone);
  network_.Link(k1, k2);
  EXPECT_FALSE(At(1).progress().at(k2).gone);
  Of(1).Crash();
  for (const int id : {2, 3}) At(id).OnLinkRefused(k1);
  Run(300);
  EXPECT_NE(Leader(), nullptr) << "the followers need not wait for the election timeout";
}

TEST_F(GroupRequestsTest, FollowerPollsBusyLeaderUntilThatLeaderResigns) {
  Start();
  for (const int to : {1, 3}) Deliver(k2, to, Rouse{});
  EXPECT_EQ(SentAfter(1), "3>2 not-leading;");
  network_.deaf = {k1, k2};
  Run(100);
  const auto polls = [this](ReplicaId leader) {
    ++network_.busy_notices[leader];
    return SentAfter(100).find("2>" + std::to_string(leader.value) + " rouse") != std::string::npos;
  };
  EXPECT_TRUE(polls(k1));
  Deliver(k1, 2, NotLeading{});
  EXPECT_FALSE(polls(k1));
  At(1).TransferLeadership(k3, 0, [](Fate) {});
  Run(100);
  network_.deaf = {k3, k2};
  Run(100);
  EXPECT_TRUE(polls(k3));
}

TEST_F(GroupRequestsTest, PausedFollowersKeepLeaderOnlyWhileLinked) {
  network_.pause_tolerance_ns = kSecond;
  Start();
  network_.mute = {k2, k3};
  EXPECT_EQ(SentAfter(900), "");
  network_.mute.clear();
  Run(60);
  EXPECT_TRUE(Of(1).leads());
  network_.Detach(k2);
  network_.Detach(k3);
  Run(700);
  EXPECT_FALSE(Of(1).leads());
}

TEST_F(GroupRequestsTest, HashHistoryKeepsNewestOddMultipleOfEachPowerOfTwo) {
  int calls = 0;
  Start([&calls](GroupOptions& options) { options.on_applied = [&calls] { ++calls; }; });
  EXPECT_EQ(calls, 3) << "each member has applied one entry";
  Fill(10, 1);
  std::vector<std::uint64_t> indexes;
  for (const HashPoint& point : At(1).StateHashes()) indexes.push_back(point.index.value);
  EXPECT_EQ(indexes, (std::vector<std::uint64_t>{11, 10, 8, 4}));
}

TEST_F(GroupRequestsTest, QuiescedGroupSetsNoTimersAndWakesForRequests) {
  StartQuiesced();
  Run(1'000);
  EXPECT_EQ(executor_.waiting(), 0u);
  Write(2, "write");
  EXPECT_EQ(QuiescedAfter(0), "13");
  EXPECT_EQ(QuiescedAfter(20), "");
  EXPECT_EQ(wakes_, 3);
  EXPECT_EQ(QuiescedAfter(200), "123");
  At(3).ReadBarrier(0, Record("read"));
  EXPECT_EQ(QuiescedAfter(0), "12");
  EXPECT_EQ(QuiescedAfter(200), "123");
  At(1).TransferLeadership(k2, 0, Record("transfer"));
  EXPECT_EQ(QuiescedAfter(0), "23");
  EXPECT_EQ(FatesAfter(20), (Fates{{"write", kApplied}, {"read", kApplied}, {"transfer", kApplied}}));
}

TEST_F(GroupRequestsTest, QuiescedReplicaWakesForPeerMessagesAndLinkChanges) {
  StartQuiesced();
  const ForwardedProposal proposal{{k2, Incarnation(1), ProposalId(1)}, Bytes("x")};
  for (const PeerMessage& message : std::vector<PeerMessage>{Rouse{}, SnapshotFrame{}, proposal}) {
    sent_.clear();
    Deliver(k2, 1, message);
    EXPECT_EQ(QuiescedAfter(0), "23");
    EXPECT_EQ(SentAfter(200), "1>2 lull;1>3 lull;");
  }
  network_.Cut(k1, k2);
  EXPECT_EQ(QuiescedAfter(0), "13");
  network_.Link(k1, k2);
  EXPECT_EQ(QuiescedAfter(0), "3");
}

TEST_F(GroupRequestsTest, PendingWorkPreventsQuiescing) {
  StartQuiesced();
  for (const int id : {1, 2}) {
    Of(1).hold = true;
    Write(id, std::to_string(id));
    Run(1);
    At(2).Abandon();
    EXPECT_EQ(QuiescedAfter(300), "") << id;
    Of(1).hold = false;
    EXPECT_EQ(QuiescedAfter(200), "123") << id;
  }
  may_quiesce_ = false;
  At(1).Wake();
  EXPECT_EQ(QuiescedAfter(300), "");
  may_quiesce_ = true;
  Of(1).machine.cold = {4};
  Put(Of(2), "cold");
  fates_.clear();
  At(1).ReadBarrier(0, Record("read"));
  EXPECT_EQ(FatesAfter(1'100), (Fates{{"read", kTimedOut}}));
}

TEST_F(GroupRequestsTest, QuiescedLeaderThatIsQuarantinedTransfersLeadership) {
  StartQuiesced();
  Of(1).machine.Flush();
  Of(1).files.files = {{1, {}}, {2, {}}};
  network_.Cut(k1, k3);
  At(1).Quarantine();
  Run(120);
  EXPECT_TRUE(Of(2).leads());
  EXPECT_EQ(QuiescedAfter(300), "123");
  EXPECT_EQ(Of(1).files.files.size(), 1u) << "quiescing removes the snapshot that is flushed";
}

TEST_F(GroupRequestsTest, ReleaseAllKeepsEntriesThatAreUnflushedOrNeededByLivePeer) {
  Start([](GroupOptions& options) { options.liveness_ns = 200 * kMillisecond; });
  for (const int id : {2, 3}) {
    const LogIndex match = At(1).decided();
    network_.Cut(k1, ReplicaId(id));
    Fill(2, 1);
    Of(1).files.files = {{match.value, {}}};
    ReleaseAll(1);
    EXPECT_TRUE(Of(1).files.files.empty());
    EXPECT_EQ(At(1).status().log_first, match.Next());
    EXPECT_TRUE(Of(1).snapshots().host().LogFollows(match));
    Fill(1, 1);
    Run(400);  // The peer stops counting as live, and the leader withdraws its KeepLog at the next sweep.
    At(1).ReleaseAll();
    EXPECT_EQ(At(1).status().log_first.value, match.value + 3);
    EXPECT_FALSE(Of(1).snapshots().host().LogFollows(match.Next()));
    network_.Link(k1, ReplicaId(id));
    Run(200);
    EXPECT_EQ(At(id).status().snapshots_installed, 1u);
    EXPECT_EQ(At(id).status().log_first, At(1).decided().Next());
    EXPECT_EQ(At(id).messages_dropped(), 0u);
  }
}

TEST_F(GroupRequestsTest, InstallingReplicaServesNothingAndRefusesOtherSnapshots) {
  Start([](GroupOptions& options) { options.liveness_ns = 0; });
  SnapshotHost& host = Of(2).snapshots().host();
  EXPECT_EQ(host.WhyNot(LogIndex(1), false), "it is not needed any more");
  EXPECT_EQ(host.WhyNot(LogIndex(2), true), "it is not needed any more");
  Of(2).snapshots().disk_full = true;
  EXPECT_EQ(host.WhyNot(LogIndex(2), false), "");
  network_.Cut(k1, k2);
  Fill(2);
  ReleaseAll(1);
  Of(2).snapshots().hold_loads = true;
  network_.Link(k1, k2);
  At(2).ReadBarrier(0, Record("read"));
  // Between the arrival and the next pump, the core's log starts above the applied index.
  for (int task = 0; task < 1'000 && !At(2).installing(); ++task) {
    const auto meta = At(2).MetaNow();
    ASSERT_TRUE(!meta || meta->last == LogIndex(1));
    executor_.RunFirst();
  }
  EXPECT_EQ(FatesAfter(20), (Fates{{"read", kSteppedAside}}));
  EXPECT_FALSE(At(1).progress().at(k3).snapshot);
  EXPECT_FALSE(At(2).MetaNow());
  EXPECT_TRUE(At(2).StateHashes().empty());
  EXPECT_EQ(host.WhyNot(LogIndex(9), false), "the disk is full");
  Of(2).snapshots().disk_full = false;
  EXPECT_EQ(host.WhyNot(LogIndex(9), false), "another one is being installed");
}

TEST_F(GroupRequestsTest, ReplicaWithLostKeyspaceNeedsSnapshotThatReachesItsLog) {
  Start();
  Fill(2);
  ReleaseAll(2);
  Fill(2);
  Of(2).Crash();
  Of(2).machine.Lose();
  ASSERT_TRUE(Of(2).Start().ok());
  EXPECT_EQ(At(2).status().log_first, LogIndex(4));
  EXPECT_EQ(Of(2).snapshots().host().WhyNot(LogIndex(2), true), "the log begins later");
  EXPECT_EQ(Of(2).snapshots().host().WhyNot(LogIndex(3), true), "");
  Run(100);
  EXPECT_EQ(Of(2).machine.state, Of(1).machine.state);
  Of(2).Crash();
  Of(2).machine.Lose();
  network_.configure = [](GroupOptions& options) { options.make_snapshots = nullptr; };
  EXPECT_EQ(Of(2).Start().code(), StatusCode::kDataLoss);
  network_.configure = [](GroupOptions& options) { options.core.heartbeat_ticks = 0; };
  EXPECT_EQ(Of(2).Start().code(), StatusCode::kInvalidArgument);
  Of(2).machine.Install(LogIndex(6), {});
  EXPECT_NE(Of(2).Start().message().find("the log ends with entry 5"), std::string::npos);
}

TEST_F(GroupRequestsTest, EntriesAppliedBeforeRestartAreStillReleased) {
  Start();
  Fill(6, 450);
  Run(10);
  Of(2).machine.Flush();
  Of(2).Crash();
  ASSERT_TRUE(Of(2).Start().ok());
  Flush();
  for (const int id : {2, 3}) EXPECT_EQ(At(id).status().log_first, LogIndex(6)) << "two entries make up 1 KiB";
}

TEST_F(GroupRequestsTest, StatusReportsSnapshotTraffic) {
  Begin(1);
  Of(1).snapshots().reported_traffic = {1, 2, 3};
  EXPECT_EQ(At(1).status().snapshot_bytes_sent, 1u);
  EXPECT_EQ(At(1).status().snapshot_bytes_received, 2u);
  EXPECT_EQ(At(1).status().snapshot_sending_ns, 3u);
}

TEST_F(GroupRequestsTest, GroupWorksWithoutOptionalHooksAndKeepsItsLog) {
  Start([](GroupOptions& options) {
    options.core = std::exchange(options, {}).core;
    options.sleep_after_ticks = 10;
  });
  EXPECT_EQ(Put(Of(2), "x"), kApplied);
  Deliver(k2, 1, SnapshotFrame{});
  ReleaseAll(1);
  EXPECT_EQ(At(1).status().log_first, LogIndex(1));
  network_.Cut(k2, k3);
  EXPECT_EQ(QuiescedAfter(300), "123");
}

TEST_F(GroupRequestsTest, ProposalRefusedForLackOfSpaceOrAsDamagedEntersNoLog) {
  Start();
  EXPECT_EQ(Put(Of(2), "damaged"), kNotCapable);
  Of(1).refuse = kNoRoom;
  for (const int id : {1, 2}) EXPECT_EQ(Put(Of(id), "x"), kNoRoom);
  Run(20);
  EXPECT_EQ(At(1).decided(), LogIndex(1));
}

TEST_F(GroupRequestsTest, ReadIsSentImmediatelyAndRetriedEarlyOnlyIfLeaderReconnects) {
  Start([](GroupOptions& options) {
    if (options.core.self == k2) options.core.election_ticks = 100;
  });
  At(2).ReadBarrier(0, Record("read"));
  EXPECT_EQ(FatesAfter(3), (Fates{{"read", kApplied}}));
  network_.mute = {k2};
  At(2).ReadBarrier(0, Record("retried"));
  Run(1);
  network_.mute.clear();
  network_.Link(k2, k3);
  EXPECT_EQ(FatesAfter(650), Fates{});
  network_.Link(k2, k1);
  EXPECT_EQ(FatesAfter(100), (Fates{{"retried", kApplied}}));
}

TEST_F(GroupRequestsTest, QuarantinedLeaderWithoutLinkedVoterStaysAwake) {
  Start([](GroupOptions& options) {
    options.core.initial = {{k1}, {}, {k2, k3}};
    options.sleep_after_ticks = 10;
  });
  At(1).Quarantine();
  EXPECT_EQ(QuiescedAfter(300), "");
}

TEST_F(GroupRequestsTest, SoleVoterWithLostKeyspaceStartsFromLocalSnapshotOrIfMembersWereAdded) {
  Begin(1);
  Fill(1);
  ReleaseAll(1);
  Of(1).files.files[2] = {At(1).MetaNow().value(), Of(1).machine.state};
  const auto restart = [this] {
    Fill(1);
    Of(1).Crash();
    Of(1).machine.Lose();
    return Of(1).Start().ok();
  };
  ASSERT_TRUE(restart());
  RunUntil([this] { return Of(1).machine.state.size() == 2; });
  Of(1).files.files.clear();
  At(1).ChangeMembers({{k1}, {}, {k2}}, 0, [](Fate) {});
  ASSERT_TRUE(restart());
  EXPECT_TRUE(At(1).installing());
}

TEST_F(GroupRequestsTest, RemovalOfInitialMemberIsReportedOnce) {
  int removals = 0;
  Start([&removals](GroupOptions& options) {
    options.on_removed = [&removals] { ++removals; };
    options.core.initial = {{k1, k3}, {}, {k2}};
  });
  At(3).ChangeMembers({{k1, k3}, {}, {}}, 0, Record("change"));
  EXPECT_EQ(FatesAfter(100), (Fates{{"change", kApplied}}));
  EXPECT_EQ(removals, 1);
}

}  // namespace
}  // namespace quorate::replica
