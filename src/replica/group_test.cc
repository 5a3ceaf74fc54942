// Three members, each the shipped group, log and Raft core on a disk that forgets, with a state machine that has a
// flushed image: what is released, what is sent instead, and what a crash or a lost keyspace leaves.
#include "replica/group.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "env/disk_testing.h"
#include "env/memory_disk.h"
#include "replica/group_cluster_testing.h"
#include "replica/group_testing.h"
#include "replica/peer_message.h"
#include "wal/log.h"

namespace quorate::replica {
namespace {

// A client's watches then say so before its answer does.
TEST_F(GroupTest, WhatWasAppliedIsToldBeforeTheAnswersThatRevealIt) {
  Begin(3);
  for (Member* member : {Leader(), &Follower()}) {
    bool written = false;
    bool read = false;
    member->group().Propose("put", 0, [&](const ProposeResult& result) {
      written = true;
      EXPECT_GE(member->told, result.index);
      member->group().ReadBarrier(0, [&, index = result.index](Fate fate) {
        read = fate == Fate::kApplied;
        EXPECT_GE(member->told, index);
      });
    });
    RunUntil([&] { return written && read; });
  }
}

TEST_F(GroupTest, NothingIsReleasedBeforeTheMachineHasFlushedIt) {
  Begin(1);
  Fill(40);
  RunFor(kSecond);
  EXPECT_EQ(Of(1).group().status().log_first, LogIndex(1));
  Flush();
  EXPECT_GT(Of(1).group().status().log_first, LogIndex(30));
  Of(1).Crash();
  ASSERT_TRUE(Of(1).Start().ok());
  RunUntil([this] { return Leader() != nullptr; });
  EXPECT_EQ(Of(1).machine.state.size(), answered_);
}

TEST_F(GroupTest, AFollowerThatIsAwayPinsNoMoreThanTheCapAndComesBackByASnapshot) {
  Begin(3);
  Member& away = Follower();
  away.Crash();
  Fill(8);
  Flush();
  EXPECT_EQ(Leader()->group().status().log_first, LogIndex(1));
  Fill(60);
  Flush();
  EXPECT_GT(Leader()->group().status().log_first, LogIndex(40));
  ASSERT_TRUE(away.Start().ok());
  ExpectAllEqual();
  EXPECT_EQ(away.group().status().snapshots_installed, 1u);
  EXPECT_FALSE(away.machine.executed_while_installing);
}

TEST_F(GroupTest, ALeaderTellsHowFarEachOfTheOthersIs) {
  Begin(3);
  Fill(3);
  RunUntil([this] {
    const auto progress = Leader()->group().progress();
    return progress.size() == 2 && progress.begin()->second.match == Leader()->group().status().applied &&
           progress.rbegin()->second.match == Leader()->group().status().applied;
  });
}

TEST_F(GroupTest, AFollowerWithinTheCapGetsEntriesAndNoSnapshot) {
  Begin(3);
  Member& away = Follower();
  away.Crash();
  Fill(12);
  Flush();
  ASSERT_TRUE(away.Start().ok());
  ExpectAllEqual();
  EXPECT_EQ(away.group().status().snapshots_installed, 0u);
}

TEST_F(GroupTest, ColdDataHoldsAMembersExecutionButNeitherItsAcknowledgementsNorTheCluster) {
  Begin(3);
  Fill(3);
  for (auto& member : members_) {
    if (member.get() == Leader()) continue;
    for (std::uint64_t i = 5; i < 20; ++i) member->machine.cold.insert(i);
  }
  const consensus::Leadership before = Leader()->group().status().leadership;
  Fill(5);
  EXPECT_EQ(Leader()->group().status().leadership, before);
  for (auto& member : members_) member->machine.Warm();
  ExpectAllEqual();
  for (auto& member : members_) EXPECT_FALSE(member->machine.executed_cold);
}

TEST_F(GroupTest, AFollowerThatExecutesTooSlowlyHoldsABoundedQueueAndCatchesUpLater) {
  Begin(3);
  Member& slow = Follower();
  for (std::uint64_t i = 1; i < 1'000; ++i) slow.machine.cold.insert(i);
  Fill(300);
  EXPECT_LE(slow.group().status().apply_queue_bytes, 80u << 10);
  EXPECT_EQ(Put(slow, "refused"), Fate::kOverloaded);
  slow.machine.Warm();
  ExpectAllEqual();
}

TEST_F(GroupTest, ALeaderThatExecutesTooSlowlyRefusesAlsoWhatIsForwarded) {
  Begin(3);
  for (std::uint64_t i = 1; i < 1'000; ++i) Leader()->machine.cold.insert(i);
  Member& follower = Follower();
  Fate fate = Fate::kApplied;
  for (int i = 0; i < 300 && fate == Fate::kApplied; ++i) fate = Put(follower, std::string(500, 'x'));
  EXPECT_EQ(fate, Fate::kOverloaded);
  Leader()->machine.Warm();
  ExpectAllEqual();
}

TEST_F(GroupTest, WhatTheDiskHasNotTakenYetIsBounded) {
  Begin(1);
  Of(1).disk.SetLatency([](const std::string&, std::uint64_t) { return kSecond / 5; });
  std::map<Fate, int> fates;
  for (int i = 0; i < 100; ++i) {
    Of(1).group().Propose(std::string(1'000, 'x'), 0, [&fates](const ProposeResult& result) { ++fates[result.fate]; });
    Step();
  }
  EXPECT_GT(fates[Fate::kOverloaded], 20);
  RunFor(5 * kSecond);
  EXPECT_EQ(fates[Fate::kOverloaded] + fates[Fate::kApplied], 100);
  EXPECT_LE(fates[Fate::kApplied], 66);
}

TEST_F(GroupTest, WhileFlushingIsBehindProposalsWaitAtTheLeaderAndAreExecutedAfterwards) {
  Begin(3);
  Member& leader = *Leader();
  Member& follower = Follower();
  leader.hold = true;
  std::vector<Fate> fates;
  for (Member* member : {&leader, &follower}) {
    member->group().Propose("held", 0, [&fates](const ProposeResult& result) { fates.push_back(result.fate); });
  }
  RunFor(2 * kSecond);
  EXPECT_TRUE(fates.empty());
  leader.hold = false;
  RunUntil([&fates] { return fates.size() == 2; });
  EXPECT_EQ(fates, (std::vector<Fate>{Fate::kApplied, Fate::kApplied}));
  ExpectAllEqual();
}

TEST_F(GroupTest, WhatWaitsLongerThanItMayIsAnsweredAndEnteredNoLog) {
  Begin(3);
  Member& leader = *Leader();
  Member& follower = Follower();
  leader.hold = true;
  std::optional<Fate> fate;
  leader.group().Propose("held", 0, [&fate](const ProposeResult& result) { fate = result.fate; });
  RunFor(8 * kSecond);
  EXPECT_EQ(fate, Fate::kNoLeader);  // it was sent to nobody
  EXPECT_EQ(Put(follower, std::string(1 << 20, 'x')), Fate::kTimedOut);
  leader.hold = false;
  EXPECT_EQ(Put(follower, "x"), Fate::kApplied);
  ExpectAllEqual();
}

// Else its clients, and the publication of its name, would wait for as long as others write more than it can flush.
TEST_F(GroupTest, AFollowerWhoseFlushingIsBehindIsHeardAllTheSame) {
  Begin(3);
  Follower().hold = true;
  EXPECT_EQ(Put(Follower(), "x"), Fate::kApplied);
  ExpectAllEqual();
}

TEST_F(GroupTest, AFullDiskOfTheLeaderIsSaidToWhoeverAsks) {
  Begin(3);
  Leader()->refuse = Fate::kNoRoom;
  EXPECT_EQ(Put(*Leader(), "x"), Fate::kNoRoom);
  EXPECT_EQ(Put(Follower(), "x"), Fate::kNoRoom);
  Leader()->refuse.reset();
  EXPECT_EQ(Put(Follower(), "x"), Fate::kApplied);
}

TEST_F(GroupTest, WhatIsForwardedAndCannotBeExecutedEntersNoLogAndItsSenderIsTold) {
  Begin(3);
  Fill(1);
  const LogIndex before = Leader()->group().status().commit;
  const std::uint64_t dropped = Leader()->group().messages_dropped();
  EXPECT_EQ(Put(Follower(), "damaged"), Fate::kNotCapable);
  EXPECT_EQ(Leader()->group().messages_dropped(), dropped + 1);
  EXPECT_EQ(Leader()->group().status().commit, before);
  Leader()->hold = true;  // what waits is looked at as well
  EXPECT_EQ(Put(Follower(), "damaged"), Fate::kNotCapable);
}

TEST_F(GroupTest, AMachineThatCannotGoOnIsReportedOnce) {
  Begin(3);
  Member& old = Follower();
  old.machine.cold.insert(old.machine.applied().value + 1);
  old.machine.halt = Status(StatusCode::kUnimplemented, "too old");
  Fill(5);
  RunFor(kSecond);
  EXPECT_EQ(old.failures, std::vector<std::string>{"too old"});
  EXPECT_TRUE(Leader()->failures.empty());
}

TEST_F(GroupTest, WhatNoMemberSendsIsDroppedAndCountedAndDisturbsNobody) {
  Begin(3);
  Fill(5);
  Member& leader = *Leader();
  Member& sender = Follower();
  const ReplicaId other(6 - leader.id().value - sender.id().value);
  const Bytes proposal = EncodePeerMessage(GroupId(1), ForwardedProposal{{other, Incarnation(1), ProposalId(9)}, {}});
  const std::vector<std::pair<std::string, Bytes>> cases{
      {"nothing", Bytes()},
      {"garbage", Bytes(std::string(500, '\x7f'))},
      {"another version", Bytes(std::string("\2\1\1", 3))},
      {"another kind", Bytes(std::string("\1\1\x63", 3))},
      {"another group", EncodePeerMessage(GroupId(2), CoreMessage{Bytes(std::string("x"))})},
      {"a core's message that is none", EncodePeerMessage(GroupId(1), CoreMessage{Bytes(std::string(40, '\xee'))})},
      {"a core's message of no bytes", EncodePeerMessage(GroupId(1), CoreMessage{})},
      {"a proposal that is cut off", Bytes(std::string("\1\1\2\x80", 4))},
      {"a proposal in another's name", proposal},
      {"a change in another's name",
       EncodePeerMessage(GroupId(1),
                         ForwardedChange{{other, Incarnation(1), ProposalId(9)}, {{ReplicaId(1)}, {}, {}}})},
      {"a piece of no snapshot", EncodePeerMessage(GroupId(1), SnapshotFrame{Bytes(std::string("?"))})},
  };
  std::uint64_t dropped = leader.group().messages_dropped();
  for (const auto& [what, frame] : cases) {
    network_.Send(sender.id(), leader.id(), frame);
    RunFor(2'000'000);
    EXPECT_EQ(leader.group().messages_dropped(), dropped + 1) << what;
    dropped = leader.group().messages_dropped();
  }
  EXPECT_TRUE(leader.leads());
  Fill(5);
  ExpectAllEqual();
  EXPECT_EQ(leader.machine.state.size(), answered_);
}

TEST_F(GroupTest, ARefusalByAnotherThanWhomItWasSentToCountsForNothing) {
  Begin(3);
  Member& leader = *Leader();
  Member& proposer = Follower();
  const ReplicaId other(6 - leader.id().value - proposer.id().value);
  std::optional<Fate> fate;
  proposer.group().Propose("put once", 0, [&fate](const ProposeResult& result) { fate = result.fate; });
  for (std::uint64_t id = 1; id <= 3; ++id) {
    network_.Send(other, proposer.id(), EncodePeerMessage(GroupId(1), ProposalRefused{Incarnation(1), ProposalId(id)}));
  }
  RunUntil([&fate] { return fate.has_value(); });
  EXPECT_EQ(fate, Fate::kApplied);
  RunFor(kSecond);
  EXPECT_EQ(leader.machine.state.size(), 1u) << "it was sent again, and executed twice";
}

TEST_F(GroupTest, ATransferIsAnsweredWhenTheOtherLeads) {
  Begin(3);
  Member& leader = *Leader();
  const std::optional<ReplicaId> to = leader.group().Successor();
  ASSERT_TRUE(to);
  std::optional<Fate> fate;
  leader.group().TransferLeadership(*to, 0, [&fate](Fate f) { fate = f; });
  RunUntil([&fate] { return fate.has_value(); });
  EXPECT_EQ(*fate, Fate::kApplied);
  EXPECT_EQ(leader.group().status().leadership.leader, to);
  fate.reset();
  leader.group().TransferLeadership(leader.id(), 0, [&fate](Fate f) { fate = f; });
  RunUntil([&fate] { return fate.has_value(); });
  EXPECT_EQ(*fate, Fate::kNoLeader);
}

TEST_F(GroupTest, ThroughATransferEachMembersProposalsAreExecutedOnceAndInOrder) {
  Begin(3);
  std::map<Member*, std::vector<LogIndex>> executed;
  std::size_t open = 0;
  for (std::size_t number = 0; number < 300; ++number, Step()) {
    if (number % 60 == 30) Leader()->group().TransferLeadership(*Leader()->group().Successor(), 0, [](Fate) {});
    for (auto& member : members_) {
      executed[member.get()].emplace_back();
      ++open;
      member->group().Propose("put " + std::to_string(answered_++), 0,
                              [&, number, at = member.get()](const ProposeResult& result) {
                                EXPECT_EQ(result.fate, Fate::kApplied);
                                executed[at][number] = result.index;
                                --open;
                              });
    }
  }
  RunUntil([&] { return open == 0; });
  for (const auto& [member, indexes] : executed) EXPECT_TRUE(std::ranges::is_sorted(indexes));
  ExpectAllEqual();
  EXPECT_EQ(Of(1).machine.state.size(), answered_);
}

TEST_F(GroupTest, WhatAFormerLeaderNeitherPassedOnNorRefusedIsGivenUpAndHoldsNobodyUpForLong) {
  Begin(3);
  Fill(2);
  Member& leader = *Leader();
  Member& proposer = Follower();
  network_.deaf = {proposer.id(), leader.id()};
  leader.group().TransferLeadership(ReplicaId(6 - leader.id().value - proposer.id().value), 0, [](Fate) {});
  std::optional<Fate> lost;
  proposer.group().Propose("put lost", 0, [&lost](const ProposeResult& result) { lost = result.fate; });
  RunUntil([&] { return !leader.leads() && Leader() != nullptr; });
  EXPECT_EQ(Put(proposer, "put later"), Fate::kApplied);
  EXPECT_EQ(lost, Fate::kLeaderLost);
}

TEST_F(GroupTest, WhatASilentLeaderWasSentIsGivenUpAsSoonAsItIsLeft) {
  Begin(3);
  Fill(2);
  const ReplicaId leader = Leader()->id();
  Member& proposer = Follower();
  network_.deaf = {leader, proposer.id()};
  std::optional<Fate> fate;
  proposer.group().Propose("put", 0, [&fate](const ProposeResult& result) { fate = result.fate; });
  network_.Cut(leader, ReplicaId(6 - leader.value - proposer.id().value));
  RunUntil([&] { return proposer.group().leadership().leader != leader; });
  EXPECT_EQ(fate, Fate::kLeaderLost);
}

TEST_F(GroupTest, ATransferHasFailedWhenAThirdMemberLeads) {
  Begin(3);
  Member& leader = *Leader();
  const ReplicaId to = Follower().id();
  const ReplicaId third(6 - leader.id().value - to.value);
  network_.Cut(leader.id(), to);
  Fill(3);  // who lacks them cannot win
  std::optional<Fate> fate;
  leader.group().TransferLeadership(to, clock_.now_ns + 60 * kSecond, [&fate](Fate f) { fate = f; });
  network_.Cut(leader.id(), third);
  RunUntil([&] { return Of(third.value).leads(); });
  network_.Link(leader.id(), third);
  RunUntil([&fate] { return fate.has_value(); });
  EXPECT_EQ(*fate, Fate::kLeaderLost);
  EXPECT_EQ(leader.group().status().leadership.leader, third);
}

TEST_F(GroupTest, TheSuccessorIsWhoHasMost) {
  Begin(3);
  Fill(1);
  RunFor(kSecond / 10);  // all of them have it
  const ReplicaId leader = Leader()->id();
  const ReplicaId nearest(leader == ReplicaId(1) ? 2 : 1), behind(leader == ReplicaId(3) ? 2 : 3);
  network_.Cut(leader, behind);
  Fill(3);
  EXPECT_EQ(Leader()->group().Successor(), nearest);
  network_.Link(leader, behind);
  EXPECT_EQ(Of(leader.value).group().Successor(), nearest);
}

TEST_F(GroupTest, ALostKeyspaceIsFilledFromTheLeaderAlthoughTheLogIsGood) {
  Begin(3);
  Fill(60);
  Flush();
  Member& victim = Follower();
  RunUntil([&victim] { return victim.group().status().log_first > LogIndex(40); });
  victim.Crash();
  victim.machine.Lose();
  Fill(3);
  ASSERT_TRUE(victim.Start().ok());
  EXPECT_TRUE(victim.group().status().installing);
  std::optional<Fate> read;
  victim.group().ReadBarrier(0, [&read](Fate f) { read = f; });
  RunUntil([&read] { return read.has_value(); });
  EXPECT_EQ(*read, Fate::kNotReady);
  ExpectAllEqual();
  EXPECT_FALSE(victim.group().status().installing);
  EXPECT_EQ(victim.group().status().snapshots_installed, 1u);
}

// The quorum needs member 1, and member 1 needs a snapshot that only member 2 can make.
TEST_F(GroupTest, ZabLeaderWithoutAKeyspaceTransfersLeadershipIfItsQuorumNeedsASnapshot) {
  network_.protocol = consensus::Protocol::kZab;
  Begin(4);
  Fill(3);
  Of(1).Crash();
  RunUntil([this] { return Leader() != nullptr; });
  Fill(60);
  Flush();
  RunUntil([this] { return Of(3).group().status().log_first > LogIndex(20); });
  Fill(3);  // These writes make the release of the log durable.
  RunFor(kSecond / 2);
  for (const std::uint64_t id : {2, 3, 4}) Of(id).Crash();
  Of(3).machine.Lose();
  for (const std::uint64_t id : {1, 2, 3}) ASSERT_TRUE(Of(id).Start().ok());

  // Members 2 and 3 have the same history, so the higher id wins.
  RunUntil([this] { return Of(3).group().leadership().role == consensus::Role::kLeader; });
  ASSERT_TRUE(Of(3).group().installing());
  ASSERT_FALSE(Of(3).leads());

  ASSERT_NO_FATAL_FAILURE(RunUntil([this] { return Of(2).leads(); }));
  EXPECT_EQ(Put(Of(2), "after"), Fate::kApplied);
  for (const std::uint64_t id : {1, 3}) RunUntil([&] { return Of(id).machine.state == Of(2).machine.state; });
  EXPECT_GE(Of(2).machine.state.size(), answered_);
}

TEST_F(GroupTest, LeaderWithoutSpaceToLoadASnapshotLetsAnotherMemberLead) {
  Begin(3);
  Member& victim = Follower();
  victim.Crash();
  Fill(60);
  Flush();
  ASSERT_TRUE(victim.Start().ok());
  victim.snapshots().hold_loads = true;
  RunUntil([&victim] { return victim.snapshots().held != nullptr; });
  Fill(3);
  Leader()->group().TransferLeadership(victim.id(), 0, [](Fate) {});
  RunUntil([&victim] { return victim.leads(); });
  victim.snapshots().disk_full = true;
  RunUntil([&victim] { return !victim.leads(); });
  EXPECT_TRUE(victim.group().status().installing);
}

TEST_F(GroupTest, MembersWithoutSpaceDoNotPassTheLeadershipBetweenThemselves) {
  Begin(5);
  Leader()->group().TransferLeadership(ReplicaId(5), 0, [](Fate) {});
  RunUntil([this] { return Of(5).leads(); });
  for (const std::uint64_t id : {1, 2}) Of(id).Crash();
  Fill(60);
  Flush();
  for (const std::uint64_t id : {1, 2}) {
    ASSERT_TRUE(Of(id).Start().ok());
    Of(id).snapshots().hold_loads = true;
    RunUntil([&] { return Of(id).snapshots().held != nullptr; });
  }
  Fill(3);
  Of(5).group().TransferLeadership(ReplicaId(1), 0, [](Fate) {});
  RunUntil([this] { return Of(1).leads(); });
  for (const std::uint64_t id : {1, 2}) Of(id).snapshots().disk_full = true;
  RunUntil([this] { return Of(3).leads() || Of(4).leads() || Of(5).leads(); });
  EXPECT_TRUE(Of(1).group().status().installing && Of(2).group().status().installing);
}

TEST_F(GroupTest, QuarantinedLeaderTriesAnotherVoterIfTheFirstDoesNotTakeOver) {
  Begin(3);
  for (const std::uint64_t offset : {0, 1}) {
    Fill(1);
    Member& victim = *Leader();
    std::vector<ReplicaId> others = victim.group().membership().voters;
    std::erase(others, victim.id());
    network_.deaf = {victim.id(), others[offset]};
    victim.group().Quarantine();
    RunUntil([&] { return Of(others[1 - offset].value).leads(); });
    network_.deaf = {};
    victim.Crash();
    ASSERT_TRUE(victim.Start().ok());
  }
}

TEST_F(GroupTest, QuarantinedLeaderStopsLeadingAndServingButStillVotes) {
  Begin(3);
  Fill(3);
  Member& victim = *Leader();
  victim.group().Quarantine();
  std::optional<Fate> read, write;
  victim.group().ReadBarrier(0, [&read](Fate fate) { read = fate; });
  victim.group().Propose("refused", 0, [&write](const ProposeResult& result) { write = result.fate; });
  RunUntil([&] { return read && write && Leader() != nullptr && Leader() != &victim; });
  EXPECT_EQ(*read, Fate::kNotReady);
  EXPECT_EQ(*write, Fate::kNotReady);

  for (const std::uint64_t id : {1, 2, 3}) {
    if (&Of(id) != &victim && &Of(id) != Leader()) Of(id).Crash();
  }
  write.reset();
  Leader()->group().Propose("with its vote", 0, [&write](const ProposeResult& result) { write = result.fate; });
  RunUntil([&write] { return write.has_value(); });
  EXPECT_EQ(*write, Fate::kApplied);
}

TEST_F(GroupTest, FollowersWaitForABusyLeaderButNotForever) {
  Begin(3);
  Fill(1);
  const ReplicaId leader = Leader()->id();
  Group& follower = Follower().group();
  network_.mute = {leader};
  RunWhileBusy(network_.mute, 9 * kSecond);
  EXPECT_EQ(follower.leadership().leader, leader);
  RunWhileBusy(network_.mute, 4 * kSecond);
  ASSERT_NE(Leader(), nullptr);
  EXPECT_NE(follower.leadership().leader, leader);
}

TEST_F(GroupTest, ALeaderWaitsForBusyFollowersUntilTheirNoticesEnd) {
  Begin(3);
  Member& leader = *Leader();
  network_.mute = {ReplicaId(1), ReplicaId(2), ReplicaId(3)};
  network_.mute.erase(leader.id());
  RunWhileBusy(network_.mute, 3 * kSecond);
  EXPECT_TRUE(leader.leads());
  RunFor(kSecond);
  EXPECT_FALSE(leader.leads());
}

TEST_F(GroupTest, ALeaderThatHearsNoQuorumStepsDownDespiteABusyFollower) {
  Begin(5);
  Member& leader = *Leader();
  for (auto& member : members_) network_.mute.insert(member->id());
  network_.mute.erase(leader.id());
  RunWhileBusy({Follower().id()}, kSecond);
  EXPECT_FALSE(leader.leads());
}

TEST_F(GroupTest, FollowersDoNotWaitForABusyLeaderThatHasSteppedDown) {
  Begin(3);
  Member& former = *Leader();
  for (auto& member : members_) network_.mute.insert(member->id());
  network_.mute.erase(former.id());
  RunUntil([&former] { return !former.leads(); });
  network_.mute.clear();
  RunWhileBusy({former.id()}, 2 * kSecond);
  EXPECT_NE(Leader(), nullptr);
}

TEST_F(GroupTest, SilentPeersAreToleratedForALimitedTimeAndOnlyWhileLinked) {
  network_.pause_tolerance_ns = 5 * kSecond;
  Begin(3);
  const ReplicaId leader = Leader()->id();
  Group& follower = Follower().group();
  network_.mute = {ReplicaId(1), ReplicaId(2), ReplicaId(3)};
  RunFor(4'900 * kMillisecond);
  EXPECT_TRUE(Of(leader.value).leads());
  EXPECT_EQ(follower.leadership().leader, leader);
  RunFor(kSecond);
  EXPECT_EQ(Leader(), nullptr);
  EXPECT_EQ(follower.leadership().leader, std::nullopt);
  network_.mute.clear();
  RunFor(2 * kSecond);
  ASSERT_NE(Leader(), nullptr);
  Leader()->Crash();
  RunFor(2 * kSecond);
  EXPECT_NE(Leader(), nullptr);
}

TEST_F(GroupTest, ALostKeyspaceOfTheOnlyMemberIsReplayedOrNamesTheWayBack) {
  Begin(1);
  Fill(3);
  Of(1).Crash();
  Of(1).machine.Lose();
  ASSERT_TRUE(Of(1).Start().ok());
  RunUntil([this] { return Leader() != nullptr && Of(1).machine.state.size() == answered_; });
  Fill(60);
  Flush();
  Of(1).Crash();
  Of(1).machine.Lose();
  const Status status = Of(1).Start();
  EXPECT_EQ(status.code(), StatusCode::kDataLoss);
  EXPECT_NE(status.message().find("quorate snapshot restore"), std::string::npos);
}

TEST_F(GroupTest, AKeyspaceThatIsAheadOfTheLogIsRefused) {
  Begin(1);
  Fill(3);
  Of(1).Crash();
  Of(1).machine.Install(LogIndex(50), {});
  const Status status = Of(1).Start();
  EXPECT_EQ(status.code(), StatusCode::kDataLoss);
}

TEST_F(GroupTest, MembersAreAddedAndRemovedThroughAnyMemberAndALeaderThatIsRemovedHearsOfIt) {
  Begin(4, 3);
  Fill(3);
  const auto change = [this](Member& through, consensus::Membership target) {
    std::optional<Fate> fate;
    through.group().ChangeMembers(std::move(target), 0, [&fate](Fate f) { fate = f; });
    RunUntil([&fate] { return fate.has_value(); });
    return *fate;
  };
  const ReplicaId one(1), two(2), three(3), four(4);
  EXPECT_EQ(change(Follower(), {{one, two, three, four}, {}, {}}), Fate::kRefused) << "it has not caught up";
  EXPECT_EQ(change(Follower(), {{one, two, three}, {}, {four}}), Fate::kApplied);
  RunUntil([this] { return Leader()->group().progress().at(ReplicaId(4)).caught_up; });
  EXPECT_EQ(change(Follower(), {{one, two, three, four}, {}, {}}), Fate::kApplied);
  Member& leader = *Leader();
  Member& staying = Follower();
  consensus::Membership without{{one, two, three, four}, {}, {}};
  std::erase(without.voters, leader.id());
  change(staying, without);  // its answer may be that the leader is lost: it is
  RunUntil([&] { return leader.removed && Leader() != nullptr && Leader() != &leader; });
  EXPECT_EQ(Leader()->group().membership(), without);
  EXPECT_FALSE(staying.removed);
  EXPECT_EQ(Put(staying, "x"), Fate::kApplied);
}

TEST_F(GroupTest, ALearnerThatIsRemovedHearsOfIt) {
  Begin(4, 3);
  Fill(1);
  const consensus::Membership without = Leader()->group().membership();
  consensus::Membership with = without;
  with.learners = {ReplicaId(4)};
  for (const consensus::Membership& target : {with, without}) {
    EXPECT_FALSE(Of(4).removed);
    std::optional<Fate> fate;
    Leader()->group().ChangeMembers(target, 0, [&fate](Fate f) { fate = f; });
    RunUntil([&fate] { return fate.has_value(); });
    EXPECT_EQ(*fate, Fate::kApplied);
    RunUntil([&] { return Of(4).group().status().applied == Leader()->group().status().applied; });
  }
  EXPECT_TRUE(Of(4).removed);
}

TEST_F(GroupTest, LearnerThatJoinedByASnapshotHearsOfItsRemoval) {
  Begin(4, 3);
  Of(4).Crash();
  const consensus::Membership without = Leader()->group().membership();
  const auto change = [this](const consensus::Membership& target) {
    std::optional<Fate> fate;
    Leader()->group().ChangeMembers(target, 0, [&fate](Fate f) { fate = f; });
    RunUntil([&fate] { return fate.has_value(); });
    EXPECT_EQ(fate, Fate::kApplied);
  };
  Fill(1);
  change({without.voters, {}, {ReplicaId(4)}});
  Fill(70);
  Flush();
  ASSERT_TRUE(Of(4).Start().ok());
  const auto caught_up = [this] { return Of(4).group().status().applied == Leader()->group().status().applied; };
  RunUntil(caught_up);
  ASSERT_EQ(Of(4).group().status().snapshots_installed, 1U);
  Fill(1);  // The leader sends entries only after it has heard of the installation.
  RunUntil(caught_up);
  // The leader announces the commit only to a member that has acknowledged the entry, so the voters must be slower.
  Member& follower = Follower();
  follower.Crash();
  Follower().Crash();
  Leader()->group().ChangeMembers(without, 0, [](Fate) {});
  RunFor(20'000'000);
  EXPECT_FALSE(Of(4).removed);
  ASSERT_TRUE(follower.Start().ok());
  RunUntil([this] { return Of(4).removed; });
}

// Crashes, cut links, slow flushes, cold data and lost keyspaces in any order: nothing answered is lost, and in the end
// all have the same.
class RandomGroupTest : public GroupTest, public ::testing::WithParamInterface<std::uint64_t> {
 protected:
  std::uint64_t Draw(std::uint64_t below) {  // xorshift64*
    state_ ^= state_ >> 12;
    state_ ^= state_ << 25;
    state_ ^= state_ >> 27;
    return (state_ * 0x2545f4914f6cdd1dULL >> 33) % below;
  }
  Member& Any() { return *members_[Draw(members_.size())]; }
  void Act() {
    Member& member = Any();
    switch (Draw(12)) {
      case 0:
        member.Crash(Draw(2) == 0 ? env::Survival::kNothing : env::Survival::kPrefix);
        break;
      case 1:
      case 2:
        if (!member.running()) Restart(member);
        break;
      case 3:
      case 4:
        member.machine.Flush();
        break;
      case 5:
        network_.Cut(member.id(), Any().id());
        break;
      case 6:
        Relink(member, Any());
        break;
      case 7:
        for (std::uint64_t i = 0; i < 20; ++i) member.machine.cold.insert(member.machine.applied().value + 2 + i);
        break;
      case 8:
        member.machine.Warm();
        break;
      case 9:
        if (Draw(4) == 0) LoseKeyspace(member);
        break;
      default:
        if (member.running()) PutSome(member);
    }
  }
  void PutSome(Member& member) {
    for (std::uint64_t i = Draw(12); i > 0; --i) {
      const std::string command = "put " + std::to_string(++asked_) + std::string(Draw(900), 'x');
      member.group().Propose(command, 0, [this, command](const ProposeResult& result) {
        if (result.fate == Fate::kApplied) answered_commands_[result.index.value] = command;
      });
    }
  }
  // Of one member at a time: two of three have what was answered, and what the log has released.
  void LoseKeyspace(Member& member) {
    for (auto& other : members_) {
      if (other.get() != &member && lost_ == other->id() && !CaughtUp(*other)) return;
    }
    member.Crash();
    member.machine.Lose();
    lost_ = member.id();
  }
  bool CaughtUp(Member& member) const {
    return member.running() && !member.group().status().installing &&
           member.machine.flushed() >= member.group().status().log_first;
  }
  void Restart(Member& member) {
    member.machine.Warm();
    const Status status = member.Start();
    ASSERT_TRUE(status.ok()) << status.message();
  }
  void Relink(Member& a, Member& b) {
    if (&a == &b) return;
    network_.Cut(a.id(), b.id());
    network_.Link(a.id(), b.id());
  }
  void Heal() {
    for (auto& member : members_) {
      if (!member->running()) Restart(*member);
    }
    for (std::size_t i = 0; i < members_.size(); ++i) {
      for (std::size_t j = i + 1; j < members_.size(); ++j) Relink(*members_[i], *members_[j]);
    }
    for (auto& member : members_) member->machine.Warm();
  }

  std::uint64_t state_ = 0;
  std::uint64_t asked_ = 0;
  ReplicaId lost_;
  std::map<std::uint64_t, std::string> answered_commands_;
};

TEST_P(RandomGroupTest, NothingAnsweredIsLostAndAllEndEqual) {
  state_ = GetParam() * 0x9e3779b97f4a7c15ULL + 1;
  Begin(3);
  for (int i = 0; i < 600; ++i) {
    Act();
    RunFor((1 + Draw(60)) * 1'000'000);
    if (HasFatalFailure()) return;
  }
  Heal();
  Fate last = Fate::kTimedOut;
  for (int i = 0; i < 10 && last != Fate::kApplied; ++i) {  // the leader may still change
    RunUntil([this] { return Leader() != nullptr; });
    last = Put(*Leader(), "last");
  }
  EXPECT_EQ(last, Fate::kApplied);
  ExpectAllEqual();
  EXPECT_GT(answered_commands_.size(), 20u);
  for (auto& member : members_) {
    for (const auto& [index, command] : answered_commands_) ASSERT_EQ(member->machine.state[index], command) << index;
    EXPECT_FALSE(member->machine.executed_cold || member->machine.executed_while_installing);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomGroupTest, ::testing::Range<std::uint64_t>(1, 61));

// The log says that the state is the snapshot's, and the machine does not have it yet.
TEST_F(GroupTest, ACrashBetweenTheInstallationInTheLogAndTheLoadIsMadeUpForFromTheLocalFile) {
  Begin(3);
  Member& victim = Follower();
  victim.Crash();
  Fill(60);
  Flush();
  ASSERT_TRUE(victim.Start().ok());
  victim.snapshots().hold_loads = true;
  RunUntil([&victim] { return victim.snapshots().held != nullptr; });
  Fill(3);
  EXPECT_TRUE(victim.machine.state.empty());
  victim.Crash();
  ASSERT_TRUE(victim.Start().ok());
  EXPECT_TRUE(victim.group().status().installing);
  EXPECT_FALSE(victim.snapshots().wanted);
  ExpectAllEqual();
  EXPECT_EQ(victim.snapshots().loads, 1);
  EXPECT_TRUE(victim.files.files.size() <= 1);
}

TEST_F(GroupTest, WithoutTheLocalFileTheLeaderIsAskedAgain) {
  Begin(3);
  Member& victim = Follower();
  victim.Crash();
  Fill(60);
  Flush();
  ASSERT_TRUE(victim.Start().ok());
  victim.snapshots().hold_loads = true;
  RunUntil([&victim] { return victim.snapshots().held != nullptr; });
  victim.Crash();
  victim.files.files.clear();
  ASSERT_TRUE(victim.Start().ok());
  EXPECT_TRUE(victim.group().status().installing);
  ExpectAllEqual();
}

// The disk of a member that installs a snapshot stops at each of its operations in turn.
TEST_F(GroupTest, ACrashAtAnyStepOfAnInstallationLeavesTheOldStateOrTheNew) {
  Begin(3);
  Member& victim = Follower();
  int installed = 0;
  for (std::uint64_t step = 1; step <= 14; ++step) {
    victim.Crash();
    Fill(30);
    for (auto& member : members_) {
      if (member.get() != &victim) member->machine.Flush();
    }
    RunFor(kSecond / 2);
    ASSERT_TRUE(victim.Start().ok()) << step;
    victim.disk.StopAfter(step);
    for (int turn = 0; turn < 2'000 && !victim.disk.stopped(); ++turn) Step();
    RunFor(20'000'000);
    installed += victim.group().status().snapshots_installed > 0 ? 1 : 0;
    victim.Crash(step % 2 == 0 ? env::Survival::kPrefix : env::Survival::kNothing);
    ASSERT_TRUE(victim.Start().ok()) << step;
    ExpectAllEqual();
    ASSERT_FALSE(victim.machine.executed_while_installing) << step;
  }
  EXPECT_GT(installed, 0);
}

}  // namespace
}  // namespace quorate::replica
