// Tests the rules of raft::Node that the paper does not give: timers, links, flow control, quiescence and bad input.
#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "consensus/change.h"
#include "consensus/core.h"
#include "consensus/impossible.h"
#include "consensus/raft/messages.h"
#include "consensus/raft/replica_under_test.h"

namespace quorate::consensus::raft {
namespace {

class RaftNodeTest : public testing::Test {
 protected:
  static constexpr ReplicaId k1{1}, k2{2}, k3{3}, k4{4};
  static constexpr std::uint64_t kTimeout = 2 * kElectionTicks;  // Without jitter, every wait is the longest possible.

  // Starts in term 2 with three uncommitted entries.
  void Start() { node_ = ReplicaUnderTest(options_, {StoredState(0), {}, MakeLog({1, 1, 2}), {}}); }
  Bytes StoredState(std::uint64_t commit) const {
    return EncodeHardState({Term(2), {}, LogIndex(commit), Life(1), options_.initial});
  }
  // Follows node 2, which has verified the first two entries.
  void Follow() {
    Start();
    node_.Deliver(2, 2, AppendRequest{LogIndex(2), Term(1), {}, {}});
  }
  // Leads term 3. Every voter has acknowledged the no-op at index 4.
  void Lead() {
    Start();
    node_.Elect();
    Replicate(node_.Peers());
    node_.Step(Applied{LogIndex(4)});
    node_.ClearOutputs();
  }
  void Replicate(const std::vector<ReplicaId>& peers) {
    const std::uint64_t last = node_.log().size();
    node_.Persist();
    for (const ReplicaId peer : peers) node_.Acknowledge(peer.value, last);
  }
  bool Grants(std::uint64_t term, const VoteRequest& request) {
    node_.ClearOutputs();
    node_.Deliver(3, term, request);
    return node_.Sent<VoteReply>(3).at(0).granted;
  }
  static VoteRequest Vote(std::uint64_t last = 3) { return {false, Campaign::kTimeout, LogIndex(last), Term(2)}; }
  static VoteRequest PreVote(Campaign campaign = Campaign::kTimeout) { return {true, campaign, LogIndex(3), Term(2)}; }
  static Entry ChangeAt(std::uint64_t index, const Membership& members) {
    return {LogIndex(index), {2, {}}, EntryKind::kMembership, {}, EncodeChange({members, {}})};
  }
  void AppendAtEnd(std::vector<Entry> entries) {
    node_.Deliver(2, 2, AppendRequest{LogIndex(3), Term(2), {}, std::move(entries)});
  }
  void ReceiveSnapshot(std::uint64_t last, std::uint64_t term, const Membership& members) {
    node_.Step(SnapshotReceived{k2, {1, LogIndex(last), {term, {}}, members}});
  }
  HeartbeatReply Ping() {
    node_.ClearOutputs();
    node_.Deliver(2, node_.term(), Heartbeat{});
    return node_.Sent<HeartbeatReply>().at(0);
  }
  // Returns 0 if no timer is running.
  std::uint64_t Deadline() { return node_.core().NextDeadline().value_or(Ticks()).value; }
  // Steps a clone through `events`, and returns its answer to the Quiesce among them.
  bool Quiesces(const std::vector<Event>& events = {Quiesce{}}) {
    const auto core = node_.core().Clone();
    for (const Event& event : events) core->Step(event);
    return core->HasReady() && core->TakeReady().may_quiesce;
  }

  Options options_{.self = k1,
                   .initial = {{k1, k2, k3}, {}, {}},
                   .election_ticks = kElectionTicks,
                   .heartbeat_ticks = kHeartbeatTicks,
                   .jitter = false};
  ReplicaUnderTest node_{3};
};

// ---- Recovery

TEST_F(RaftNodeTest, ContradictoryRecoveredStateIsDataLoss) {
  const SnapshotMeta snapshot{1, LogIndex(1), {1, {}}, options_.initial};
  const Recovered cases[] = {{StoredState(0), {}, MakeLog({2, 1}), {}},
                             {StoredState(2), {}, MakeLog({1}), {}},
                             {StoredState(0), snapshot, {}, {}},
                             {StoredState(0), {}, {ChangeAt(1, {})}, {}},
                             {{}, snapshot, {MakeEntry(2, 1)}, LogIndex(1)}};
  for (const Recovered& bad : cases) {
    EXPECT_EQ(MakeCore(Protocol::kRaft, options_, bad).status().code(), StatusCode::kDataLoss) << &bad - cases;
  }
}

TEST_F(RaftNodeTest, RestartResumesFromTheHigherOfCommitAndApplied) {
  for (const std::uint64_t commit : {1, 3}) {
    node_ = ReplicaUnderTest(options_, {StoredState(commit), {}, MakeLog({1, 1, 2}), LogIndex(2)});
    EXPECT_EQ(node_.hard_state().commit.value, commit == 1 ? 2u : 3u);
  }
}

TEST_F(RaftNodeTest, OptionAtItsUpperLimitIsAcceptedAndReplicaZeroIsNot) {
  options_.election_ticks = 10'000;
  EXPECT_TRUE(MakeCore(Protocol::kRaft, options_, {}).ok());
  options_.self = ReplicaId();
  EXPECT_EQ(MakeCore(Protocol::kRaft, options_, {}).status().message(), "self must not be 0");
}

// ---- Elections

TEST_F(RaftNodeTest, GrantedVoteIsWrittenOnceAndRestartsTheTimer) {
  Start();
  node_.Tick(3);
  EXPECT_FALSE(Grants(2, Vote(2)));
  EXPECT_EQ(Deadline(), kTimeout - 3);
  EXPECT_TRUE(Grants(2, Vote()));
  EXPECT_EQ(Deadline(), kTimeout);
  EXPECT_EQ(node_.hard_state().vote, k3);
  node_.Persist();
  EXPECT_TRUE(Grants(2, Vote()));
  EXPECT_EQ(node_.LastMessagePersistSeq(), PersistSeq());
  EXPECT_FALSE(Grants(3, Vote(2)));
  EXPECT_EQ(node_.LastMessagePersistSeq(), PersistSeq());
  EXPECT_EQ(node_.hard_state().vote, ReplicaId());
}

TEST_F(RaftNodeTest, VoterOrLearnerGrantsNoVoteUntilTheLeaderIsSilentForATimeout) {
  for (const Membership& members : {options_.initial, {{k2, k3}, {}, {k1}}}) {
    options_.initial = members;
    Follow();
    EXPECT_FALSE(Grants(2, Vote()));
    node_.Tick(kElectionTicks - 1);
    EXPECT_FALSE(Grants(3, PreVote()));
    EXPECT_EQ(node_.LastMessageTerm(), Term(2));
    node_.Tick(1);
    EXPECT_FALSE(Grants(2, PreVote()));
    EXPECT_TRUE(Grants(3, PreVote()));
  }
}

TEST_F(RaftNodeTest, PreCandidateYieldsToABetterLogOrToAPeerThatRefusedIt) {
  const std::tuple<std::uint64_t, std::uint64_t, bool, bool> cases[] = {
      {3, 2, false, false}, {3, 2, true, true}, {4, 2, false, true}, {3, 3, false, true}, {2, 2, true, false}};
  for (const auto& [last, last_term, refused, yields] : cases) {
    Start();
    node_.Tick(kTimeout);
    if (refused) node_.Deliver(3, 2, VoteReply{true, false});
    EXPECT_EQ(Grants(4, {true, Campaign::kTimeout, LogIndex(last), Term(last_term)}), yields);
    EXPECT_EQ(node_.role(), yields ? Role::kFollower : Role::kCandidate);
  }
}

TEST_F(RaftNodeTest, PreCandidateYieldsToASupporterOnlyAfterHalfAnElectionTimeout) {
  options_.initial.voters = {k1, k2, k3, k4, ReplicaId(5)};
  Start();
  node_.Tick(kTimeout);
  node_.Deliver(3, 3, VoteReply{true, true});
  node_.Tick(kElectionTicks / 2 - 1);
  EXPECT_FALSE(Grants(3, PreVote()));
  node_.Tick(1);
  EXPECT_TRUE(Grants(3, PreVote()));
}

TEST_F(RaftNodeTest, CandidateCountsOnlyRepliesToItsCurrentRequest) {
  options_.initial.learners = {k4};
  Start();
  node_.Deliver(2, 3, VoteReply{true, true});
  node_.Tick(kTimeout + 1);
  EXPECT_EQ(node_.Sent<VoteRequest>().size(), 2u);
  node_.Deliver(2, 2, VoteReply{true, true});
  node_.Deliver(2, 2, VoteReply{false, true});
  EXPECT_EQ(node_.term(), 2u);
  node_.Deliver(2, 3, VoteReply{true, true});
  EXPECT_EQ(Deadline(), kTimeout);
  node_.Persist();
  node_.Deliver(3, 4, VoteReply{true, true});
  EXPECT_TRUE(Grants(4, PreVote()));
  EXPECT_EQ(node_.role(), Role::kCandidate);
  node_.Tick(1);
  node_.Deliver(3, 7, VoteReply{true, false});
  EXPECT_EQ(node_.term(), 7u);
  EXPECT_EQ(Deadline(), kTimeout);
}

TEST_F(RaftNodeTest, SoleVoterCampaignsOnceAndNeedsNoTimerOrReplyAfterwards) {
  options_.initial.voters = {k1};
  Start();
  EXPECT_EQ(Deadline(), 1u);
  node_.Tick(2 * kTimeout);
  node_.Step(Persisted{node_.written().Prev()});
  EXPECT_EQ(node_.role(), Role::kCandidate);
  EXPECT_EQ(Deadline(), 0u);
  node_.Persist();  // The vote.
  node_.Persist();  // The no-op.
  EXPECT_EQ(node_.term(), 3u);
  EXPECT_EQ(Deadline(), 0u);
  node_.Step(ReadBarrier{ReadId(1)});
  EXPECT_EQ(node_.reads().size(), 1u);
}

TEST_F(RaftNodeTest, RefusedLinkToTheLeaderStartsOneEarlyElectionPerTerm) {
  Follow();
  node_.Step(LinkRefused{k3});
  EXPECT_EQ(Deadline(), kTimeout);
  for (std::uint64_t left = kHeartbeatTicks; left > 0; --left) {
    node_.Step(LinkRefused{k2});
    EXPECT_EQ(Deadline(), left);
    node_.Tick(1);
  }
  EXPECT_EQ(node_.Sent<VoteRequest>(3), std::vector{PreVote(Campaign::kRefused)});
  EXPECT_EQ(Deadline(), kTimeout);
  Ping();
  node_.Step(LinkRefused{k2});
  EXPECT_EQ(Deadline(), kTimeout);
}

TEST_F(RaftNodeTest, ContactWithTheLeaderCancelsAnEarlyElection) {
  for (const Event& contact :
       {Event(LinkUp{k2, {}, {}}), Event(Receive{k2, {}, EncodeMessage({Term(2), CommitNotice{}})})}) {
    Follow();
    node_.Step(LinkRefused{k2});
    EXPECT_TRUE(Grants(3, PreVote(Campaign::kRefused)));
    node_.Step(contact);
    EXPECT_FALSE(Grants(3, PreVote(Campaign::kRefused)));
    EXPECT_EQ(Deadline(), kTimeout);
  }
}

TEST_F(RaftNodeTest, LearnerIgnoresTimeoutNowAndOnlyForgetsASilentLeader) {
  options_.initial = {{k2, k3}, {}, {k1}};
  Start();
  node_.Deliver(2, 2, TimeoutNow{});
  EXPECT_EQ(node_.leadership(), (Leadership{Role::kLearner, {2, {}}, k2, true}));
  node_.Tick(static_cast<int>(Deadline()));
  EXPECT_EQ(node_.leadership(), (Leadership{Role::kLearner, {2, {}}, {}, false}));
  EXPECT_EQ(Deadline(), 0u);
}

TEST_F(RaftNodeTest, TransferWaitsForTheTargetAndRefusesProposalsUntilItTimesOut) {
  Lead();
  node_.Step(TransferLeadership{k1});
  node_.Propose("x");
  node_.Step(TransferLeadership{k3});
  node_.Tick(1);
  node_.Step(TransferLeadership{k2});
  EXPECT_EQ(Deadline(), 1u);
  EXPECT_TRUE(node_.Sent<TimeoutNow>().empty());
  Replicate({k2, k3});
  node_.Tick(kElectionTicks - 1);
  node_.Step(TransferLeadership{k2});
  EXPECT_EQ(node_.Sent<TimeoutNow>(2).size(), 1u);
  node_.Propose("y");
  node_.ProposeMembers({k1, k2});
  ASSERT_EQ(node_.failed().size(), 2u);
  for (const Failed& failed : node_.failed()) EXPECT_EQ(failed.reason, FailureReason::kNotLeader);
  EXPECT_EQ(node_.log().size(), 5u);
  EXPECT_FALSE(node_.leadership().established);
  EXPECT_EQ(Deadline(), 1u);
  node_.Tick(1);
  EXPECT_TRUE(node_.leadership().established);
}

// ---- Unexpected input

TEST_F(RaftNodeTest, StaleRequestsAreRefusedAndStaleRepliesIgnored) {
  Lead();
  EXPECT_FALSE(Grants(2, Vote()));
  for (const Body& body : std::vector<Body>{Heartbeat{}, ReadRequest{}, AppendReply{}}) node_.Deliver(2, 2, body);
  EXPECT_EQ(node_.Sent<HeartbeatReply>(), std::vector{HeartbeatReply{}});
  EXPECT_EQ(node_.Sent<ReadReply>(), std::vector{ReadReply{}});
}

TEST_F(RaftNodeTest, EventsAboutANonMemberChangeNeitherLeaderNorFollower) {
  for (const bool leads : {true, false}) {
    leads ? Lead() : Follow();
    const std::uint64_t before = node_.core().Fingerprint();
    for (const Body& body : std::vector<Body>{AppendReply{LogIndex(3)}, AppendReject{}, HeartbeatReply{}})
      node_.Deliver(4, node_.term(), body);
    for (const Event& event :
         std::vector<Event>{LinkUp{k4, {}, {}}, LinkDown{k4, {}}, SnapshotSent{k4, {}, true}, TransferLeadership{k4}})
      node_.Step(event);
    EXPECT_EQ(node_.core().Fingerprint(), before);
  }
}

#ifndef QUORATE_BUGS  // In that preset, an impossible message aborts the process.
TEST_F(RaftNodeTest, LeaderIgnoresImpossibleMessages) {
  Lead();
  const std::uint64_t before = node_.core().Fingerprint();
  const Body bodies[] = {AppendRequest{},
                         Heartbeat{},
                         CommitNotice{},
                         TimeoutNow{},
                         AppendReply{LogIndex(5)},
                         HeartbeatReply{{}, LogIndex(5), {}, {}},
                         HeartbeatReply{ReadRound(1), {}, {}, {}}};
  for (const Body& body : bodies) node_.Deliver(2, 3, body);
  node_.Deliver(1, 4, Heartbeat{});
  node_.Deliver(2, 4 + kLeapMax, Heartbeat{});
  ReceiveSnapshot(9, 3, options_.initial);
  EXPECT_EQ(node_.core().Fingerprint(), before);
}

TEST_F(RaftNodeTest, AppendThatReplacesACommittedEntryOrSkipsTheJointStepIsRejected) {
  Follow();
  node_.Deliver(2, 2, CommitNotice{LogIndex(2)});
  node_.Deliver(2, 2, AppendRequest{LogIndex(1), Term(1), {}, {MakeEntry(2, 2)}});
  AppendAtEnd({ChangeAt(4, {{k2}, {}, {}})});
  EXPECT_EQ(node_.log(), MakeLog({1, 1, 2}));
  EXPECT_EQ(node_.Sent<AppendReject>(),
            (std::vector<AppendReject>{{LogIndex(1), LogIndex(1), Term(1)}, {LogIndex(3), LogIndex(2), Term(1)}}));
}

TEST_F(RaftNodeTest, EntryWithALowerTermThanTheSnapshotIsRejected) {
  Follow();
  ReceiveSnapshot(9, 2, options_.initial);
  node_.Deliver(2, 2, AppendRequest{LogIndex(8), Term(1), {}, {MakeEntry(9, 1), MakeEntry(10, 1)}});
  EXPECT_TRUE(node_.log().empty());
  EXPECT_EQ(node_.Sent<AppendReject>().size(), 1u);
}
#endif

// ---- Replication

TEST_F(RaftNodeTest, HeartbeatReplyAcknowledgesOnlyVerifiedEntriesAndNoneDuringAWrite) {
  Follow();
  node_.Deliver(2, 2, AppendRequest{});
  EXPECT_EQ(Ping(), (HeartbeatReply{{}, {}, LogIndex(2), LogIndex(2)}));
  AppendAtEnd({MakeEntry(4, 2)});
  EXPECT_EQ(Ping(), (HeartbeatReply{{}, {}, LogIndex(4), {}}));
}

TEST_F(RaftNodeTest, AnnouncedCommitIndexIsCappedAtTheEndOfTheLog) {
  for (const LogIndex commit : {LogIndex(1), LogIndex(9)}) {
    for (const Body& body : {Body(Heartbeat{commit, {}, {}}), Body(CommitNotice{commit})}) {
      Follow();
      node_.Deliver(2, 2, body);
      EXPECT_EQ(node_.decided().size(), commit.value == 1 ? 1u : 3u);
    }
  }
}

TEST_F(RaftNodeTest, CommitNoticeExceedsNeitherTheCommitIndexNorTheFollowersMatch) {
  Lead();
  for (const char* command : {"5", "6"}) node_.Propose(command);
  node_.Persist();
  node_.Propose("7");
  node_.Acknowledge(2, 7);
  node_.Acknowledge(3, 5);
  EXPECT_EQ(node_.Sent<CommitNotice>(), (std::vector<CommitNotice>{{LogIndex(6)}, {LogIndex(5)}}));
}

TEST_F(RaftNodeTest, ProposalOverTheUncommittedLimitIsDroppedUnlessItIsAlone) {
  options_.uncommitted_bytes_max = 2;
  Lead();
  for (const char* command : {"a", "b", "c"}) node_.Propose(command);
  EXPECT_EQ(node_.log().size(), 6u);
  EXPECT_EQ(node_.failed().at(0).reason, FailureReason::kDropped);
  Replicate({k2});
  node_.Propose("large");
  EXPECT_EQ(node_.log().size(), 7u);
}

TEST_F(RaftNodeTest, UnderLoadAppendsWaitForAnAcknowledgementALocalWriteOrAFullMessage) {
  options_.message_bytes_max = 17;
  const Event triggers[] = {Receive{k2, {}, EncodeMessage({Term(3), AppendReply{LogIndex(19)}})},
                            Persisted{PersistSeq(19)}, Propose{{}, Bytes("x")}};
  for (const Event& trigger : triggers) {
    Lead();
    for (int i = 0; i < 16; ++i) node_.Propose("x");
    ASSERT_EQ(node_.written(), PersistSeq(19));
    EXPECT_EQ(node_.Sent<AppendRequest>(2).size(), 15u);
    node_.Step(trigger);
    EXPECT_EQ(node_.Sent<AppendRequest>(2).size(), 16u);
  }
}

TEST_F(RaftNodeTest, AppendsPauseWhileTheLinkIsDownOrTheWindowIsFull) {
  options_.inflight_bytes_max = 1;
  Lead();
  node_.Step(LinkDown{k2, {}});
  for (const char* command : {"5", "6"}) node_.Propose(command);
  EXPECT_EQ(node_.Sent<AppendRequest>().size(), 1u);
  node_.Step(LinkUp{k2, {}, {}});
  EXPECT_EQ(node_.Sent<AppendRequest>(2).at(0),
            (AppendRequest{LogIndex(4), Term(3), LogIndex(4), {node_.log()[4], node_.log()[5]}}));
}

TEST_F(RaftNodeTest, OneLoadServesSeveralAppendsAndDoesNotBlockOtherFollowers) {
  options_.log_cache_bytes = 0;
  options_.message_bytes_max = options_.inflight_messages_max = 1;
  Lead();
  node_.HoldLoads();
  for (const char* command : {"5", "6", "7", "8"}) node_.Propose(command);
  Replicate({k3});
  node_.Step(Applied{LogIndex(8)});
  node_.Acknowledge(2, 5);
  node_.ClearOutputs();
  node_.Propose("9");
  EXPECT_EQ(node_.Sent<AppendRequest>(3).size(), 1u);
  const LogLoaded loaded{LogIndex(6), {node_.log().begin() + 5, node_.log().begin() + 8}};
  node_.Step(loaded);
  node_.Acknowledge(2, 6);
  EXPECT_EQ(node_.Sent<AppendRequest>(2).size(), 2u);
  EXPECT_EQ(node_.loads().size(), 1u);
  // The invariants check that a former leader keeps no loaded entries.
  node_.Deliver(2, 4, Heartbeat{});
  node_.Step(loaded);
  node_.Step(LogLoaded{LogIndex(6), {}});
  EXPECT_TRUE(node_.snapshot_targets().empty());
}

// ---- Membership

TEST_F(RaftNodeTest, PromotionNeedsALinkAndTheCommitIndexOfTheLastQuorumCheck) {
  options_.initial.learners = {k4};
  const auto promote = [this] {
    node_.ProposeMembers({k1, k2, k3, k4});
    return node_.members().learners.empty();
  };
  Lead();
  node_.Acknowledge(4, 3);
  EXPECT_FALSE(promote());
  node_.Acknowledge(4, 4);
  node_.Propose("x");
  Replicate({k2});
  node_.Tick(kElectionTicks);
  EXPECT_FALSE(promote());
  Replicate({k4});
  node_.Step(LinkDown{k4, {}});
  EXPECT_FALSE(promote());
  node_.Step(LinkUp{k4, {}, {}});
  Replicate({k4});
  EXPECT_TRUE(promote());
}

TEST_F(RaftNodeTest, RemovedMemberGetsHeartbeatsOnlyUntilTheRemovalCommits) {
  options_.initial.learners = {k4};
  Lead();
  node_.Propose("5");
  node_.ProposeMembers({k1, k2, k3});
  node_.ProposeMembers({k1, k2, k3}, {k4});
  EXPECT_EQ(node_.failed().size(), 1u);
  node_.Propose("7");
  Replicate({k4});
  for (const std::uint64_t match : {5, 6}) {
    node_.ClearOutputs();
    node_.Acknowledge(2, match);
    node_.Tick(kHeartbeatTicks);
    EXPECT_EQ(node_.Sent<CommitNotice>(4), std::vector{CommitNotice{LogIndex(match)}});
    EXPECT_EQ(node_.Sent<Heartbeat>(4).empty(), match == 6);
  }
}

TEST_F(RaftNodeTest, RemovedLeaderAnnouncesTheCommitAndTransfersToTheMostUpToDateVoter) {
  for (const std::uint64_t best : {2, 3}) {
    Lead();
    node_.ProposeMembers({k2, k3}, {k4});
    Replicate({k2, k3});
    for (const char* command : {"7", "8"}) node_.Propose(command);
    Replicate({k4});
    node_.Acknowledge(best, 7);
    node_.ClearOutputs();
    node_.Acknowledge(best == 2 ? 3 : 2, 6);
    EXPECT_EQ(node_.Sent<CommitNotice>(), std::vector(3, CommitNotice{LogIndex(6)}));
    EXPECT_EQ(node_.Sent<TimeoutNow>(best).size(), 1u);
  }
}

TEST_F(RaftNodeTest, FollowerRefusesAnyChangeAndLeaderRefusesAJointTarget) {
  Follow();
  node_.ProposeMembers({k1, k2});
  EXPECT_EQ(node_.failed().at(0).reason, FailureReason::kNotLeader);
  Lead();
  node_.Step(ChangeMembers{{}, {{k1, k2, k3}, {k1}, {}}});
  EXPECT_EQ(node_.failed().at(0).reason, FailureReason::kDropped);
}

// ---- Snapshots

TEST_F(RaftNodeTest, OldOrInvalidSnapshotIsNotInstalled) {
  Follow();
  node_.Deliver(2, 2, CommitNotice{LogIndex(2)});
  ReceiveSnapshot(2, 2, options_.initial);
  ReceiveSnapshot(9, 2, {});
  ReceiveSnapshot(9, 2, {{k2, k1}, {}, {}});
  ReceiveSnapshot(kNumberMax + 1, 2, options_.initial);
  ReceiveSnapshot(9, 3 + kLeapMax, options_.initial);
  EXPECT_EQ(node_.snapshot().last, LogIndex());
}

TEST_F(RaftNodeTest, SnapshotVerifiesTheLogUpToItsEndAndKeepsTheLeader) {
  Follow();
  const std::uint64_t cases[][3] = {{1, 1, 2}, {3, 2, 3}, {9, 2, 9}};
  for (const auto& [last, term, verified] : cases) {
    ReceiveSnapshot(last, term, options_.initial);
    EXPECT_EQ(node_.leadership().leader, k2);
    EXPECT_EQ(Ping().verified.value, verified);
  }
}

TEST_F(RaftNodeTest, InstallEndsACampaignAndAdoptsTheSnapshotsTermAndMembers) {
  Start();
  node_.Tick(kTimeout);
  ReceiveSnapshot(8, 2, options_.initial);
  EXPECT_EQ(node_.role(), Role::kFollower);
  const Membership members{{k1, k2}, {}, {k4}};
  ReceiveSnapshot(9, 5, members);
  EXPECT_EQ(node_.members(), members);
  EXPECT_EQ(node_.hard_state(), (HardState{Term(5), {}, LogIndex(9), Life(2), members}));
}

TEST_F(RaftNodeTest, SnapshotInsideTheLogEndsACampaignOnlyIfItCommitsTheCandidatesRemoval) {
  Follow();
  const Membership joint{{k2}, {k1, k2, k3}, {}}, removed{{k2}, {}, {}};
  AppendAtEnd({ChangeAt(4, joint), ChangeAt(5, removed)});
  EXPECT_EQ(Deadline(), kTimeout);
  node_.Tick(kTimeout);
  ReceiveSnapshot(4, 2, joint);
  EXPECT_EQ(node_.role(), Role::kCandidate);
  ReceiveSnapshot(5, 2, removed);
  EXPECT_EQ(node_.role(), Role::kLearner);
}

TEST_F(RaftNodeTest, FailedSnapshotIsRetriedAtTheReportedDeadline) {
  options_.initial.learners = {k4};
  Lead();
  node_.Step(SnapshotTaken{{7, LogIndex(4), {3, {}}, options_.initial}});
  node_.Deliver(4, 3, AppendReject{LogIndex(3), {}, {}});
  node_.Tick(1);
  node_.Step(SnapshotSent{k4, {7, LogIndex(5), {}, {}}, true});  // Ignored, because it ends beyond the log.
  node_.Step(SnapshotSent{k4, {}, false});
  EXPECT_EQ(Deadline(), 1u) << "the heartbeat";
  node_.Tick(kElectionTicks - 1);
  EXPECT_EQ(Deadline(), 1u) << "the retry";
  EXPECT_EQ(node_.snapshot_targets().size(), 1u);
  node_.Tick(1);
  EXPECT_EQ(node_.snapshot_targets().size(), 2u);
}

TEST_F(RaftNodeTest, ReconnectedPeerBehindTheLogStartGetsNoAppend) {
  options_.initial.learners = {k4};
  Lead();
  node_.Release(4);
  node_.Step(LinkUp{k4, {}, {}});
  EXPECT_TRUE(node_.Sent<AppendRequest>(4).empty());
}

// ---- Reads

TEST_F(RaftNodeTest, ReadReplyCommitsOnlyVerifiedEntries) {
  for (const LogIndex index : {LogIndex(1), LogIndex(3)}) {
    Follow();
    node_.Step(ReadBarrier{ReadId(7)});
    EXPECT_EQ(node_.LastMessagePersistSeq(), PersistSeq());
    node_.Deliver(2, 2, ReadReply{node_.Sent<ReadRequest>(2).at(0).id, index});
    EXPECT_EQ(node_.reads().at(0), std::pair(ReadId(7), index));
    EXPECT_EQ(node_.decided().size(), index.value == 1 ? 1u : 2u);
  }
}

TEST_F(RaftNodeTest, ForwardedReadFailsOnRefusalTimeoutOrLossOfTheLeader) {
  const auto message = [](std::uint64_t term, const Body& body) {
    return Receive{k2, {}, EncodeMessage({Term(term), body})};
  };
  const Event causes[] = {message(2, ReadReply{{Life(2), 1}, std::nullopt}), Tick{}, LinkDown{k2, {}},
                          message(3, Heartbeat{}), message(2, TimeoutNow{})};
  for (const Event& cause : causes) {
    Follow();
    node_.Step(ReadBarrier{ReadId(7)});
    node_.Step(LinkDown{k3, {}});
    node_.Tick(kElectionTicks - 1);
    EXPECT_EQ(Deadline(), 1u);
    EXPECT_TRUE(node_.failed_reads().empty());
    node_.Step(cause);
    EXPECT_EQ(node_.failed_reads(), std::vector{ReadId(7)}) << &cause - causes;
  }
}

TEST_F(RaftNodeTest, DeposedLeaderFailsReadsButSendsNoReplyForAReplacedLink) {
  options_.initial.learners = {k4};
  Start();
  node_.Elect();  // Reads wait until an entry of this term is committed.
  node_.Step(ReadBarrier{ReadId(7)});
  for (const std::uint64_t peer : {2, 3, 4}) node_.Deliver(peer, 3, ReadRequest{{Life(1), peer}});
  node_.Step(LinkDown{k3, {}});
  node_.Step(LinkUp{k4, {}, {}});
  node_.Deliver(2, 4, ReadRequest{{Life(1), 9}});
  node_.Step(ReadBarrier{ReadId(8)});
  EXPECT_EQ(node_.failed_reads(), (std::vector{ReadId(7), ReadId(8)}));
  EXPECT_EQ(node_.Sent<ReadReply>(), (std::vector<ReadReply>{{{Life(1), 2}, {}}, {{Life(1), 9}, {}}}));
}

// ---- Quiescence

TEST_F(RaftNodeTest, LeaderQuiescesOnlyIfIdleAndEveryConnectedPeerIsUpToDate) {
  Lead();
  EXPECT_TRUE(Quiesces());
  EXPECT_FALSE(node_.core().TakeReady().may_quiesce) << "not requested";
  for (const Event& work : std::vector<Event>{ReadBarrier{}, TransferLeadership{k2}, Propose{}, LinkDown{k2, {}}}) {
    EXPECT_FALSE(Quiesces({work, Quiesce{}})) << work.index();
    EXPECT_FALSE(Quiesces({Quiesce{}, work})) << work.index();
  }
  node_.Step(Congestion{{k3}});
  node_.Propose("x");
  Replicate({k2});
  node_.Step(Applied{LogIndex(5)});
  node_.Step(Congestion{});
  EXPECT_FALSE(Quiesces());
  EXPECT_TRUE(Quiesces({Quiesce{{k3}}}));
}

TEST_F(RaftNodeTest, FollowerQuiescesOnlyWithALeaderAndNoPendingWork) {
  Follow();
  node_.Deliver(2, 2, CommitNotice{LogIndex(3)});
  EXPECT_FALSE(Quiesces());
  node_.Step(Applied{LogIndex(3)});
  EXPECT_TRUE(Quiesces({Applied{LogIndex(2)}, Quiesce{}}));
  EXPECT_FALSE(Quiesces({ReadBarrier{}, Quiesce{}}));
  EXPECT_FALSE(Quiesces({Tick{}, Quiesce{}})) << "the commit index is about to be written";
  node_.Tick(kTimeout);
  EXPECT_FALSE(Quiesces());
  node_.Deliver(2, 3, VoteReply{});
  EXPECT_FALSE(Quiesces());
}

TEST_F(RaftNodeTest, JointConfigurationPreventsQuiescingAndTheSoleVoterShortcut) {
  Follow();
  ReceiveSnapshot(9, 2, {{k1}, {k1, k2, k3}, {}});
  node_.Persist();
  EXPECT_FALSE(Quiesces({Applied{LogIndex(9)}, Quiesce{}}));
  EXPECT_EQ(Deadline(), kTimeout);
}

TEST_F(RaftNodeTest, WakeRestartsTheTimersAndMakesAHeartbeatDue) {
  Follow();
  node_.Tick(3);
  node_.Step(Wake{});
  EXPECT_EQ(Deadline(), kTimeout);
  node_.Elect();
  node_.Tick(kHeartbeatTicks);
  EXPECT_EQ(Deadline(), kHeartbeatTicks);
  node_.Step(Wake{});
  EXPECT_EQ(Deadline(), 1u);
  node_.Tick(kElectionTicks - 1);
  EXPECT_EQ(Deadline(), 1u) << "the quorum check";
  node_.Tick(1);
  EXPECT_EQ(node_.role(), Role::kFollower);
}

}  // namespace
}  // namespace quorate::consensus::raft
