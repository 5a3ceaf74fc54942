// Tests what a Zab node does outside the paper's steps: recovery, timers, quiescence, broken sessions, lagging
// followers and leadership transfer.
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consensus/impossible.h"
#include "consensus/zab/node_testing.h"

namespace quorate::consensus::zab {
namespace {

// ---- Recovery and input validation

TEST_F(ZabNodeTest, RestoredSnapshotSuppliesTheHardState) {
  Start({{}, Meta(5, 2, {1, 4}), {}, LogIndex(5)});
  EXPECT_EQ(HardStateIn(one_->writes.at(0)), (HardState{{2, {}}, Epoch(2), LogIndex(5), {Ids({1, 4}), {}, {}}}));
}

TEST_F(ZabNodeTest, InconsistentDiskIsDataLoss) {
  const auto hard = DiskWithThreeEntries(0).hard_state;
  for (const auto& [disk, error] : std::vector<std::pair<Recovered, std::string>>{
           {{Bytes("junk"), {}, {}, {}}, "does not decode"},
           {{{}, {}, {MakeEntry(1, 1)}, {}}, "no zab hard state"},
           {{{}, {}, {}, LogIndex(1)}, "no zab hard state"},
           {{{}, Meta(1, 1), {MakeEntry(2, 1)}, LogIndex(1)}, "no zab hard state"},
           {{hard, Meta(1, 1), {MakeEntry(3, 1)}, LogIndex(1)}, "3 follows 1"},
           {{hard, {}, {}, LogIndex(1)}, "known to be decided"},
           {{hard, Meta(2, 1), {}, LogIndex(1)}, "below the snapshot"},
           {{hard, Meta(1, 1, {2, 1}), {}, LogIndex(1)}, "members are damaged"}}) {
    const Status status = MakeCore(Protocol::kZab, options_, disk).status();
    EXPECT_EQ(status.code(), StatusCode::kDataLoss) << error;
    EXPECT_TRUE(status.message().ends_with(error)) << status.message();
  }
}

TEST_F(ZabNodeTest, AppliedEntriesAreCommittedAndEvictedAtStartup) {
  options_.log_cache_bytes = 0;
  Recovered disk = DiskWithThreeEntries(0);
  disk.applied = LogIndex(2);
  Start(disk);
  EXPECT_EQ(Stat("commit"), "2");
  EXPECT_EQ(Stat("first_cached_index"), "3");
}

TEST_F(ZabNodeTest, OutdatedHostReportsAreIgnored) {
  Start(DiskWithThreeEntries(3));
  for (const std::uint64_t index : {3, 2}) {
    one_->Step(Applied{LogIndex(index)});
    one_->Step(SnapshotTaken{Meta(index, 1)});
  }
  one_->Step(SnapshotSent{ReplicaId(2), Meta(3, 1), true});
  one_->Step(LogLoaded{LogIndex(1), {}});
  EXPECT_EQ(Stat("applied"), "3");
  EXPECT_EQ(Stat("snapshot_index"), "3");
}

TEST_F(ZabNodeTest, MalformedAndStaleMessagesAreCountedInEveryRole) {
  for (const auto& start : std::vector<std::function<void()>>{[&] { Start(); }, [&] { StartLeader({2}); },
                                                              [&] { StartFollower(Phase::kActive); }}) {
    start();
    one_->Step(Receive{ReplicaId(2), LinkId(1), Bytes("junk")});
    one_->HearLeader(1, true);
    EXPECT_EQ(Stat("malformed_messages"), "2");
    one_->HearLeader(9, true);    // No link.
    one_->Hear(3, 1, 1, Ack{});   // No session.
    one_->Hear(2, 1, 1, Ping{});  // The wrong direction for the leader, and the wrong epoch for the follower.
    one_->Hear(2, 3, 1, Pong{});  // The reverse.
    EXPECT_EQ(Stat("stale_messages"), "4");
  }
}

#ifndef QUORATE_BUGS  // That build aborts on an impossible message.
TEST_F(ZabNodeTest, ImpossibleEpochOrRoundIsDropped) {
  StartLeader();
  one_->HearVote(2, {}, 2 * kLeapMax);
  one_->HearVote(2, VoteFor(2, 2 * kLeapMax, {}));
  one_->Hear(2, 0, 2, CEpoch{{2 * kLeapMax, {}}});
  one_->Hear(2, 2 * kLeapMax, 1, Ack{});
  From(2, Pong{ReadRound(1)});
  EXPECT_EQ(Stat("malformed_messages"), "5");
  EXPECT_EQ(Stat("state.2"), "active");
}

TEST_F(ZabNodeTest, ImpossibleHistoryEndsSessionAndLeavesLogUnchanged) {
  const Entry change = ChangeEntry(4, 3, {Ids({1, 4}), {}, {}});  // Skips the joint configuration.
  for (const auto& stream :
       std::vector<std::vector<Body>>{{Trunc{}},
                                      {Snap{At(5, 4)}},
                                      {Diff{At(3, 1), {change}}, NewLeader{At(4, 3)}},
                                      {NewLeader{At(3, 1)}, Propose{At(3, 1), LogIndex(4), {change}}}}) {
    StartFollower(Phase::kPromised);
    one_->Step(SnapshotReceived{ReplicaId(2), Meta(5, 4)});
    for (const Body& body : stream) FromLeader(body);
    EXPECT_EQ(Stat("malformed_messages"), "1");
    EXPECT_EQ(Stat("broken_sessions"), "1");
    EXPECT_EQ(Stat("last_index"), "3");
  }
}

TEST_F(ZabNodeTest, StagedTruncationIsRejectedIfEntriesCommitMeanwhile) {
  StartFollower(Phase::kPromised);
  FromLeader(Trunc{At(1, 1)});
  one_->Step(SnapshotReceived{ReplicaId(3), Meta(2, 1)});
  FromLeader(NewLeader{At(1, 1)});
  EXPECT_FALSE(one_->Last<AckLeader>(2));
}

TEST_F(ZabNodeTest, NominationFromAnotherEpochIsDropped) {
  StartFollower(Phase::kActive);
  FromLeader(Handover{VoteFor(3, 4, At(3, 1))});
  EXPECT_TRUE(one_->leadership.established);
}
#endif

// ---- Election

TEST_F(ZabNodeTest, UnansweredNotificationsBackOffUntilTheVoteChanges) {
  Start();
  // After the first timeout, the node abstains and begins a new round.
  for (const int interval : {10, 10, 20, 40, 80, 160, 160}) {
    one_->Forget();
    EXPECT_EQ(Deadline(), interval);
    one_->Ticks(interval - 1);
    EXPECT_TRUE(one_->sent.empty());
    one_->Ticks(1);
    EXPECT_TRUE(one_->Last<Notification>(2));
  }
  one_->HearVote(2, {}, 3);
  EXPECT_EQ(Deadline(), 10);
}

TEST_F(ZabNodeTest, QuorumWaitsOneHeartbeatForRefusedPeerThatIsBack) {
  for (const auto& come_back : std::vector<std::function<void()>>{[&] { Connect(3); }, [&] { one_->HearVote(3, {}); },
                                                                  [&] { one_->Hear(3, 0, 1, CEpoch{}); }}) {
    Start();
    Refuse(3);
    come_back();
    one_->HearVote(2, one_->OwnVote());
    EXPECT_EQ(Deadline(), 1);
    EXPECT_EQ(TicksUntilRoleChanges(), 2);
  }
}

TEST_F(ZabNodeTest, VoteAndSessionEndWithTheirLink) {
  for (const bool replaced : {false, true}) {
    Start();
    one_->HearVote(2, one_->OwnVote());
    replaced ? Connect(2) : Disconnect(2);
    one_->Ticks(3);
    EXPECT_EQ(Stat("role"), "looking");
    EXPECT_EQ(Stat("round"), "1");
    StartLeader();
    replaced ? Connect(2) : Disconnect(2);
    EXPECT_EQ(Stat("state.2"), "absent");
    one_->Forget();
    one_->Ticks(2);
    EXPECT_EQ(one_->Last<Notification>(2) != nullptr, replaced);
  }
}

TEST_F(ZabNodeTest, ElectionRestartsWhenTheCandidateDisconnects) {
  Start();
  one_->HearVote(2, VoteFor(2, 0, {}));
  Disconnect(2);
  EXPECT_EQ(one_->OwnVote().leader, ReplicaId(1));
}

TEST_F(ZabNodeTest, UnknownPeerIsTrustedOnlyWithNewerConfiguration) {
  for (const State state : {State::kLooking, State::kLeading}) {
    Start({{}, Meta(2, 1), {}, LogIndex(2)});
    for (const std::uint64_t config : {1, 2, 3}) {
      one_->Forget();
      one_->Hear(6, 0, 0, Notification{state, false, 1, VoteFor(6, 1, At(3, 1)), At(config, 1)});
      EXPECT_EQ(one_->sent.empty(), config < 3);
    }
  }
}

TEST_F(ZabNodeTest, FollowerStaysOnlyWhileItsLeaderLeadsOrIsAboutTo) {
  const auto stays = [&](Phase phase, State state, std::uint64_t round, std::uint64_t candidate) {
    StartFollower(phase);
    one_->Hear(2, 0, 0, Notification{state, false, round, VoteFor(candidate, 0, {}), {}});
    EXPECT_EQ(one_->To<CEpoch>(2).size(), 1u);
    return Stat("role") == "following";
  };
  EXPECT_TRUE(stays(Phase::kJoining, State::kLooking, 1, 2));
  EXPECT_FALSE(stays(Phase::kJoining, State::kLooking, 2, 2));
  EXPECT_FALSE(stays(Phase::kJoining, State::kLooking, 1, 3));
  EXPECT_FALSE(stays(Phase::kActive, State::kLooking, 1, 2));
  EXPECT_FALSE(stays(Phase::kActive, State::kFollowing, 1, 3));
  EXPECT_TRUE(stays(Phase::kActive, State::kLeading, 1, 2));
}

TEST_F(ZabNodeTest, RoundGoesOnIfTheChosenLeaderHasHeardABetterVote) {
  Start();
  one_->HearVote(2, VoteFor(2, 0, {}));
  TicksUntilRoleChanges();
  ASSERT_EQ(Stat("role"), "following");

  one_->HearVote(2, VoteFor(3, 0, {}));
  const Notification told = one_->Body<Notification>(3);
  EXPECT_EQ(told.round, 1u);
  EXPECT_EQ(told.vote.leader, ReplicaId(3));
}

// ---- Follower

TEST_F(ZabNodeTest, RefusedConnectionToLeaderShortensTheTimeoutOnce) {
  StartFollower(Phase::kActive);
  Refuse(3);
  EXPECT_EQ(Deadline(), 12);
  Refuse(2);
  EXPECT_EQ(Deadline(), 2);
  one_->Ticks(1);
  Refuse(2);
  EXPECT_EQ(TicksUntilRoleChanges(), 1);
  EXPECT_EQ(Stat("early_elections"), "1");
}

TEST_F(ZabNodeTest, ContactWithLeaderOrWakeRestoresTheFullTimeout) {
  for (const auto& contact :
       std::vector<std::function<void()>>{[&] { FromLeader(NewEpoch{}); }, [&] { one_->Step(Wake{}); },
                                          [&] {
                                            Connect(2);
                                            one_->HearLeader(2, true);
                                          }}) {
    StartFollower(Phase::kJoining);
    one_->Ticks(11);
    Refuse(2);
    EXPECT_EQ(Deadline(), 1);
    contact();
    EXPECT_EQ(TicksUntilRoleChanges(), 12);
  }
}

TEST_F(ZabNodeTest, OutOfOrderMessageEndsFollowerSessionAndCommitsNothing) {
  const std::vector<Entry> next{MakeEntry(4, 3)};
  for (const auto& [phase, stream] :
       std::vector<std::pair<Phase, std::vector<Body>>>{{Phase::kPromised, {Trunc{At(2, 1)}, Trunc{At(1, 1)}}},
                                                        {Phase::kPromised, {Diff{At(2, 1), next}}},
                                                        {Phase::kPromised, {NewLeader{At(2, 1)}}},
                                                        {Phase::kPromised, {Snap{At(6, 2)}}},
                                                        {Phase::kPromised, {Snap{At(5, 3)}}},
                                                        {Phase::kPromised, {UpToDate{LogIndex(3)}}},
                                                        {Phase::kPromised, {Propose{At(3, 1), LogIndex(4), next}}},
                                                        {Phase::kAccepted, {NewEpoch{}}},
                                                        {Phase::kAccepted, {Trunc{At(2, 1)}}},
                                                        {Phase::kAccepted, {Snap{At(5, 2)}}},
                                                        {Phase::kAccepted, {Diff{At(3, 1), next}}},
                                                        {Phase::kAccepted, {NewLeader{At(3, 1)}}},
                                                        {Phase::kAccepted, {UpToDate{LogIndex(4)}}},
                                                        {Phase::kAccepted, {Commit{LogIndex(3)}}},
                                                        {Phase::kAccepted, {Handover{VoteFor(3, 3, {})}}},
                                                        {Phase::kActive, {Inform{At(2, 1), next}}},
                                                        {Phase::kActive, {Propose{At(3, 1), LogIndex(5), next}}}}) {
    SCOPED_TRACE(stream.back().index());
    StartFollower(phase);
    one_->Step(SnapshotReceived{ReplicaId(2), Meta(5, 2)});
    for (const Body& body : stream) FromLeader(body);
    EXPECT_EQ(Stat("broken_sessions"), "1");
    EXPECT_EQ(Stat("commit"), "1");
    EXPECT_EQ(Deadline(), 1) << "the next tick opens a new session";
  }
}

TEST_F(ZabNodeTest, EntriesCarryTheCommitIndexOnlyAfterUpToDate) {
  const std::vector<Entry> next{MakeEntry(4, 3)};
  for (const Body& body : std::vector<Body>{Propose{At(3, 1), LogIndex(4), next}, Inform{At(3, 1), next}}) {
    for (const Phase phase : {Phase::kAccepted, Phase::kActive}) {
      StartFollower(phase);
      FromLeader(body);
      EXPECT_EQ(Stat("commit"), phase == Phase::kActive ? "4" : "1");
    }
  }
}

TEST_F(ZabNodeTest, FollowerPromisesHigherEpochInTheSameSession) {
  StartFollower(Phase::kPromised);
  one_->Hear(2, 4, 1, NewEpoch{});
  EXPECT_EQ(Stat("accepted_epoch"), "4");
}

TEST_F(ZabNodeTest, EndOfSessionFailsForwardedAndNewReads) {
  for (const auto& end : std::vector<std::function<void()>>{[&] { FromLeader(Restart{}); },
                                                            [&] { FromLeader(UpToDate{}); }, [&] { Connect(2); },
                                                            [&] { Disconnect(2); }, [&] { one_->HearVote(2, {}); }}) {
    StartFollower(Phase::kActive);
    Read();
    end();
    Read();
    EXPECT_EQ(one_->failed_reads.size(), 2u);
    FromLeader(Ping{});
    EXPECT_FALSE(one_->Last<Pong>(2));
  }
}

TEST_F(ZabNodeTest, ForwardedReadFailsIfRejectedOrUnansweredForElectionTimeout) {
  StartFollower(Phase::kActive);
  Read();
  FromLeader(ReadReply{one_->Body<ReadRequest>(2).id, std::nullopt});
  Read();
  EXPECT_EQ(Deadline(), 1);
  one_->Ticks(9);
  EXPECT_EQ(one_->failed_reads.size(), 1u);
  one_->Ticks(1);
  EXPECT_EQ(one_->failed_reads.size(), 2u);
}

TEST_F(ZabNodeTest, StagedSnapshotSurvivesNewSessionsUntilAnotherArrives) {
  StartFollower(Phase::kPromised);
  const auto staged = [&] {
    one_->Follow(2);
    FromLeader(NewEpoch{});
    return one_->Body<AckEpoch>(2).staged;
  };
  one_->Step(SnapshotReceived{ReplicaId(2), Meta(5, 2)});
  FromLeader(Snap{At(5, 2)});
  Connect(2);
  EXPECT_EQ(staged(), At(5, 2));
  TicksUntilRoleChanges();
  EXPECT_EQ(staged(), At(5, 2));
  one_->Step(SnapshotReceived{ReplicaId(2), Meta(6, 2)});
  Connect(2);
  EXPECT_EQ(staged(), Zxid());
}

TEST_F(ZabNodeTest, InstalledSnapshotIsTheLastValidOneAndReplacesTheMembers) {
  StartFollower(Phase::kPromised);
  const SnapshotMeta valid = Meta(5, 2, {1, 2, 4});
  for (const auto& meta : {valid, Meta(1, 2), Meta(6, 2, {}), Meta(6, 2, {2, 1}), Meta(kNumberMax + 1, 2)}) {
    one_->Step(SnapshotReceived{ReplicaId(2), meta});
  }
  const Membership grown{valid.members.voters, {}, Ids({5})};
  FromLeader(Snap{At(5, 2)});
  FromLeader(Diff{At(5, 2), {ChangeEntry(6, 2, grown)}});
  FromLeader(NewLeader{At(6, 2)});
  EXPECT_EQ(one_->membership, grown);
  EXPECT_EQ(HardStateIn(one_->writes.back()).bootstrap, valid.members);
}

TEST_F(ZabNodeTest, SnapshotOfLoggedEntriesCommitsThemExceptOnLeader) {
  StartUnestablishedLeader(DiskWithThreeEntries(1));
  one_->Step(SnapshotReceived{ReplicaId(2), Meta(2, 1)});
  EXPECT_EQ(one_->Decided(), "1/1");
  TicksUntilRoleChanges();
  one_->Step(SnapshotReceived{ReplicaId(2), Meta(2, 1)});
  EXPECT_EQ(one_->Decided(), "1/1 2/1");
  one_->Follow(2);
  FromLeader(NewEpoch{});
  FromLeader(Snap{At(2, 1)});
  EXPECT_EQ(Stat("broken_sessions"), "1") << "a snapshot of committed entries is never installed";
}

TEST_F(ZabNodeTest, TruncationRevertsUncommittedMembershipChange) {
  Recovered disk = DiskWithThreeEntries(1);
  disk.log[2] = ChangeEntry(3, 1, {Ids({1, 2, 3}), {}, Ids({4})});
  StartFollower(Phase::kPromised, disk);
  FromLeader(Trunc{At(2, 1)});
  FromLeader(NewLeader{At(2, 1)});
  EXPECT_EQ(one_->membership, options_.initial);
}

TEST_F(ZabNodeTest, NomineeThatIsNoVoterOrHasUnknownEntriesGetsNoVote) {
  for (const Vote& vote : {VoteFor(4, 3, At(3, 1)), VoteFor(3, 3, At(4, 3))}) {
    StartFollower(Phase::kActive);
    FromLeader(Handover{vote});
    EXPECT_EQ(one_->OwnVote(), VoteFor(1, 3, At(3, 1)));
  }
}

TEST_F(ZabNodeTest, LearnerObservesAndIgnoresNomination) {
  options_.self = ReplicaId(4);
  StartFollower(Phase::kActive, {{}, Meta(3, 1), {}, LogIndex(3)});
  one_->HearVote(3, {});
  EXPECT_EQ(one_->Body<Notification>(3).state, State::kObserving);
  FromLeader(Handover{VoteFor(3, 3, At(3, 1))});
  EXPECT_EQ(one_->OwnVote(), Vote());
}

TEST_F(ZabNodeTest, FollowerQuiescesOnlyIfActiveAndIdle) {
  StartFollower(Phase::kAccepted, DiskWithThreeEntries(3));
  one_->Apply();
  EXPECT_FALSE(MayQuiesce());
  FromLeader(UpToDate{});
  EXPECT_TRUE(MayQuiesce());
  one_->StepInBatch(Quiesce{});
  Read();
  EXPECT_FALSE(one_->may_quiesce) << "a read arrived in the same batch";
  FromLeader(ReadReply{one_->Body<ReadRequest>(2).id, LogIndex(3)});
  FromLeader(Propose{At(3, 1), LogIndex(4), {ChangeEntry(4, 3, {Ids({1, 2}), Ids({1, 2, 3}), {}})}});
  one_->Persist();
  one_->Apply();
  EXPECT_FALSE(MayQuiesce()) << "a joint configuration";
}

// ---- Leader

class ZabLeaderTest : public ZabNodeTest {
 protected:
  static constexpr std::uint64_t kTwoEntries = 150;  // A limit that the second small entry of a DIFF exceeds.

  // Appends one entry, which replica 2 acknowledges.
  void CommitEntry() {
    one_->Propose("x");
    AcknowledgeAll({2});
  }
  void AcknowledgeAll(const std::vector<std::uint64_t>& peers) {
    one_->Persist();
    one_->Acknowledge(peers, one_->leadership.ballot.number, std::stoull(Stat("last_index")));
  }
  // Commits and applies three entries, which only replica 2 has received. The other followers stay congested.
  void StartWithColdLog(const std::vector<std::uint64_t>& followers) {
    options_.log_cache_bytes = 0;
    StartLeader(followers);
    Congest({followers.begin() + 1, followers.end()});
    for (int i = 0; i < 3; ++i) CommitEntry();
    one_->Apply();
  }
  // Leads with three applied entries of an earlier epoch. Each entry has one byte, and fills a message.
  void StartWithEarlierEpoch() {
    options_.message_bytes_max = 1;
    Start(DiskWithThreeEntries(3));
    one_->Apply();
    one_->Elect({2, 3});
    Admit(2, OutlineOf({1, 1, 1}, 1));
    From(2, AckLeader{});
  }
  void Congest(const std::vector<std::uint64_t>& peers) { one_->Step(Congestion{Ids(peers)}); }
  void TransferTo(std::uint64_t peer) { one_->Step(TransferLeadership{ReplicaId(peer)}); }
};

TEST_F(ZabLeaderTest, QuiescesOnlyIfIdleAndEveryReachableMemberHasAllEntries) {
  StartLeader({2});
  EXPECT_FALSE(MayQuiesce());
  EXPECT_TRUE(MayQuiesce({3}));
  Admit(3);
  EXPECT_FALSE(MayQuiesce());
  From(3, AckLeader{});
  CommitEntry();
  EXPECT_FALSE(MayQuiesce({3})) << "not applied";
  one_->Apply();
  EXPECT_FALSE(MayQuiesce());
  AcknowledgeAll({3});
  EXPECT_TRUE(MayQuiesce());
  one_->StepInBatch(Tick{});
  EXPECT_FALSE(MayQuiesce()) << "the commit index is not written yet";
  Read();
  EXPECT_FALSE(MayQuiesce());
}

TEST_F(ZabLeaderTest, RejectsWritesAndQuiescenceBeforeEstablishedAndDuringTransfer) {
  for (const auto& start : std::vector<std::function<void()>>{[&] { Start(); }, [&] { StartUnestablishedLeader(); },
                                                              [&] { StartLeader({2}); }}) {
    start();
    TransferTo(3);
    one_->Propose("x");
    one_->Change({1, 2});
    EXPECT_EQ(one_->failed.size(), 2u);
    for (const Failed& failed : one_->failed) EXPECT_EQ(failed.reason, FailureReason::kNotLeader);
    EXPECT_EQ(Stat("last_index"), "0");
    EXPECT_FALSE(MayQuiesce({2, 3}));
  }
}

TEST_F(ZabLeaderTest, ProposalOverTheUncommittedLimitIsDroppedUnlessItIsTheOnlyOne) {
  options_.uncommitted_bytes_max = 4;
  StartLeader();
  one_->Propose("oversized");
  AcknowledgeAll({2});
  for (const char* command : {"abc", "de", "f"}) one_->Propose(command);
  ASSERT_EQ(one_->failed.size(), 1u);
  EXPECT_EQ(one_->failed[0].origin.proposal, ProposalId(3));
  EXPECT_EQ(one_->failed[0].reason, FailureReason::kDropped);
  EXPECT_EQ(Stat("last_index"), "3");
}

TEST_F(ZabLeaderTest, SoleVoterReadsImmediatelyAndHasNoDeadline) {
  options_ = OptionsOf(1);
  Start();
  one_->Ticks(1);
  one_->Persist();
  Read();
  EXPECT_EQ(one_->reads.size(), 1u);
  EXPECT_FALSE(one_->core().NextDeadline());
}

TEST_F(ZabLeaderTest, UnsecuredLeaderResignsOneElectionTimeoutAfterWake) {
  Start();
  one_->Elect({2, 3});
  one_->Ticks(4);
  EXPECT_EQ(Deadline(), 2);
  one_->Step(Wake{});
  EXPECT_EQ(Deadline(), 1);
  one_->Ticks(9);
  EXPECT_EQ(Deadline(), 1);
  EXPECT_EQ(TicksUntilRoleChanges(), 1);
}

TEST_F(ZabLeaderTest, WakePostponesQuorumCheckUnlessFollowersHaveLeft) {
  for (const bool left : {false, true}) {
    StartUnestablishedLeader();
    one_->Ticks(3);
    From(2, AckLeader{});  // Restarts the period of the check.
    one_->Ticks(35);
    EXPECT_EQ(Deadline(), 1);
    if (left) one_->HearVote(2, {});
    one_->Step(Wake{});
    EXPECT_EQ(TicksUntilRoleChanges(), left ? 5 : 20);
  }
}

TEST_F(ZabLeaderTest, PongOrNewSessionPassesOneQuorumCheck) {
  for (const bool rejoins : {false, true}) {
    StartLeader();
    one_->Ticks(20);
    rejoins ? one_->Hear(2, 0, 2, CEpoch{}) : From(2, Pong{});
    EXPECT_EQ(TicksUntilRoleChanges(), 40);
  }
}

TEST_F(ZabLeaderTest, UnsecuredEpochRisesForHigherPromiseButNotForItsOwn) {
  Start();
  one_->Elect({2, 3});
  one_->Hear(2, 0, 1, CEpoch{});
  one_->Persist();
  one_->Hear(2, 0, 2, CEpoch{{1, ReplicaId(1)}});
  EXPECT_EQ(Stat("accepted_epoch"), "1");
  EXPECT_FALSE(one_->Last<NewEpoch>(2)->after) << "the leader's promise is already durable";
  one_->Hear(3, 0, 1, CEpoch{{5, ReplicaId(2)}});
  EXPECT_EQ(Stat("accepted_epoch"), "6");
}

TEST_F(ZabLeaderTest, OutOfOrderMessageRestartsTheSession) {
  const AckEpoch promise = EmptyHistory();
  for (const auto& stream : std::vector<std::vector<Body>>{{AckLeader{}},
                                                           {Received{}},
                                                           {promise, promise},
                                                           {promise, AckLeader{}, AckLeader{}},
                                                           {promise, Ack{}},
                                                           {promise, Received{LogIndex(1)}}}) {
    StartLeader({2});
    one_->Hear(3, 0, 1, CEpoch{});
    for (const Body& body : stream) From(3, body);
    EXPECT_TRUE(one_->Last<Restart>(3));
    EXPECT_EQ(Stat("state.3"), "absent");
    EXPECT_EQ(Stat("broken_sessions"), "1");
  }
}

TEST_F(ZabLeaderTest, OlderAckOrPongDoesNotUndoNewerOne) {
  options_ = OptionsOf(5);
  StartLeader();
  CommitEntry();
  Read();
  for (const Body& body : std::vector<Body>{Pong{ReadRound(1)}, Pong{}, Ack{}}) From(2, body);
  AcknowledgeAll({3});
  From(3, Pong{ReadRound(1)});
  EXPECT_EQ(one_->Decided(), "1/1");
  EXPECT_EQ(one_->reads.size(), 1u);
}

TEST_F(ZabLeaderTest, ResignationRejectsUnconfirmedReadsOfCurrentSessions) {
  options_.initial.voters = Ids({1, 2, 3, 4});  // One follower's request is then no quorum.
  StartLeader();
  for (const std::uint64_t peer : {2, 3}) From(peer, ReadRequest{});
  Admit(3);
  From(2, Pong{ReadRound(2)});
  From(3, Pong{ReadRound(2)});  // Confirms nothing before ACK-LD.
  TicksUntilRoleChanges();
  EXPECT_FALSE(one_->Body<ReadReply>(2).index);
  EXPECT_FALSE(one_->Last<ReadReply>(3));
}

TEST_F(ZabLeaderTest, ColdEntriesAreLoadedOnceAndKeptUntilSent) {
  options_.message_bytes_max = options_.inflight_messages_max = 1;
  options_.initial.learners = Ids({4});
  StartWithColdLog({2});
  Admit(4, OutlineOf({1, 1, 1}, 1));
  Admit(3);
  ASSERT_EQ(one_->loads.size(), 1u);
  EXPECT_EQ(one_->loads[0].first, LogIndex(1));
  one_->Step(LogLoaded{LogIndex(1), one_->decided});
  for (const std::uint64_t index : {1, 2}) {
    EXPECT_EQ(one_->To<Diff>(3).size(), index);
    EXPECT_EQ(Stat("state.3"), "syncing");
    From(3, Received{LogIndex(index)});
  }
  From(3, AckLeader{});
  EXPECT_EQ(one_->loads.size(), 1u);
  Admit(4);
  EXPECT_EQ(one_->loads.size(), 2u) << "the loaded entries were freed";
  one_->Propose("x");
  EXPECT_TRUE(one_->Last<Propose>(3)) << "ACK-LD empties the window, and another peer's load blocks nothing";
}

TEST_F(ZabLeaderTest, FormerLeaderKeepsNoLoadedEntries) {
  for (const bool late : {false, true}) {
    StartWithColdLog({2});
    Admit(3);
    Congest({3});
    if (late) TransferTo(2);
    one_->Step(LogLoaded{LogIndex(1), one_->decided});
    TransferTo(2);
    EXPECT_EQ(Stat("role"), "looking");
    one_->core().CheckInvariants();  // Aborts if a node that does not lead holds loaded entries.
  }
}

TEST_F(ZabLeaderTest, ReleasedEntriesRestartActiveSessionAndSendSnapshotToSyncingOne) {
  options_.initial.learners = Ids({4, 5});
  for (const Event& release :
       std::vector<Event>{SnapshotTaken{{1, LogIndex(1), {1, {}}, options_.initial}}, LogLoaded{LogIndex(1), {}}}) {
    StartWithColdLog({2, 3});
    Admit(4);
    one_->Hear(5, 0, 1, CEpoch{});
    one_->Step(release);
    EXPECT_TRUE(one_->Last<Restart>(3));
    EXPECT_EQ(one_->All<Restart>().size(), 1u);
    ASSERT_EQ(one_->send_snapshot.size(), 1u);
    EXPECT_EQ(one_->send_snapshot[0].to, ReplicaId(4));
  }
}

TEST_F(ZabLeaderTest, SnapshotIsSentOnlyIfCommonPointPrecedesEitherLog) {
  const auto sends_snapshot = [&](std::uint64_t start, std::uint64_t last, Zxid staged) {
    Start({{}, Meta(3, 1), {}, LogIndex(3)});
    one_->Elect({2, 3});
    Admit(2, {Epoch(), LogIndex(start), {{Epoch(1), LogIndex(last)}}, staged});
    EXPECT_EQ(one_->Last<NewLeader>(2) != nullptr, one_->send_snapshot.empty());
    return !one_->send_snapshot.empty();
  };
  EXPECT_FALSE(sends_snapshot(3, 3, {}));
  EXPECT_TRUE(sends_snapshot(4, 4, {}));
  EXPECT_TRUE(sends_snapshot(1, 1, At(2, 1)));
  EXPECT_FALSE(sends_snapshot(1, 1, At(3, 1)));
}

TEST_F(ZabLeaderTest, FailedSnapshotIsRetriedAfterElectionTimeoutAndOutdatedOneImmediately) {
  StartUnestablishedLeader({{}, Meta(3, 1), {}, LogIndex(3)});
  EXPECT_EQ(Deadline(), 2);
  one_->Step(SnapshotSent{ReplicaId(2), Meta(3, 1), false});
  EXPECT_EQ(Deadline(), 2);
  one_->Ticks(2);
  one_->Step(Wake{});  // Shifts the heartbeat, so that the retry is the earliest deadline.
  one_->Ticks(7);
  EXPECT_EQ(Deadline(), 1);
  EXPECT_EQ(one_->send_snapshot.size(), 1u);
  one_->Ticks(1);
  EXPECT_EQ(one_->send_snapshot.size(), 2u);
  one_->Step(SnapshotSent{ReplicaId(2), Meta(2, 1), true});
  EXPECT_EQ(one_->send_snapshot.size(), 3u);
  for (const ReplicaId peer : Ids({2, 2, 3})) one_->Step(SnapshotSent{peer, Meta(3, 1), true});
  EXPECT_EQ(one_->All<Snap>().size(), 1u) << "only the requested snapshot is announced";
}

TEST_F(ZabLeaderTest, LongDiffEndsAfterTheInitialHistoryAndTheRestIsProposed) {
  options_.inflight_bytes_max = 1;
  StartWithEarlierEpoch();
  one_->Propose("x");
  Admit(3);
  for (const std::uint64_t index : {1, 2}) {
    EXPECT_FALSE(one_->Last<NewLeader>(3));
    From(3, Received{LogIndex(index)});
  }
  EXPECT_EQ(one_->Body<NewLeader>(3).last, At(3, 1));

  From(3, AckLeader{});
  EXPECT_EQ(one_->Body<Propose>(3).after, At(3, 1));
}

TEST_F(ZabLeaderTest, LongDiffOfEarlierEpochsIsReplacedByASnapshotUnlessThatIsOlder) {
  options_.staged_bytes_max = kTwoEntries;
  for (const std::uint64_t snapshot_last : {1, 3}) {
    StartWithEarlierEpoch();
    Admit(3);
    EXPECT_EQ(one_->To<Diff>(3).size(), 2u);

    one_->Step(SnapshotSent{ReplicaId(3), Meta(snapshot_last, 1), true});
    EXPECT_EQ(one_->Last<Snap>(3) != nullptr, snapshot_last == 3);
    EXPECT_EQ(one_->Body<NewLeader>(3).last, At(3, 1));
    EXPECT_EQ(one_->send_snapshot.size(), 1u);
  }
}

TEST_F(ZabLeaderTest, LongDiffGoesOnIfItsSnapshotFails) {
  options_.staged_bytes_max = kTwoEntries;
  StartWithEarlierEpoch();
  Admit(3);
  ASSERT_EQ(one_->send_snapshot.size(), 1u);

  one_->Step(SnapshotSent{ReplicaId(3), {}, false});
  EXPECT_EQ(one_->Body<NewLeader>(3).last, At(3, 1));
}

TEST_F(ZabLeaderTest, ResumedSessionCountsWhatTheFollowerStillBuffers) {
  options_.staged_bytes_max = kTwoEntries;
  StartWithEarlierEpoch();
  Admit(3);
  AckEpoch resumed = EmptyHistory();
  resumed.staged = At(2, 1);
  Admit(3, resumed);

  EXPECT_EQ(one_->To<Diff>(3).size(), 2u);
  EXPECT_EQ(one_->send_snapshot.size(), 2u);
}

TEST_F(ZabLeaderTest, AnnouncedCommitIndexNeverExceedsWhatWasSent) {
  options_.message_bytes_max = options_.inflight_messages_max = 1;
  StartLeader({2});
  Admit(3);
  for (int i = 0; i < 4; ++i) CommitEntry();
  From(3, Received{LogIndex(1)});
  EXPECT_EQ(one_->Body<Propose>(3).commit, LogIndex()) << "before UPTODATE";
  From(3, AckLeader{});
  EXPECT_EQ(one_->Body<UpToDate>(3).commit, LogIndex(2));
  From(3, Ack{LogIndex(2)});
  EXPECT_EQ(one_->Body<Propose>(3).commit, LogIndex(3));
  TransferTo(2);
  EXPECT_TRUE(one_->Last<Handover>(3));
  EXPECT_FALSE(one_->Last<Commit>(3));
}

TEST_F(ZabLeaderTest, PartialCommitSendsLearnerNoUncommittedEntryAndSlowVoterNoUnsentIndex) {
  options_.initial.learners = Ids({4});
  StartLeader({2, 3, 4});
  one_->Propose("a");
  Congest({3});
  for (const char* command : {"b", "c"}) one_->Propose(command);
  one_->Persist();
  From(2, Ack{LogIndex(2)});
  EXPECT_EQ(one_->Body<Inform>(4).entries.size(), 2u);
  EXPECT_EQ(one_->Body<Commit>(3).upto, LogIndex(1));
}

TEST_F(ZabLeaderTest, NoPingIsSentBeforeAnEpochIsChosen) {
  options_ = OptionsOf(5);
  Start();
  one_->Elect({2, 3});
  one_->Hear(2, 0, 1, CEpoch{});
  one_->Ticks(2);
  EXPECT_FALSE(one_->Last<Ping>(2));
}

TEST_F(ZabLeaderTest, LearnerBehindTheLastQuorumCheckIsNotPromoted) {
  options_.initial.learners = Ids({4});
  StartLeader({2, 4});
  CommitEntry();
  EXPECT_EQ(Stat("caught_up.4"), "1");
  one_->Ticks(20);
  one_->Change({1, 2, 3, 4});
  EXPECT_EQ(Stat("voters"), "1,2,3");
  AcknowledgeAll({4});
  one_->Change({1, 2, 3, 4});
  EXPECT_EQ(Stat("voters"), "1,2,3,4");
}

TEST_F(ZabLeaderTest, ChangeIsDroppedIfTargetIsJointOrLearnerChangeIsUncommitted) {
  StartLeader();
  one_->Step(ChangeMembers{{}, {Ids({1, 2}), Ids({1, 2, 3}), {}}});
  one_->Change({1, 2, 3}, {4});
  one_->Change({1, 2, 3}, {5});
  EXPECT_EQ(one_->failed.size(), 2u);
  EXPECT_EQ(Stat("learners"), "4");
}

TEST_F(ZabLeaderTest, RemovedMemberGetsFinalCommitOnlyIfActiveAndSentTheEntry) {
  options_.initial.learners = Ids({4, 5, 6});
  StartLeader({2, 4, 5});
  Congest({5});
  Admit(6);
  one_->Change({1, 2, 3});
  one_->Propose("uncommitted");
  one_->Persist();
  From(2, Ack{LogIndex(1)});
  for (const std::uint64_t peer : {2, 4}) EXPECT_EQ(one_->Body<Commit>(peer).upto, LogIndex(1));
  EXPECT_EQ(one_->All<Commit>().size(), 2u);
}

TEST_F(ZabLeaderTest, RemovedLeaderNominatesTheVoterWithTheLongestLog) {
  options_ = OptionsOf(5);
  for (const std::uint64_t best : {3, 4}) {
    StartLeader({2, 3, 4, 5});
    one_->Change({3, 4});
    AcknowledgeAll({3, 4});
    for (const std::uint64_t peer : {best, std::uint64_t{2}}) {
      one_->Propose("uncommitted");
      AcknowledgeAll({peer});
    }
    From(best == 3 ? 4 : 3, Ack{LogIndex(2)});
    EXPECT_EQ(one_->Body<Handover>(3).vote, (Vote{Epoch(1), At(3, 1), true, ReplicaId(best)}));
    EXPECT_EQ(one_->Body<Commit>(3).upto, LogIndex(2));
  }
}

TEST_F(ZabLeaderTest, TransferExpiresAfterElectionTimeoutEvenIfRequestedAgain) {
  StartLeader({2});
  Admit(3);
  TransferTo(1);
  EXPECT_TRUE(one_->leadership.established);
  TransferTo(3);
  EXPECT_EQ(Deadline(), 2);
  one_->Ticks(2);
  TransferTo(3);
  one_->Step(Wake{});  // Shifts the heartbeat, so that the expiry is the earliest deadline.
  one_->Ticks(7);
  EXPECT_EQ(Deadline(), 1);
  EXPECT_FALSE(one_->leadership.established);
  one_->Ticks(1);
  EXPECT_TRUE(one_->leadership.established);
}

TEST_F(ZabLeaderTest, TransferGoesToTheLatestTargetOnceAllEntriesAreCommitted) {
  StartLeader({2});
  Admit(3);
  one_->Propose("x");
  From(2, Ack{LogIndex(1)});
  TransferTo(3);
  TransferTo(2);
  EXPECT_EQ(Stat("role"), "leading");
  one_->Persist();
  EXPECT_EQ(one_->Body<Handover>(2).vote.leader, ReplicaId(2));
  EXPECT_FALSE(one_->Last<Handover>(3)) << "not active";
}

TEST_F(ZabLeaderTest, UnestablishedLeaderTransfersToSynchronizedVoterOnlyAfterSnapshotRetry) {
  Start({{}, Meta(3, 1, {1, 2, 3, 4}), {}, LogIndex(3)});
  one_->Elect({2, 3, 4});
  one_->Hear(3, 0, 1, CEpoch{});
  Admit(2, OutlineOf({1, 1, 1}, 1));
  Admit(3);
  From(2, AckLeader{});
  From(2, Ack{LogIndex(3)});
  TransferTo(2);
  one_->Step(SnapshotSent{ReplicaId(3), {}, false});
  one_->Ticks(10);
  TransferTo(3);
  TransferTo(4);
  EXPECT_EQ(Stat("role"), "leading");
  TransferTo(2);
  EXPECT_EQ(one_->OwnVote(), (Vote{Epoch(2), At(3, 1), true, ReplicaId(2)}));
}

}  // namespace
}  // namespace quorate::consensus::zab
