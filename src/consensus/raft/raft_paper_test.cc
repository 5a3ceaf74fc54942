// The Raft paper (extended version), rule by rule: figure 2, sections 5.1 to 5.4 and 6 to 8. One node is driven by
// hand; its peers are messages. Each test cites the rule that it holds the node to.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "consensus/change.h"
#include "consensus/core.h"
#include "consensus/raft/messages.h"
#include "consensus/raft/replica_under_test.h"

namespace quorate::consensus::raft {
namespace {

AppendRequest Append(std::uint64_t prev, std::uint64_t prev_term, std::vector<Entry> entries = {},
                     std::uint64_t commit = 0) {
  return {LogIndex(prev), Term(prev_term), LogIndex(commit), std::move(entries)};
}
VoteRequest AskVote(std::uint64_t last, std::uint64_t last_term, Campaign campaign = Campaign::kTimeout) {
  return {false, campaign, LogIndex(last), Term(last_term)};
}

// ---- 5.1 Terms

TEST(RaftPaper51, ANewerTermIsAdoptedInAnyRole) {
  ReplicaUnderTest follower(3, 2);
  follower.Deliver(2, 5, Append(0, 0));
  EXPECT_EQ(follower.term(), 5u);

  ReplicaUnderTest candidate(3, 2);
  while (candidate.role() != Role::kCandidate) candidate.Tick(1);
  candidate.Deliver(2, 5, VoteReply{false, false});
  EXPECT_EQ(candidate.role(), Role::kFollower);
  EXPECT_EQ(candidate.term(), 5u);

  ReplicaUnderTest leader(3);
  leader.Elect();
  leader.Deliver(2, 9, HeartbeatReply{});
  EXPECT_EQ(leader.role(), Role::kFollower);
  EXPECT_EQ(leader.term(), 9u);
}

TEST(RaftPaper51, ARequestOfAnOlderTermIsRefusedWithTheNewerOne) {
  ReplicaUnderTest node(3, 4);
  node.Deliver(2, 3, Append(0, 0, {MakeEntry(1, 3)}));
  EXPECT_TRUE(node.log().empty());
  EXPECT_EQ(node.leadership().leader, std::nullopt);
  EXPECT_EQ(node.LastMessageTerm(), Term(4));
}

TEST(RaftPaper51, TermAndVoteSurviveARestart) {
  ReplicaUnderTest node(3, 1);
  node.Deliver(2, 3, AskVote(0, 0));
  node.Restart();
  EXPECT_EQ(node.term(), 3u);
  node.ClearOutputs();
  node.Deliver(3, 3, AskVote(0, 0));
  EXPECT_THAT(node.Sent<VoteReply>(), testing::ElementsAre(VoteReply{false, false}));
  node.Deliver(2, 3, AskVote(0, 0));
  EXPECT_THAT(node.Sent<VoteReply>(2), testing::ElementsAre(VoteReply{false, true}));
}

// ---- 5.2 Leader election

TEST(RaftPaper52, ANodeStartsAsFollowerAndStaysOneWhileItHearsFromALeader) {
  ReplicaUnderTest node(3);
  EXPECT_EQ(node.role(), Role::kFollower);
  for (std::uint64_t round = 0; round < 20; ++round) {
    node.Deliver(2, 1, Heartbeat{});
    node.Tick(kElectionTicks - 1);
  }
  EXPECT_EQ(node.role(), Role::kFollower);
}

TEST(RaftPaper52, TheElectionTimeoutIsDrawnBetweenOneAndTwoTimesTheLimit) {
  std::vector<std::uint64_t> timeouts;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    ReplicaUnderTest node(3, 0, {}, ReplicaId(), seed);
    std::uint64_t ticks = 0;
    for (; node.role() != Role::kCandidate; ++ticks) node.Tick(1);
    timeouts.push_back(ticks);
  }
  EXPECT_EQ(*std::min_element(timeouts.begin(), timeouts.end()), kElectionTicks);
  EXPECT_EQ(*std::max_element(timeouts.begin(), timeouts.end()), 2 * kElectionTicks);
}

TEST(RaftPaper52, ACandidateEntersANewTermVotesForItselfAndAsksTheOthersOnceThatIsDurable) {
  ReplicaUnderTest node(3, 1);
  while (node.role() != Role::kCandidate) node.Tick(1);
  EXPECT_EQ(node.term(), 1u) << "a pre-vote enters no term";
  node.ClearOutputs();
  node.Deliver(2, 2, VoteReply{true, true});
  EXPECT_EQ(node.term(), 2u);
  EXPECT_EQ(node.hard_state().vote, ReplicaId(1));
  EXPECT_EQ(node.Sent<VoteRequest>().size(), 2u);
  EXPECT_EQ(node.LastMessagePersistSeq(), node.written());
}

TEST(RaftPaper52, AMajorityOfVotesElectsAndAMajorityOfRefusalsDoesNot) {
  const auto outcome = [](std::vector<bool> answers) {
    ReplicaUnderTest node(5, 1);
    while (node.role() != Role::kCandidate) node.Tick(1);
    node.Deliver(2, 2, VoteReply{true, true});
    node.Deliver(3, 2, VoteReply{true, true});
    node.Persist();
    for (std::size_t i = 0; i < answers.size(); ++i) node.Deliver(2 + i, 2, VoteReply{false, answers[i]});
    return node.role();
  };
  EXPECT_EQ(outcome({true}), Role::kCandidate);
  EXPECT_EQ(outcome({true, true}), Role::kLeader);
  EXPECT_EQ(outcome({true, false, false}), Role::kCandidate);
  EXPECT_EQ(outcome({false, false, false}), Role::kFollower);
}

TEST(RaftPaper52, TheOwnVoteCountsOnlyOnceItIsDurable) {
  ReplicaUnderTest node(3, 1);
  while (node.role() != Role::kCandidate) node.Tick(1);
  node.Deliver(2, 2, VoteReply{true, true});
  node.Deliver(2, 2, VoteReply{false, true});
  EXPECT_EQ(node.role(), Role::kCandidate);
  node.Persist();
  EXPECT_EQ(node.role(), Role::kLeader);
}

TEST(RaftPaper52, AVoteRepeatedByOneVoterCountsOnce) {
  ReplicaUnderTest node(5, 1);
  while (node.role() != Role::kCandidate) node.Tick(1);
  node.Deliver(2, 2, VoteReply{true, true});
  node.Deliver(3, 2, VoteReply{true, true});
  node.Persist();
  node.Deliver(2, 2, VoteReply{false, true});
  node.Deliver(2, 2, VoteReply{false, true});
  EXPECT_EQ(node.role(), Role::kCandidate);
}

TEST(RaftPaper52, OneVotePerTermFirstComeFirstServedAndSentOnceItIsDurable) {
  ReplicaUnderTest node(3, 1);
  node.Deliver(2, 2, AskVote(0, 0));
  EXPECT_THAT(node.Sent<VoteReply>(2), testing::ElementsAre(VoteReply{false, true}));
  EXPECT_EQ(node.LastMessagePersistSeq(), node.written());
  node.Deliver(3, 2, AskVote(0, 0));
  EXPECT_THAT(node.Sent<VoteReply>(3), testing::ElementsAre(VoteReply{false, false}));
  node.Deliver(2, 2, AskVote(0, 0));
  EXPECT_EQ(node.Sent<VoteReply>(2).back(), (VoteReply{false, true})) << "a repeated request is answered alike";
}

TEST(RaftPaper52, ACandidateThatHearsTheTermsLeaderFollowsIt) {
  ReplicaUnderTest node(3, 1);
  while (node.role() != Role::kCandidate) node.Tick(1);
  node.Deliver(2, 2, VoteReply{true, true});
  ASSERT_EQ(node.term(), 2u);
  node.Deliver(3, 2, Append(0, 0));
  EXPECT_EQ(node.role(), Role::kFollower);
  EXPECT_EQ(node.leadership().leader, ReplicaId(3));
}

TEST(RaftPaper52, ALeaderSendsHeartbeatsInTime) {
  ReplicaUnderTest node(3);
  node.Elect();
  node.ClearOutputs();
  node.Tick(kHeartbeatTicks);
  EXPECT_EQ(node.Sent<Heartbeat>(2).size(), 1u);
  EXPECT_EQ(node.Sent<Heartbeat>(3).size(), 1u);
}

// ---- 5.3 Log replication

TEST(RaftPaper53, ALeaderAppendsAndReplicatesAtOnceWithThePrecedingEntrysIndexAndTerm) {
  ReplicaUnderTest node(3, 1, {1, 1});
  node.Elect();
  node.Persist();
  node.Deliver(2, 2, AppendReply{LogIndex(3)});
  node.ClearOutputs();
  node.Propose("x");
  ASSERT_EQ(node.Sent<AppendRequest>(2).size(), 1u);
  const AppendRequest request = node.Sent<AppendRequest>(2)[0];
  EXPECT_EQ(request.prev_index, LogIndex(3));
  EXPECT_EQ(request.prev_term, Term(2));
  EXPECT_EQ(request.entries.size(), 1u);
  EXPECT_EQ(node.LastMessagePersistSeq(), PersistSeq()) << "an append waits for no disk (thesis 10.2.1)";
}

TEST(RaftPaper53, AnEntryIsCommittedOnceAMajorityHasItDurably) {
  ReplicaUnderTest node(5);
  node.Elect();
  node.Persist();
  for (const std::uint64_t peer : {2, 3}) node.Deliver(peer, 1, AppendReply{LogIndex(1)});
  node.Propose("x");
  node.ClearOutputs();
  node.Deliver(2, 1, AppendReply{LogIndex(2)});
  node.Deliver(3, 1, AppendReply{LogIndex(2)});
  EXPECT_TRUE(node.Decided().empty()) << "the leader's own disk has not finished";
  node.Persist();
  EXPECT_THAT(node.Decided(), testing::ElementsAre(2));
}

TEST(RaftPaper53, CommittingAnEntryCommitsWhatPrecedesIt) {
  ReplicaUnderTest node(3, 2, {1, 2});
  node.Elect();
  node.Persist();
  node.ClearOutputs();
  node.Deliver(2, 3, AppendReply{LogIndex(3)});
  EXPECT_THAT(node.Decided(), testing::ElementsAre(1, 2, 3));
}

TEST(RaftPaper53, AFollowerRefusesWhatDoesNotFollowOnItsLog) {
  ReplicaUnderTest node(3, 2, {1, 2});
  node.Deliver(2, 3, Append(3, 3, {MakeEntry(4, 3)}));
  node.Deliver(2, 3, Append(2, 1, {MakeEntry(3, 3)}));
  EXPECT_THAT(node.Sent<AppendReject>(), testing::ElementsAre(AppendReject{LogIndex(3), LogIndex(2), Term(2)},
                                                              AppendReject{LogIndex(2), LogIndex(1), Term(1)}));
  EXPECT_THAT(node.LogTerms(), testing::ElementsAre(1, 2));
}

TEST(RaftPaper53, AConflictingEntryGoesWithAllThatFollowIt) {
  struct Case {
    std::uint64_t prev, prev_term;
    std::vector<Entry> entries;
    std::vector<std::uint64_t> result;
  };
  for (const Case& c : std::vector<Case>{
           {2, 2, {MakeEntry(3, 3)}, {1, 2, 3}},
           {1, 1, {MakeEntry(2, 3), MakeEntry(3, 4)}, {1, 3, 4}},
           {0, 0, {MakeEntry(1, 1)}, {1, 2}},
           {0, 0, {MakeEntry(1, 3)}, {3}},
           {2, 2, {}, {1, 2}},
       }) {
    ReplicaUnderTest node(3, 4, {1, 2});
    node.Deliver(2, 5, Append(c.prev, c.prev_term, c.entries));
    EXPECT_EQ(node.LogTerms(), c.result);
  }
}

TEST(RaftPaper53, ALateOrRepeatedAppendTakesNothingAway) {
  ReplicaUnderTest node(3, 1);
  node.Deliver(2, 1, Append(0, 0, {MakeEntry(1, 1), MakeEntry(2, 1), MakeEntry(3, 1)}));
  node.Deliver(2, 1, Append(0, 0, {MakeEntry(1, 1)}));
  EXPECT_THAT(node.LogTerms(), testing::ElementsAre(1, 1, 1));
}

TEST(RaftPaper53, AFollowerAcknowledgesOnceItsDiskHasFinished) {
  ReplicaUnderTest node(3, 1);
  node.Deliver(2, 1, Append(0, 0, {MakeEntry(1, 1)}));
  EXPECT_THAT(node.Sent<AppendReply>(), testing::ElementsAre(AppendReply{LogIndex(1)}));
  EXPECT_EQ(node.LastMessagePersistSeq(), node.written());
}

TEST(RaftPaper53, AFollowerCommitsOnlyWhatTheMessageHasVerified) {
  ReplicaUnderTest node(3, 1, {1, 1, 1});
  node.Deliver(2, 2, Append(1, 1, {}, 3));
  EXPECT_THAT(node.Decided(), testing::ElementsAre(1)) << "figure 2, step 5: min(leaderCommit, last new entry)";
}

TEST(RaftPaper53, AFollowerExecutesOnlyWhatIsDurableHere) {
  ReplicaUnderTest node(3, 1);
  node.Deliver(2, 1, Append(0, 0, {MakeEntry(1, 1)}, 1));
  EXPECT_TRUE(node.Decided().empty());
  node.Persist();
  EXPECT_THAT(node.Decided(), testing::ElementsAre(1));
}

// Figure 7: whatever a follower's log looks like, the leader makes it equal to its own.
TEST(RaftPaper53, FollowersOfFigureSevenAreBroughtToTheLeadersLog) {
  const std::vector<std::uint64_t> leaders = {1, 1, 1, 4, 4, 5, 5, 6, 6, 6};
  const std::vector<std::vector<std::uint64_t>> followers = {
      {1, 1, 1, 4, 4, 5, 5, 6, 6},          {1, 1, 1, 4},          {1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6},
      {1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7}, {1, 1, 1, 4, 4, 4, 4}, {1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3},
  };
  for (const std::vector<std::uint64_t>& terms : followers) {
    ReplicaUnderTest leader(3, 7, leaders);
    leader.Elect();
    ReplicaUnderTest follower(3, 7, terms);
    std::size_t exchanges = 0;
    for (; follower.LogTerms() != leader.LogTerms() && exchanges < 20; ++exchanges) {
      for (const AppendRequest& request : leader.Sent<AppendRequest>(2)) follower.Deliver(2, leader.term(), request);
      leader.ClearOutputs();
      follower.Persist();
      for (const AppendReject& reject : follower.Sent<AppendReject>()) leader.Deliver(2, leader.term(), reject);
      for (const AppendReply& reply : follower.Sent<AppendReply>()) leader.Deliver(2, leader.term(), reply);
      follower.ClearOutputs();
    }
    EXPECT_EQ(follower.LogTerms(), leader.LogTerms());
    EXPECT_LE(exchanges, 4u) << "back-tracking goes by terms, not by entries";
  }
}

TEST(RaftPaper53, AFollowerThatDeniesWhatItAcknowledgedHasLostIt) {
  ReplicaUnderTest node(3);
  node.Elect();
  node.Propose("x");
  node.Persist();
  node.Acknowledge(2, 2);
  // It is asked with every heartbeat whether it holds what it acknowledged. An answer that comes twice counts once.
  const auto deny = [&](int times) {
    node.Step(LinkDown{ReplicaId(2), LinkId(1)});
    node.Step(LinkUp{ReplicaId(2), LinkId(2), Incarnation(2)});
    for (; times > 0; --times) {
      for (int i = 0; i < 2; ++i) node.Deliver(2, node.term(), AppendReject{LogIndex(2), LogIndex(), Term()});
      node.Deliver(2, node.term(), HeartbeatReply{ReadRound(), LogIndex(2), LogIndex(), LogIndex()});
    }
  };
  deny(7);
  node.Acknowledge(2, 2);  // so these were overtaken on their way
  deny(7);
  EXPECT_TRUE(node.peers_with_lost_log().empty());
  deny(3);
  EXPECT_THAT(node.peers_with_lost_log(), testing::ElementsAre(ReplicaId(2)));
}

TEST(RaftPaper53, ALeaderDoesNotOverwriteItsOwnLog) {
  ReplicaUnderTest node(3);
  node.Elect();
  node.Propose("x");
  const std::vector<Entry> before = node.log();
  node.Deliver(2, 1, AppendReject{LogIndex(1), LogIndex(0), Term(0)});
  node.Propose("y");
  EXPECT_TRUE(std::equal(before.begin(), before.end(), node.log().begin()));
}

// ---- 5.4 Safety

TEST(RaftPaper54, AVoterRefusesACandidateWhoseLogIsLessUpToDate) {
  struct Case {
    std::vector<std::uint64_t> mine;
    std::uint64_t last, last_term;
    bool granted;
  };
  for (const Case& c : std::vector<Case>{
           {{1}, 1, 1, true},
           {{1}, 2, 1, true},
           {{1, 1}, 1, 1, false},
           {{1}, 1, 2, true},
           {{1, 1}, 1, 2, true},
           {{2}, 1, 1, false},
           {{2}, 9, 1, false},
       }) {
    ReplicaUnderTest node(3, 2, c.mine);
    node.Deliver(2, 3, AskVote(c.last, c.last_term));
    EXPECT_THAT(node.Sent<VoteReply>(), testing::ElementsAre(VoteReply{false, c.granted}));
    ReplicaUnderTest asked_before(3, 2, c.mine);
    asked_before.Deliver(2, 3, VoteRequest{true, Campaign::kTimeout, LogIndex(c.last), Term(c.last_term)});
    EXPECT_THAT(asked_before.Sent<VoteReply>(), testing::ElementsAre(VoteReply{true, c.granted}));
  }
}

TEST(RaftPaper54, EntriesOfEarlierTermsAreNotCommittedByCounting) {
  ReplicaUnderTest node(3, 2, {1, 2});
  node.Elect();
  node.Persist();
  node.ClearOutputs();
  node.Deliver(2, 3, AppendReply{LogIndex(2)});
  node.Deliver(3, 3, AppendReply{LogIndex(2)});
  EXPECT_TRUE(node.Decided().empty()) << "figure 8";
  node.Deliver(3, 3, AppendReply{LogIndex(3)});
  EXPECT_THAT(node.Decided(), testing::ElementsAre(1, 2, 3));
}

TEST(RaftPaper54, AnAcknowledgementOfAnEarlierTermDoesNotCount) {
  ReplicaUnderTest node(3, 2, {1, 2});
  node.Elect();
  node.Persist();
  node.ClearOutputs();
  node.Deliver(2, 2, AppendReply{LogIndex(3)});
  EXPECT_TRUE(node.Decided().empty());
}

// ---- 6 Cluster membership changes

std::vector<ReplicaId> Ids(std::vector<std::uint64_t> numbers) {
  std::vector<ReplicaId> ids;
  for (const std::uint64_t number : numbers) ids.push_back(ReplicaId(number));
  return ids;
}

// Node 1 leads 1, 2 and 3, has 4 as a learner that has everything, and all is committed (two entries).
void LeadWithLearner(ReplicaUnderTest& node) {
  node.Elect();
  node.Persist();
  node.Acknowledge(2, 1);
  node.Acknowledge(3, 1);
  node.ProposeMembers(Ids({1, 2, 3}), Ids({4}));
  node.Persist();
  node.Acknowledge(2, 2);
  node.Acknowledge(4, 2);
  ASSERT_THAT(node.Decided(), testing::ElementsAre(1, 2));
}

TEST(RaftPaper6, AConfigurationIsInForceFromWhenItIsInTheLog) {
  ReplicaUnderTest leader(3);
  LeadWithLearner(leader);
  leader.ProposeMembers(Ids({1, 2, 4}));
  EXPECT_EQ(leader.members(), (Membership{Ids({1, 2, 4}), Ids({1, 2, 3}), {}}));

  ReplicaUnderTest follower(3, 1);
  Entry change{
      LogIndex(1), {1, ReplicaId()}, EntryKind::kMembership, {}, EncodeChange({{Ids({1, 2, 3}), {}, Ids({4})}, {}})};
  follower.Deliver(2, 1, Append(0, 0, {change}));
  EXPECT_EQ(follower.members(), (Membership{Ids({1, 2, 3}), {}, Ids({4})}));
  follower.Deliver(3, 2, Append(0, 0, {MakeEntry(1, 2)}));
  EXPECT_EQ(follower.members(), (Membership{Ids({1, 2, 3}), {}, {}})) << "and goes with it";
}

TEST(RaftPaper6, ANewcomerThatWasToldTodaysMembersTakesALogThatBeginsWithThoseOfLongAgo) {
  Options options;
  options.self = ReplicaId(3);
  options.initial.voters = Ids({1, 2});
  const std::unique_ptr<Core> newcomer = std::move(MakeCore(Protocol::kRaft, options, {})).value();
  const Entry first{
      LogIndex(1), {1, ReplicaId()}, EntryKind::kMembership, {}, EncodeChange({{Ids({1}), {}, Ids({2})}, {}})};
  newcomer->Step(Receive{ReplicaId(1), LinkId(1), EncodeMessage({Term(1), Append(0, 0, {first})})});
  const Ready ready = newcomer->TakeReady();
  EXPECT_EQ(ready.membership, (Membership{Ids({1}), {}, Ids({2})}));
  ASSERT_FALSE(ready.outbound.empty());
  EXPECT_TRUE(std::holds_alternative<AppendReply>(DecodeMessage(ready.outbound.back().payload)->body));
}

TEST(RaftPaper6, AJointConfigurationNeedsAMajorityOfBoth) {
  ReplicaUnderTest node(3);
  LeadWithLearner(node);
  node.ProposeMembers(Ids({1, 4}));
  node.Persist();
  node.Acknowledge(2, 3);
  EXPECT_THAT(node.Decided(), testing::ElementsAre(1, 2)) << "a majority of the former voters only";
  node.Acknowledge(4, 3);
  EXPECT_THAT(node.Decided(), testing::ElementsAre(1, 2, 3));
}

TEST(RaftPaper6, OnceTheJointConfigurationIsCommittedTheNewOneFollowsAndAnswersTheOrigin) {
  ReplicaUnderTest node(3);
  LeadWithLearner(node);
  node.ProposeMembers(Ids({1, 2, 4}));
  node.Persist();
  node.Acknowledge(2, 3);
  node.Acknowledge(4, 3);
  EXPECT_EQ(node.members(), (Membership{Ids({1, 2, 4}), {}, {}}));
  node.Persist();
  node.Acknowledge(4, 4);
  ASSERT_THAT(node.Decided(), testing::ElementsAre(1, 2, 3, 4));
  EXPECT_EQ(node.decided()[2].origin, Origin());
  EXPECT_EQ(node.decided()[3].origin, (Origin{ReplicaId(9), Incarnation(1), ProposalId(2)}));
}

TEST(RaftPaper6, AnElectionInAJointConfigurationNeedsAMajorityOfBoth) {
  ReplicaUnderTest node(3, 1);
  Entry joint{LogIndex(1),
              {1, ReplicaId()},
              EntryKind::kMembership,
              {},
              EncodeChange({{Ids({1, 4, 5}), Ids({1, 2, 3}), {}}, {}})};
  node.Deliver(2, 1, Append(0, 0, {joint}));
  node.Persist();
  while (node.role() != Role::kCandidate) node.Tick(1);
  for (const std::uint64_t peer : {2, 3, 4}) node.Deliver(peer, 2, VoteReply{true, true});
  node.Persist();
  node.Deliver(2, 2, VoteReply{false, true});
  node.Deliver(3, 2, VoteReply{false, true});
  EXPECT_EQ(node.role(), Role::kCandidate);
  node.Deliver(5, 2, VoteReply{false, true});
  EXPECT_EQ(node.role(), Role::kLeader);
}

TEST(RaftPaper6, AReadInAJointConfigurationNeedsAMajorityOfBoth) {
  ReplicaUnderTest node(3);
  LeadWithLearner(node);
  node.ProposeMembers(Ids({1, 4}));
  node.Persist();
  node.Step(ReadBarrier{ReadId(1)});
  const HeartbeatReply confirmed{node.Sent<Heartbeat>(2).back().round, LogIndex(2), LogIndex(2), LogIndex(2)};
  node.Deliver(4, node.term(), confirmed);
  EXPECT_TRUE(node.reads().empty()) << "a majority of the new voters only";
  node.Deliver(2, node.term(), confirmed);
  EXPECT_EQ(node.reads().size(), 1u);
}

TEST(RaftPaper6, NoChangeBeforeAnEntryOfTheOwnTermIsCommitted) {
  ReplicaUnderTest node(3);
  node.Elect();
  node.Persist();
  node.ProposeMembers(Ids({1, 2}));
  ASSERT_EQ(node.failed().size(), 1u);
  EXPECT_EQ(node.failed()[0].reason, FailureReason::kDropped);
  node.Acknowledge(2, 1);
  node.ProposeMembers(Ids({1, 2}));
  EXPECT_EQ(node.failed().size(), 1u);
}

TEST(RaftPaper6, OneChangeAtATimeAndOnlyALegalOne) {
  ReplicaUnderTest node(3);
  LeadWithLearner(node);
  node.ProposeMembers({});
  node.ProposeMembers(Ids({1, 2, 3}), Ids({3}));
  node.ProposeMembers(Ids({2, 1}));
  EXPECT_EQ(node.failed().size(), 3u);
  node.ProposeMembers(Ids({1, 2, 3, 4}));
  EXPECT_EQ(node.failed().size(), 3u);
  node.ProposeMembers(Ids({1, 2, 3}));
  EXPECT_EQ(node.failed().size(), 4u) << "the former one is under way";
}

TEST(RaftPaper6, ANewVoterIsALearnerThatHasCaughtUp) {
  ReplicaUnderTest node(3);
  node.Elect();
  node.Persist();
  node.Acknowledge(2, 1);
  node.ProposeMembers(Ids({1, 2, 3, 4}));
  EXPECT_EQ(node.failed().size(), 1u) << "no learner";
  node.ProposeMembers(Ids({1, 2, 3}), Ids({4}));
  node.Persist();
  node.Acknowledge(2, 2);
  node.ProposeMembers(Ids({1, 2, 3, 4}));
  EXPECT_EQ(node.failed().size(), 2u) << "has nothing";
  node.Acknowledge(4, 2);
  node.ProposeMembers(Ids({1, 2, 3, 4}));
  EXPECT_EQ(node.failed().size(), 2u);
}

TEST(RaftPaper6, ALearnerGetsNoEntriesFromANewLeaderUntilAQuorumHasOneOfItsTerm) {
  ReplicaUnderTest node(3);
  LeadWithLearner(node);
  node.Restart();
  node.ClearOutputs();
  node.Elect();
  node.Persist();
  node.Tick(kHeartbeatTicks);
  EXPECT_FALSE(node.Sent<AppendRequest>(2).empty());
  EXPECT_TRUE(node.Sent<AppendRequest>(4).empty());
  node.Acknowledge(2, 3);
  EXPECT_FALSE(node.Sent<AppendRequest>(4).empty());
}

TEST(RaftPaper6, ALeaderThatIsNotInTheNewConfigurationStepsDownOnceThatIsCommitted) {
  ReplicaUnderTest node(3);
  node.Elect();
  node.Persist();
  node.Acknowledge(2, 1);
  node.ProposeMembers(Ids({2, 3}));
  node.Persist();
  node.Acknowledge(2, 2);
  node.Acknowledge(3, 2);
  node.Persist();
  node.Acknowledge(2, 3);
  EXPECT_EQ(node.role(), Role::kLeader) << "it does not count itself";
  node.Acknowledge(3, 3);
  EXPECT_EQ(node.role(), Role::kLearner);
  EXPECT_EQ(node.Sent<TimeoutNow>().size(), 1u);
  node.ClearOutputs();
  node.Tick(5 * kElectionTicks);
  EXPECT_TRUE(node.Sent<VoteRequest>().empty()) << "a removed member campaigns no more";
}

// Thesis 4.2.2: it may be the only one that has the entry which removes it; then nobody else gets its vote.
TEST(RaftPaper6, WhoIsRemovedByAnEntryThatIsNotCommittedStillCampaigns) {
  ReplicaUnderTest node(2);
  node.Elect();
  node.Persist();
  node.Acknowledge(2, 1);
  node.ProposeMembers(Ids({2}));
  node.Persist();
  node.Acknowledge(2, 2);
  node.Persist();
  ASSERT_EQ(node.members(), (Membership{Ids({2}), {}, {}}));
  node.Restart();
  node.ClearOutputs();
  node.Deliver(2, 1, AskVote(2, 1));
  node.Tick(2 * kElectionTicks);
  ASSERT_EQ(node.role(), Role::kCandidate);
  node.Deliver(2, 2, VoteReply{true, true});
  node.Persist();
  node.Deliver(2, 2, VoteReply{false, true});
  ASSERT_EQ(node.role(), Role::kLeader);
  node.Acknowledge(2, 4);
  EXPECT_EQ(node.role(), Role::kLearner) << "committed: it leads and campaigns no more";
  node.ClearOutputs();
  node.Tick(5 * kElectionTicks);
  EXPECT_TRUE(node.Sent<VoteRequest>().empty());
}

TEST(RaftPaper6, AnAcknowledgementOfARemovedMemberDoesNotCount) {
  ReplicaUnderTest node(3);
  node.Elect();
  node.Persist();
  for (const std::uint64_t peer : {2, 3}) node.Acknowledge(peer, 1);
  node.ProposeMembers(Ids({1, 2}));
  node.Persist();
  node.Acknowledge(2, 2);
  node.Propose("4");
  node.Persist();
  node.Acknowledge(3, 3);
  EXPECT_THAT(node.Decided(), testing::ElementsAre(1, 2));
  node.Acknowledge(2, 4);
  EXPECT_THAT(node.Decided(), testing::ElementsAre(1, 2, 3, 4));
  EXPECT_EQ(node.Sent<CommitNotice>(3).back().commit, LogIndex(3)) << "it has no more of this log";
}

TEST(RaftPaper6, LeadershipIsHandedToVotersOnly) {
  ReplicaUnderTest node(3);
  LeadWithLearner(node);
  node.Step(TransferLeadership{ReplicaId(4)});
  EXPECT_TRUE(node.Sent<TimeoutNow>().empty());
  node.Step(TransferLeadership{ReplicaId(2)});
  EXPECT_EQ(node.Sent<TimeoutNow>(2).size(), 1u);
}

// ---- 7 Log compaction

SnapshotMeta MakeMeta(std::uint64_t last, std::uint64_t term) {
  return {7, LogIndex(last), {term, ReplicaId()}, {Ids({1, 2, 3}), {}, {}}};
}

TEST(RaftPaper7, ASnapshotOfWhatTheLogLacksReplacesAllOfIt) {
  for (const std::vector<std::uint64_t>& terms : std::vector<std::vector<std::uint64_t>>{{}, {1}, {1, 1, 1, 1, 1, 1}}) {
    ReplicaUnderTest node(3, 3, terms);
    node.Step(SnapshotReceived{ReplicaId(2), MakeMeta(4, 2)});
    EXPECT_EQ(node.snapshot(), MakeMeta(4, 2));
    EXPECT_TRUE(node.log().empty());
    EXPECT_TRUE(node.installed_with_hard_state());
    EXPECT_EQ(node.hard_state().commit, LogIndex(4));
    node.Persist();
    node.Step(Applied{LogIndex(4)});
    node.ClearOutputs();
    node.Deliver(2, 3, Append(4, 2, {MakeEntry(5, 3)}, 5));
    EXPECT_THAT(node.Sent<AppendReply>(), testing::ElementsAre(AppendReply{LogIndex(5)}));
    node.Persist();
    EXPECT_THAT(node.Decided(), testing::ElementsAre(5));
    node.Restart();
    EXPECT_EQ(node.term(), 3u);
  }
}

TEST(RaftPaper7, ASnapshotOfWhatTheLogHoldsOnlyCommits) {
  ReplicaUnderTest node(3, 2, {1, 2, 2});
  node.Step(SnapshotReceived{ReplicaId(2), MakeMeta(2, 2)});
  EXPECT_EQ(node.snapshot(), SnapshotMeta());
  EXPECT_THAT(node.Decided(), testing::ElementsAre(1, 2));
  EXPECT_THAT(node.LogTerms(), testing::ElementsAre(1, 2, 2)) << "what follows stays";
  node.Step(SnapshotReceived{ReplicaId(2), MakeMeta(1, 1)});
  EXPECT_EQ(node.snapshot(), SnapshotMeta()) << "an old one is not needed";
}

TEST(RaftPaper7, AnAppendThatBeginsBelowTheSnapshotCountsFromThere) {
  ReplicaUnderTest node(3, 2);
  node.Step(SnapshotReceived{ReplicaId(2), MakeMeta(4, 2)});
  node.Persist();
  node.Deliver(2, 2, Append(2, 1, {MakeEntry(3, 2), MakeEntry(4, 2), MakeEntry(5, 2)}));
  EXPECT_THAT(node.Sent<AppendReply>(), testing::ElementsAre(AppendReply{LogIndex(5)}));
  EXPECT_THAT(node.LogTerms(), testing::ElementsAre(2));
  node.ClearOutputs();
  node.Deliver(2, 2, Append(1, 1, {}));
  EXPECT_THAT(node.Sent<AppendReply>(), testing::ElementsAre(AppendReply{LogIndex(4)}));
}

TEST(RaftPaper7, AFollowerThatNeedsWhatWasReleasedGetsOneSnapshotAtATime) {
  ReplicaUnderTest node(3);
  node.Elect();
  node.Propose("x");
  node.Persist();
  node.Acknowledge(2, 2);
  node.Release(2);
  EXPECT_TRUE(node.snapshot_targets().empty()) << "nothing was heard of it yet";
  node.Deliver(3, 1, HeartbeatReply{ReadRound(), LogIndex(1), LogIndex(), LogIndex()});
  EXPECT_THAT(node.snapshot_targets(), testing::ElementsAre(3));
  node.Deliver(3, 1, HeartbeatReply{});
  EXPECT_THAT(node.snapshot_targets(), testing::ElementsAre(3));
  node.Step(SnapshotSent{ReplicaId(3), MakeMeta(2, 1), false});
  node.Deliver(2, 1, HeartbeatReply{ReadRound(), LogIndex(2), LogIndex(2), LogIndex(2)});
  node.Tick(kElectionTicks - 1);
  EXPECT_THAT(node.snapshot_targets(), testing::ElementsAre(3)) << "the next try waits";
  node.Tick(1);
  EXPECT_THAT(node.snapshot_targets(), testing::ElementsAre(3, 3));
  node.ClearOutputs();
  node.Step(SnapshotSent{ReplicaId(3), MakeMeta(2, 1), true});
  ASSERT_EQ(node.Sent<AppendRequest>(3).size(), 1u);
  EXPECT_EQ(node.Sent<AppendRequest>(3)[0].prev_index, LogIndex(2));
}

TEST(RaftPaper7, WhatASnapshotSaysOfTheMembersIsWhatWasInForceThere) {
  ReplicaUnderTest node(3);
  LeadWithLearner(node);
  node.Step(Applied{LogIndex(2)});
  EXPECT_EQ(node.core().MetaAt(LogIndex(1)).members, (Membership{Ids({1, 2, 3}), {}, {}}));
  EXPECT_EQ(node.core().MetaAt(LogIndex(2)).members, (Membership{Ids({1, 2, 3}), {}, Ids({4})}));
  EXPECT_EQ(node.core().MetaAt(LogIndex(2)).ballot, (Ballot{1, ReplicaId()}));
}

TEST(RaftPaper7, ARestoredDirectoryHasASnapshotAndNoHardState) {
  Options options;
  options.self = ReplicaId(1);
  Result<std::unique_ptr<Core>> made = MakeCore(Protocol::kRaft, options, {{}, MakeMeta(9, 4), {}, LogIndex(9)});
  ASSERT_TRUE(made.ok()) << made.status().message();
  const Ready ready = made.value()->TakeReady();
  EXPECT_EQ(ready.leadership->ballot.number, 4u);
  EXPECT_EQ(ready.membership, MakeMeta(9, 4).members);
  EXPECT_EQ(DecodeHardState(*ready.write->hard_state)->commit, LogIndex(9));
}

// ---- 8 Client interaction

TEST(RaftPaper8, ALeaderBeginsItsTermWithANoOp) {
  ReplicaUnderTest node(3, 1, {1});
  node.Elect();
  ASSERT_EQ(node.log().size(), 2u);
  EXPECT_EQ(node.log().back().kind, EntryKind::kNoop);
}

TEST(RaftPaper8, AReadWaitsForAnEntryOfTheLeadersTermAndThenForARoundOfHeartbeats) {
  ReplicaUnderTest node(3, 1, {1});
  node.Elect();
  node.Persist();
  node.ClearOutputs();
  node.Step(ReadBarrier{ReadId(1)});
  EXPECT_TRUE(node.Sent<Heartbeat>().empty());
  node.Deliver(2, 2, AppendReply{LogIndex(2)});
  ASSERT_EQ(node.Sent<Heartbeat>(2).size(), 1u);
  EXPECT_TRUE(node.reads().empty());
  const ReadRound round = node.Sent<Heartbeat>(2)[0].round;
  node.Deliver(2, 2, HeartbeatReply{round, LogIndex(2), LogIndex(2), LogIndex(2)});
  EXPECT_THAT(node.reads(), testing::ElementsAre(testing::Pair(ReadId(1), LogIndex(2))));
}

TEST(RaftPaper8, AnAnswerToAnEarlierRoundDoesNotConfirmALaterRead) {
  ReplicaUnderTest node(3);
  node.Elect();
  node.Persist();
  node.Deliver(2, 1, AppendReply{LogIndex(1)});
  node.Step(ReadBarrier{ReadId(1)});
  const ReadRound first = node.Sent<Heartbeat>(2).back().round;
  node.Step(ReadBarrier{ReadId(2)});
  node.Deliver(2, 1, HeartbeatReply{first, LogIndex(1), LogIndex(1), LogIndex(1)});
  EXPECT_THAT(node.reads(), testing::ElementsAre(testing::Pair(ReadId(1), LogIndex(1))));
}

TEST(RaftPaper8, AReadRightAfterAnAnsweredHeartbeatStillTakesARound) {
  ReplicaUnderTest node(3);
  node.Elect();
  node.Persist();
  node.Acknowledge(2, 1);
  node.Tick(kHeartbeatTicks);
  node.Deliver(2, node.term(), HeartbeatReply{ReadRound(0), LogIndex(1), LogIndex(1), LogIndex(1)});
  node.ClearOutputs();
  node.Step(ReadBarrier{ReadId(1)});
  EXPECT_TRUE(node.reads().empty());
  EXPECT_EQ(node.Sent<Heartbeat>().size(), 2u);
}

TEST(RaftPaper8, AProposalOnANodeThatDoesNotLeadIsCertainlyNotAppended) {
  ReplicaUnderTest node(3);
  node.Propose("x");
  ASSERT_EQ(node.failed().size(), 1u);
  EXPECT_EQ(node.failed()[0].reason, FailureReason::kNotLeader);
  EXPECT_TRUE(node.log().empty());
}

// ---- Thesis 4.2.3, 6.2, 9.6 and the contract of core.h

TEST(RaftThesis, AVoterThatHearsFromALeaderIgnoresCandidates) {
  ReplicaUnderTest node(3, 1);
  node.Deliver(2, 1, Heartbeat{});
  node.ClearOutputs();
  node.Deliver(3, 2, AskVote(9, 1));
  EXPECT_EQ(node.term(), 1u);
  EXPECT_TRUE(node.Sent<VoteReply>().empty());
  node.Deliver(3, 2, AskVote(9, 1, Campaign::kTransfer));
  EXPECT_EQ(node.Sent<VoteReply>().size(), 1u) << "unless the leader itself hands over";
}

TEST(RaftThesis, ALeaderThatNoQuorumAnswersStepsDown) {
  ReplicaUnderTest node(3);
  node.Elect();
  node.Tick(kElectionTicks);
  EXPECT_EQ(node.role(), Role::kFollower);
  EXPECT_EQ(node.term(), 1u);
}

TEST(RaftCore, ACommitIndexAloneCausesNoSync) {
  ReplicaUnderTest node(3, 1);
  node.Deliver(2, 1, Append(0, 0, {MakeEntry(1, 1)}));
  node.Persist();
  const PersistSeq before = node.written();
  node.Deliver(2, 1, CommitNotice{LogIndex(1)});
  EXPECT_EQ(node.written(), before);
  node.Tick(1);
  EXPECT_EQ(node.written(), before.Next());
  EXPECT_TRUE(node.wrote_without_sync());
  EXPECT_EQ(node.hard_state().commit, LogIndex(1));
}

TEST(RaftCore, GarbageChangesNothing) {
  ReplicaUnderTest node(3, 1);
  node.Step(Receive{ReplicaId(2), LinkId(1), Bytes(std::string("\x01\x63 nonsense"))});
  node.Step(Receive{ReplicaId(2), LinkId(1), Bytes()});
  EXPECT_EQ(node.term(), 1u);
  EXPECT_EQ(node.role(), Role::kFollower);
}

TEST(RaftCore, OptionsOutsideTheirRangeAreRefusedByName) {
  Options options;
  options.self = ReplicaId(1);
  options.initial.voters = {ReplicaId(1)};
  options.election_ticks = 3;
  EXPECT_THAT(MakeCore(Protocol::kRaft, options, {}).status().message(), testing::HasSubstr("election_ticks = 3"));
  options.election_ticks = 30;
  options.initial.voters = {ReplicaId(2), ReplicaId(1)};
  EXPECT_THAT(MakeCore(Protocol::kRaft, options, {}).status().message(), testing::HasSubstr("initial"));
}

TEST(RaftCore, WhatWasRecoveredMustFitTogether) {
  Options options;
  options.self = ReplicaId(1);
  options.initial.voters = {ReplicaId(1)};
  const Bytes hard = EncodeHardState({Term(2), ReplicaId(), LogIndex(), Life(1), options.initial});
  const auto status = [&](Recovered recovered) {
    return MakeCore(Protocol::kRaft, options, recovered).status().code();
  };
  EXPECT_EQ(status({hard, {}, MakeLog({1, 2}), LogIndex(2)}), StatusCode::kOk);
  EXPECT_EQ(status({Bytes("junk"), {}, {}, {}}), StatusCode::kDataLoss);
  EXPECT_EQ(status({{}, {}, MakeLog({1}), {}}), StatusCode::kDataLoss);
  EXPECT_EQ(status({hard, {}, MakeLog({3}), {}}), StatusCode::kDataLoss) << "the log is ahead of the term";
  EXPECT_EQ(status({hard, {}, MakeLog({1}), LogIndex(2)}), StatusCode::kDataLoss) << "applied is beyond the log";
  EXPECT_EQ(status({hard, {}, {MakeEntry(2, 1)}, {}}), StatusCode::kDataLoss) << "a gap";
}

}  // namespace
}  // namespace quorate::consensus::raft
