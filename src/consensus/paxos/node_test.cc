// Tests what Node adds to the papers: recovery, timers, polls, transfer, quiescence, flow control and input checks.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "consensus/change.h"
#include "consensus/core.h"
#include "consensus/impossible.h"
#include "consensus/paxos/messages.h"
#include "consensus/paxos/replica_under_test.h"

namespace quorate::consensus::paxos {
namespace {

class PaxosNodeTest : public testing::Test {
 protected:
  using Numbers = std::vector<std::uint64_t>;
  static constexpr ReplicaId kTwo{2}, kThree{3};
  static constexpr Ballot kOld{0, kTwo}, kOwn{1, ReplicaId(1)}, kOther{1, kTwo};
  static constexpr Origin kClient{ReplicaId(1), Incarnation(1), ProposalId(90)};

  PaxosNodeTest() { options_.jitter = false; }  // A follower then polls after exactly 20 ticks.

  static Membership Members(const Numbers& voters, const Numbers& outgoing = {}, const Numbers& learners = {}) {
    return {Ids(voters), Ids(outgoing), Ids(learners)};
  }
  static Entry ChangeAt(std::uint64_t slot, const Membership& members) {
    return {Slot(slot), kOld, EntryKind::kMembership, {}, EncodeChange({members, {}})};
  }
  static SnapshotMeta Meta(std::uint64_t last, const Membership& members = Members({1, 2, 3})) {
    return {7, Slot(last), {}, members};
  }
  Replica& Start(Recovered recovered = {}) {
    one_.emplace(options_, std::move(recovered)).Persist();
    return *one_;
  }
  // Starts as a follower of replica 2 that has applied `log`.
  Replica& Follow(const std::vector<Entry>& log = {}) {
    Start().Hear(2, kOther, Decision{Slot(log.size()), log});
    one_->Persist();
    one_->Apply();
    return *one_;
  }
  // Starts as the leader of kOwn, with a promise from replica 2, and commits `commands` of two bytes each.
  Replica& Lead(int commands = 0) {
    Start().Lead({2});
    for (; commands > 0; --commands) Commit();
    return *one_;
  }
  void Commit() {
    one_->Propose("xx");
    AcceptAll(2);
  }
  void AcceptAll(std::uint64_t from) {
    one_->Persist();
    one_->Hear(from, kOwn, Learned{Slot(Stat("next_slot") - 1)});
    one_->Apply();
  }
  void TickWithQuorum(int ticks) {
    for (; ticks > 0; --ticks) {
      one_->Hear(2, kOwn, Learned{});
      one_->Ticks(1);
    }
  }
  std::uint64_t Stat(std::string_view name) const {
    struct Finder final : Inspector {
      void Number(std::string_view key, std::uint64_t value) override { found = key == wanted ? value : found; }
      void Text(std::string_view, std::string_view) override {}
      std::string_view wanted;
      std::uint64_t found = UINT64_MAX;
    } finder;
    finder.wanted = name;
    one_->core().Inspect(finder);
    return finder.found;
  }
  template <class Kind>
  std::optional<Kind> To(std::uint64_t to) const {
    const Sent* last = one_->Last<Kind>(to);
    return last != nullptr ? std::optional(std::get<Kind>(last->message.body)) : std::nullopt;
  }
  // Returns the number of ticks until the next such message to `to`, or 0 if there is none in 30 ticks.
  template <class Kind>
  int TicksUntil(std::uint64_t to) {
    one_->Forget();
    for (int ticks = 1; ticks <= 30; ++ticks) {
      one_->Ticks(1);
      if (To<Kind>(to)) return ticks;
    }
    return 0;
  }
  int Deadline() const { return static_cast<int>(one_->core().NextDeadline().value().value); }
  bool Grants(std::uint64_t from, Campaign campaign = Campaign::kTimeout, std::uint64_t first_open = 1) {
    one_->Hear(from, {}, Poll{1, campaign, Slot(first_open)});
    return To<PollReply>(from).value().granted;
  }
  bool Quiesces(const Numbers& away = {}) {
    one_->Step(Quiesce{Ids(away)});
    return std::exchange(one_->may_quiesce, false);
  }
  bool Changes(const Membership& target) {
    one_->failed.clear();
    one_->Step(ChangeMembers{kClient, target});
    return one_->failed.empty();
  }
  bool Drops(const Ballot& ballot, Body body, std::uint64_t from = 2) {
    const std::uint64_t before = Stat("malformed_messages");
    one_->Forget();
    one_->Hear(from, ballot, std::move(body));
    return Stat("malformed_messages") == before + 1 && one_->sent.empty();
  }

  Options options_ = OptionsOf(3);
  std::optional<Replica> one_;
  const Entry a_ = Command(1, kOld, "a"), b_ = Command(2, kOld, "b");
};

TEST_F(PaxosNodeTest, InconsistentDiskIsReportedAsDataLoss) {
  const std::optional<Bytes> hard = Follow().disk.hard_state;
  const std::vector<std::pair<Recovered, std::string>> cases{
      {{Bytes("?"), {}, {}, {}}, "does not decode"},
      {{hard, Meta(2), {}, Slot(1)}, "below the snapshot"},
      {{hard, Meta(1, Members({2, 1})), {}, Slot(1)}, "damaged"},
      {{hard, {}, {a_}, Slot(2)}, "slot 2 is chosen"},
      {{hard, {}, {b_, b_}, {}}, "slot 2 follows 2"},
      {{hard, {}, {ChangeAt(1, {})}, {}}, "no members that decode"},
      {{{}, {}, {a_}, {}}, "no paxos hard state"},
      {{{}, {}, {}, Slot(1)}, "no paxos hard state"},
      {{{}, Meta(1), {b_}, Slot(1)}, "no paxos hard state"}};
  for (const auto& [disk, text] : cases) {
    const Status status = MakeCore(Protocol::kPaxos, options_, disk).status();
    EXPECT_EQ(status.code(), StatusCode::kDataLoss) << text;
    EXPECT_NE(status.message().find(text), std::string::npos) << status.message();
  }
}

TEST_F(PaxosNodeTest, RestartTreatsAppliedSlotsAsChosenAndIgnoresOpenChanges) {
  options_.log_cache_bytes = 0;
  const Membership grown = Members({1, 2, 3}, {}, {4});
  Start({Follow().disk.hard_state, {}, {a_, ChangeAt(2, grown), ChangeAt(3, options_.initial)}, Slot(2)});
  EXPECT_EQ(one_->membership, grown);
  EXPECT_EQ(Stat("first_cached_index"), 3u);
}

TEST_F(PaxosNodeTest, RestoredSnapshotKeepsItsTerm) {
  EXPECT_EQ(Start({{}, {1, Slot(5), {7, {}}, options_.initial}, {}, Slot(5)}).Campaign({2}), At(8, 1));
}

TEST_F(PaxosNodeTest, FollowerPollsOneTimeoutAfterHeartbeatOrWake) {
  Follow().Ticks(5);
  EXPECT_EQ(Deadline(), 15);
  one_->Step(Wake{});
  EXPECT_EQ(Deadline(), 20);
  one_->Ticks(5);
  one_->Hear(2, kOther, Heartbeat{});
  EXPECT_EQ(TicksUntil<Poll>(3), 20);
  EXPECT_EQ(Deadline(), 20);
  EXPECT_EQ(TicksUntil<Phase1a>(3), 0);
}

TEST_F(PaxosNodeTest, RefusedLeaderAddressStartsEarlyPollUnlessLeaderReturns) {
  Follow().Step(LinkRefused{kThree});
  EXPECT_EQ(Deadline(), 20);
  const Receive heartbeat{kTwo, LinkId(1), EncodeMessage({{kAlpha, 0, 0}, kOther, Heartbeat{}})};
  for (const Event& returns : {Event(heartbeat), Event(LinkUp{kTwo, LinkId(2), Incarnation(1)})}) {
    one_->Step(LinkRefused{kTwo});
    EXPECT_EQ(Deadline(), 2);
    EXPECT_TRUE(Grants(3, Campaign::kRefused));
    one_->Step(returns);
    EXPECT_EQ(Deadline(), 20);
    EXPECT_FALSE(Grants(3, Campaign::kRefused));
  }
  one_->Step(LinkRefused{kTwo});
  one_->Ticks(1);
  one_->Step(LinkRefused{kTwo});
  EXPECT_EQ(TicksUntil<Poll>(3), 1);
  one_->Campaign({3});
  EXPECT_EQ(To<Phase1a>(3).value().campaign, Campaign::kRefused);
  EXPECT_EQ(Stat("early_elections"), 1u);
}

TEST_F(PaxosNodeTest, LearnerNeverCampaignsButGrantsPollsOnceLeaderIsSilent) {
  options_.initial = Members({2}, {}, {1});
  Follow().Hear(2, kOther, TakeOver{});
  EXPECT_FALSE(To<Phase1a>(2) || Grants(3));
  EXPECT_EQ(TicksUntil<Poll>(2), 0);
  EXPECT_FALSE(one_->core().NextDeadline());
  EXPECT_TRUE(Grants(3));
}

TEST_F(PaxosNodeTest, SoleVoterCampaignsOnceAndServesReadsAlone) {
  options_.initial = Members({1});
  Replica& one = Start();
  EXPECT_EQ(Deadline(), 1);
  one.Ticks(1);
  EXPECT_EQ(one.leadership.ballot, kOwn);
  one.Ticks(30);
  one.Persist();
  EXPECT_EQ(one.leadership, (Leadership{Role::kLeader, kOwn, ReplicaId(1), true, true}));
  EXPECT_FALSE(one.core().NextDeadline());
  one.Step(ReadBarrier{ReadId(1)});
  EXPECT_EQ(one.reads.size(), 1u);
}

TEST_F(PaxosNodeTest, PollingReplicaYieldsToLongerLogOrSmallerIdOrReplicaThatRefusedIt) {
  options_.self = kThree;
  options_.initial = Members({1, 2, 3, 4, 5});
  const std::vector<std::tuple<std::uint64_t, std::uint64_t, std::optional<bool>, bool>> cases{
      {4, 3, {}, true},  {4, 2, {}, false},   {1, 2, {}, true},
      {1, 1, {}, false}, {4, 1, false, true}, {4, 1, true, false}};
  for (const auto& [from, first_open, answer, yields] : cases) {
    Follow({a_}).Ticks(20);
    if (answer) one_->Hear(from, {}, PollReply{1, *answer});
    EXPECT_EQ(Grants(from, Campaign::kTimeout, first_open), yields) << from << " " << first_open;
    EXPECT_EQ(one_->leadership.role, yields ? Role::kFollower : Role::kCandidate);
  }
}

TEST_F(PaxosNodeTest, PollingReplicaYieldsToASupporterOnlyAfterHalfAnElectionTimeout) {
  options_.self = kThree;
  options_.initial = Members({1, 2, 3, 4, 5});
  Start().Ticks(20);
  one_->Hear(4, {}, PollReply{1, true});
  one_->Ticks(static_cast<int>(options_.election_ticks / 2) - 1);
  EXPECT_FALSE(Grants(4));
  one_->Ticks(1);
  EXPECT_TRUE(Grants(4));
}

TEST_F(PaxosNodeTest, RefusedPollEndsAndNextBallotExceedsRoundsInReplies) {
  Start().Ticks(40);
  one_->Hear(2, {}, PollReply{1, true});  // This answers the previous poll.
  one_->Hear(2, At(7, 2), PollReply{2, false});
  EXPECT_EQ(one_->leadership.role, Role::kCandidate);
  one_->Hear(3, {}, PollReply{2, false});
  one_->Hear(3, {}, PollReply{2, true});
  EXPECT_EQ(one_->leadership.role, Role::kFollower);
  one_->Forget();
  EXPECT_EQ(one_->Campaign({2}), At(8, 1));
}

TEST_F(PaxosNodeTest, Phase1BlocksOtherPollsUntilItsCandidateIsGone) {
  Start().Campaign({2});
  EXPECT_FALSE(Grants(3));
  one_->Hear(2, kOther, Phase1a{Campaign::kTimeout, Slot(1), {}});
  EXPECT_TRUE(Grants(2));
  one_->Step(LinkRefused{kTwo});
  EXPECT_TRUE(Grants(3));
}

TEST_F(PaxosNodeTest, CandidateIsServedOnlyFromCachedSlots) {
  options_.log_cache_bytes = 1;
  Follow({a_, b_}).Ticks(10);
  EXPECT_FALSE(Grants(3, Campaign::kTimeout, 1));
  EXPECT_TRUE(Grants(3, Campaign::kTimeout, 2));
  for (const std::uint64_t from : {1, 3}) one_->Hear(2, kOther, Learn{Slot(from)});
  EXPECT_FALSE(To<Decision>(2));
  one_->Hear(2, kOther, Learn{Slot(2)});
  EXPECT_EQ(To<Decision>(2), (Decision{Slot(2), {b_}}));
  EXPECT_EQ(Deadline(), 20);
}

TEST_F(PaxosNodeTest, CandidateRepeatsRequestsAndTimesOutOnlyWithoutProgress) {
  Start().Ticks(39);
  one_->Campaign({2});
  EXPECT_EQ(Deadline(), 2);
  EXPECT_EQ(TicksUntil<Phase1a>(2), 2);
  EXPECT_EQ(one_->sent.size(), 2u);
  one_->Promise(2, kOwn, {}, 3);
  EXPECT_EQ(TicksUntil<Learn>(2), 2);
  one_->Ticks(17);
  one_->Hear(2, kOwn, Decision{Slot(3), {a_}});
  EXPECT_EQ(To<Learn>(2), Learn{Slot(2)});
  one_->Ticks(19);
  for (const Body& useless : std::vector<Body>{Decision{Slot(3), {a_}}, Decision{}, Phase1b{Slot(1), {}, {}, {}},
                                               Phase2b{}, Learned{}, HeartbeatReply{}, Preempted{}}) {
    one_->Hear(2, kOwn, useless);
  }
  one_->Hear(2, At(0, 1), Decision{Slot(3), {Command(2, At(0, 1), "stale")}});
  EXPECT_EQ(Deadline(), 1);
  EXPECT_EQ(TicksUntil<Poll>(2), 1);
  EXPECT_EQ(Stat("malformed_messages"), 0u);
}

TEST_F(PaxosNodeTest, CandidateThatLearnsOfNewVotersNeedsTheirPromises) {
  options_.alpha = 1;
  Start().Campaign({2});
  one_->Persist();
  one_->Promise(2, kOwn, {}, 1);
  one_->Forget();
  one_->Hear(2, kOwn, Decision{Slot(1), {ChangeAt(1, Members({1, 4, 5}, {1, 2, 3}))}});
  EXPECT_EQ(one_->leadership.role, Role::kCandidate);
  EXPECT_TRUE(To<Phase1a>(4) && !To<Phase1a>(3));
}

TEST_F(PaxosNodeTest, LeaderThatIsBehindLearnsBeforeItProposesOrReads) {
  Lead().Step(ReadBarrier{ReadId(1)});
  one_->Promise(3, kOwn, {}, 1);
  one_->Propose("x");
  one_->Answer(2, kOwn, 0);
  EXPECT_TRUE(one_->reads.empty());
  EXPECT_FALSE(To<Phase2a>(2) || Changes(options_.initial));
  EXPECT_EQ(TicksUntil<Learn>(3), 2);
  one_->Hear(3, kOwn, Decision{Slot(1), {a_}});
  one_->Answer(2, kOwn, 1);
  EXPECT_EQ(one_->reads.at(0).second, Slot(1));
}

TEST_F(PaxosNodeTest, WakeSendsHeartbeatAndRestartsQuorumCheck) {
  options_.heartbeat_ticks = 4;
  Lead();
  TickWithQuorum(20);
  EXPECT_EQ(Deadline(), 4);
  one_->Ticks(8);
  EXPECT_EQ(Deadline(), 2);
  one_->Step(Wake{});
  EXPECT_EQ(TicksUntil<Heartbeat>(2), 1);
  EXPECT_EQ(TicksUntil<Heartbeat>(2), 4);
}

TEST_F(PaxosNodeTest, TransferRejectsWritesForOneElectionTimeout) {
  Lead(1).Ticks(1);
  one_->Step(TransferLeadership{kThree});
  one_->Propose("x");
  EXPECT_EQ(one_->failed.at(0).reason, FailureReason::kNotLeader);
  EXPECT_FALSE(Changes(options_.initial));
  EXPECT_EQ(Stat("next_slot"), 2u);
  EXPECT_EQ(Deadline(), 1);
  TickWithQuorum(9);
  EXPECT_FALSE(one_->leadership.established);
  one_->Step(TransferLeadership{kThree});  // A repeated request does not extend the timeout.
  EXPECT_EQ(Deadline(), 1);
  one_->Ticks(1);
  EXPECT_TRUE(one_->leadership.established);
}

TEST_F(PaxosNodeTest, TransferGoesToTheLatestTargetThatIsAnotherVoter) {
  options_.initial.learners = Ids({4});
  Follow().Step(TransferLeadership{kThree});
  EXPECT_FALSE(To<TakeOver>(3));
  Lead(1);
  for (const ReplicaId to : Ids({1, 4, 9})) one_->Step(TransferLeadership{to});
  EXPECT_TRUE(one_->leadership.established);
  for (const ReplicaId to : {kThree, kTwo}) one_->Step(TransferLeadership{to});
  EXPECT_TRUE(To<TakeOver>(2) && !To<TakeOver>(3));
}

TEST_F(PaxosNodeTest, PreemptedLeaderFailsOnlyRequestsThatHaveNoSlot) {
  options_.alpha = 1;
  for (const Membership& target : {Members({1, 2}), Members({1, 2, 3}, {}, {4})}) {
    Lead().Propose("open");
    one_->Propose("queued");
    one_->Step(Propose{{}, Bytes("no origin")});
    EXPECT_TRUE(Changes(target));
    EXPECT_FALSE(Changes(target));
    one_->failed.clear();
    one_->Hear(2, kOther, Preempted{});
    ASSERT_EQ(one_->failed.size(), 2u);
    EXPECT_EQ(one_->failed[0].origin.proposal, ProposalId(2));
    EXPECT_EQ(one_->failed[1].origin, kClient);
    EXPECT_FALSE(Changes(target));
  }
}

TEST_F(PaxosNodeTest, FollowerQuiescesOnlyWithLeaderAndWithoutPendingWork) {
  Replica& one = Start();
  EXPECT_FALSE(Quiesces()) << "no leader";
  one.Ticks(20);
  EXPECT_FALSE(Quiesces()) << "polling";
  one.Hear(2, kOther, Heartbeat{});
  EXPECT_FALSE(Quiesces()) << "the promise is not durable";
  one.Hear(2, kOther, Phase2a{{}, {Noop(1, kOther)}});
  one.Persist();
  EXPECT_FALSE(Quiesces()) << "not chosen";
  one.Hear(2, kOther, Heartbeat{Slot(1), {}, {}, {}});
  EXPECT_FALSE(Quiesces()) << "not applied";
  one.Apply();
  EXPECT_TRUE(Quiesces());
  const auto clone = one.core().Clone();
  clone->Step(Quiesce{});
  clone->Step(ReadBarrier{ReadId(1)});
  EXPECT_FALSE(clone->TakeReady().may_quiesce) << "a read arrived before the answer";
  Follow({ChangeAt(1, Members({1, 2}, {1, 2, 3}))});
  EXPECT_FALSE(Quiesces()) << "the voters are changing";
}

TEST_F(PaxosNodeTest, FollowerQuiescesWithAnAcceptanceThatTheNewLeaderNeverSaw) {
  Replica& one = Start();
  one.Hear(2, kOld, Phase2a{{}, {a_, b_}});
  one.Hear(2, kOther, Phase2a{{}, {Noop(1, kOther)}});
  one.Persist();
  one.Hear(2, kOther, Heartbeat{Slot(1), {}, {}, {}});
  one.Apply();
  EXPECT_TRUE(Quiesces());

  one.Hear(2, kOther, Phase2a{Slot(1), {Noop(2, kOther)}});
  one.Persist();
  EXPECT_FALSE(Quiesces()) << "the leader has now proposed in that slot";
}

TEST_F(PaxosNodeTest, LeaderQuiescesOnlyIfIdleAndConnectedPeersAreCurrent) {
  Lead(1).Answer(3, kOwn, 0);
  EXPECT_FALSE(Quiesces());
  EXPECT_TRUE(Quiesces({3}));
  one_->Step(ReadBarrier{ReadId(1)});
  EXPECT_FALSE(Quiesces({3}));
  one_->Answer(3, kOwn, 1);
  EXPECT_TRUE(Quiesces());
  one_->Step(LinkUp{kThree, LinkId(2), Incarnation(2)});
  EXPECT_FALSE(Quiesces());
  one_->Step(TransferLeadership{kTwo});
  EXPECT_FALSE(Quiesces({3}));
}

TEST_F(PaxosNodeTest, ForwardedReadFailsIfLeaderCannotAnswer) {
  Start().Step(ReadBarrier{ReadId(1)});
  EXPECT_EQ(one_->failed_reads.size(), 1u);
  const auto receive = [](const Body& body) {
    return Receive{kTwo, LinkId(1), EncodeMessage({{kAlpha, 0, 0}, kOther, body})};
  };
  for (const Event& end : std::vector<Event>{Tick{}, LinkDown{kTwo, LinkId(1)}, receive(TakeOver{}),
                                             receive(ReadReply{{Life(1), 1}, {}})}) {
    Follow().Step(ReadBarrier{ReadId(1)});
    one_->Ticks(9);
    one_->Step(LinkDown{kThree, LinkId(1)});
    EXPECT_TRUE(one_->failed_reads.empty());
    EXPECT_EQ(Deadline(), 1);
    one_->Step(end);
    EXPECT_EQ(one_->failed_reads.size(), 1u) << end.index();
  }
}

TEST_F(PaxosNodeTest, PeerReadIsDiscardedWithItsLinkAndRefusedWithoutLeadership) {
  const ReadRequestId id{Life(1), 1};
  for (const Event& change : {Event(LinkDown{kThree, LinkId(1)}), Event(LinkUp{kThree, LinkId(2), Incarnation(1)})}) {
    Lead().Hear(2, Ballot(), ReadRequest{id});  // With another ballot, the request must wait for a round.
    one_->Hear(3, Ballot(), ReadRequest{id});
    one_->Step(change);
    one_->Hear(2, kOther, Preempted{});
    EXPECT_EQ(To<ReadReply>(2), (ReadReply{id, {}}));
    EXPECT_FALSE(To<ReadReply>(3));
  }
  one_->Hear(3, kOwn, ReadRequest{id});
  EXPECT_EQ(To<ReadReply>(3), (ReadReply{id, {}}));
}

TEST_F(PaxosNodeTest, ProposalOverUncommittedLimitIsDroppedUnlessItIsAlone) {
  options_.uncommitted_bytes_max = 4;
  Lead().Propose("oversized");
  AcceptAll(2);
  for (const char* text : {"123", "45", "4"}) one_->Propose(text);
  ASSERT_EQ(one_->failed.size(), 1u);
  EXPECT_EQ(one_->failed[0].origin.proposal, ProposalId(3));
  EXPECT_EQ(one_->failed[0].reason, FailureReason::kDropped);
}

TEST_F(PaxosNodeTest, BacklogIsSplitByMessageSize) {
  options_.message_bytes_max = 4;
  Lead().Step(Congestion{{kTwo}});
  for (const char* text : {"oversized", "12", "34", "5"}) one_->Propose(text);
  one_->Step(Congestion{});
  std::string sizes;
  for (const auto& [to, request] : one_->All<Phase2a>()) sizes += std::to_string(request.entries.size());
  EXPECT_EQ(sizes, "121");
}

TEST_F(PaxosNodeTest, ValueIsCopiedOnceForAllAcceptors) {
  Lead(1).Answer(3, kOwn, 1);
  one_->Answer(2, kOwn, 1);
  one_->Propose(std::string(1'000, 'v'));

  // A decoded payload points into the buffer of its message.
  const Bytes to_two = To<Phase2a>(2).value().entries.back().payload;
  const Bytes to_three = To<Phase2a>(3).value().entries.back().payload;
  EXPECT_EQ(to_two.size(), 1'000u);
  EXPECT_EQ(static_cast<const void*>(to_two.data()), static_cast<const void*>(to_three.data()));
}

TEST_F(PaxosNodeTest, ColdEntriesAreLoadedOnceAndSentWithinTheWindow) {
  options_.log_cache_bytes = 0;
  options_.message_bytes_max = options_.inflight_bytes_max = 2;
  Lead(3).Answer(3, kOwn, 0);
  one_->Step(LogLoaded{Slot(1), {Command(1, kOwn, "xx"), Command(2, kOwn, "xx")}});
  EXPECT_EQ(Stat("next.3"), 2u);
  one_->Hear(3, kOwn, Learned{Slot(1)});
  EXPECT_EQ(Stat("next.3"), 3u);
  one_->Hear(3, kOwn, Learned{Slot(2)});
  EXPECT_EQ(one_->loads.at(1).first, Slot(3));
  one_->Step(LogLoaded{Slot(3), {}});
  ASSERT_EQ(one_->send_snapshot.size(), 1u);
  EXPECT_EQ(one_->send_snapshot[0].to, kThree);
}

TEST_F(PaxosNodeTest, FormerLeaderIgnoresLateHostResults) {
  options_.log_cache_bytes = 0;
  for (const Event& late :
       std::vector<Event>{LogLoaded{Slot(1), {a_}}, LogLoaded{Slot(1), {}}, SnapshotSent{kThree, Meta(1), true}}) {
    Lead(1).Answer(3, kOwn, 0);
    one_->Hear(2, kOther, Preempted{});
    one_->Step(late);
    EXPECT_TRUE(!To<Decision>(3) && one_->send_snapshot.empty());
  }
}

TEST_F(PaxosNodeTest, FailedSnapshotIsRetriedAfterOneElectionTimeout) {
  Lead(2).Ticks(1);
  for (const std::uint64_t last : {2, 1}) one_->Step(SnapshotTaken{Meta(last)});
  one_->Answer(3, kOwn, 0);
  one_->Step(SnapshotSent{kThree, Meta(3), true});  // This leader cannot have sent slot 3.
  one_->Step(SnapshotSent{kThree, Meta(2), false});
  EXPECT_EQ(Deadline(), 1);
  TickWithQuorum(9);
  EXPECT_EQ(Deadline(), 1);
  one_->Answer(3, kOwn, 0);
  EXPECT_EQ(one_->send_snapshot.size(), 1u);
  one_->Ticks(1);
  one_->Answer(3, kOwn, 0);
  EXPECT_EQ(one_->send_snapshot.size(), 2u);
}

TEST_F(PaxosNodeTest, OnlyValidSnapshotIsInstalledAndNeverOnLeader) {
  Lead().Step(SnapshotReceived{kTwo, Meta(5)});
  EXPECT_EQ(Stat("chosen"), 0u);
  Start().Campaign({2});
  const std::uint64_t limit = kSlotMax.value / 2;
  for (const SnapshotMeta& bad : {Meta(limit + 1), Meta(5, {}), Meta(5, Members({2, 1}))})
    one_->Step(SnapshotReceived{kTwo, bad});
  EXPECT_EQ(Stat("chosen"), 0u);
  one_->Step(SnapshotReceived{kTwo, Meta(limit, Members({1, 2}))});
  EXPECT_EQ(one_->membership, Members({1, 2}));
  EXPECT_EQ(one_->leadership.role, Role::kFollower);
}

TEST_F(PaxosNodeTest, ChangeNeedsValidTargetAndConnectedLearnerThatHasCaughtUp) {
  options_.initial.learners = Ids({4});
  Lead(1).Answer(4, kOwn, 0);
  TickWithQuorum(10);
  const Membership promoted = Members({1, 2, 3, 4});
  for (const Membership& bad : {Members({}), Members({2, 1}), Members({1}, {2}), promoted}) EXPECT_FALSE(Changes(bad));
  AcceptAll(4);
  one_->Step(LinkDown{ReplicaId(4), LinkId(1)});
  EXPECT_FALSE(Changes(promoted));
  one_->Answer(4, kOwn, 1);
  EXPECT_TRUE(Changes(promoted));
  AcceptAll(2);
  EXPECT_EQ(one_->decided.back().origin, Origin()) << "the joint entry must not answer the request";
  EXPECT_FALSE(Changes(promoted));
  EXPECT_EQ(TicksUntil<Phase1a>(4), 2);
}

TEST_F(PaxosNodeTest, RemovedReplicaIsServedUntilItHasItsRemovalOrForFourTimeouts) {
  options_.initial.learners = Ids({4, 5, 6});
  Lead();
  for (const Numbers& learners : {Numbers{}, Numbers{6}}) {
    EXPECT_TRUE(Changes(Members({1, 2, 3}, {}, learners)));
    AcceptAll(2);
    EXPECT_EQ(one_->decided.back().origin, kClient);
  }
  AcceptAll(4);
  one_->Forget();
  TickWithQuorum(39);
  one_->Step(LinkUp{ReplicaId(4), LinkId(2), Incarnation(1)});
  EXPECT_FALSE(To<Heartbeat>(4));
  EXPECT_EQ(Stat("match.5"), 0u);
  EXPECT_EQ(TicksUntil<Heartbeat>(6), 1);
  EXPECT_FALSE(To<Heartbeat>(5));
}

TEST_F(PaxosNodeTest, ReadAfterChangeNeedsPromisesAndConfirmationOfNewVoters) {
  options_.alpha = 1;
  Lead();
  EXPECT_TRUE(Changes(Members({1, 3})));
  AcceptAll(2);
  one_->Step(ReadBarrier{ReadId(1)});
  one_->Answer(3, kOwn, 1);
  one_->Promise(3, kOwn, {}, 1);
  one_->Answer(2, kOwn, 1);
  EXPECT_TRUE(one_->reads.empty());
  one_->Answer(3, kOwn, 1);
  EXPECT_EQ(one_->reads.size(), 1u);
  TickWithQuorum(20);
  EXPECT_EQ(one_->leadership.role, Role::kFollower) << "only the former voter answered";
}

TEST_F(PaxosNodeTest, AcceptorAcknowledgesOnlySlotsThatAreChosenOrOfTheSendersBallot) {
  Follow({a_});
  for (int repeat = 0; repeat < 2; ++repeat) {
    one_->Forget();
    one_->Hear(2, kOther, Phase2a{{}, {Command(1, kOther, "a"), Noop(2, kOther), Noop(4, kOther)}});
    EXPECT_EQ(To<Phase2b>(2), (Phase2b{{{Slot(1), Slot(2)}, {Slot(4), Slot(4)}}, Slot(2)}));
  }
  one_->Hear(3, At(2, 3), Heartbeat{Slot(2), ReadRound(7), Slot(6), Slot(5)});
  EXPECT_EQ(To<HeartbeatReply>(3), (HeartbeatReply{ReadRound(7), Slot(6), Slot(5), Slot(1), Slot(1), Slot(1)}));
}

TEST_F(PaxosNodeTest, PeerThatIsAheadMatchesOnlyWhatLeaderHas) {
  Lead(1).Answer(3, kOwn, 9);
  EXPECT_EQ(Stat("match.3"), 1u);
}

TEST_F(PaxosNodeTest, MalformedAndForeignMessagesAreCounted) {
  Start().Step(Receive{kTwo, LinkId(1), Bytes("?")});
  one_->Hear(2, kOther, Heartbeat{}, Parameters{});
  EXPECT_EQ(Stat("malformed_messages"), 1u);
  EXPECT_EQ(Stat("foreign_parameters"), 1u);
  EXPECT_TRUE(Drops(kOwn, Heartbeat{}, 1));
  EXPECT_TRUE(Drops(kOther, Heartbeat{}, 3));
  EXPECT_TRUE(Drops(kOther, Phase1a{Campaign::kTimeout, Slot(1), {}}, 3));
}

#ifndef QUORATE_BUGS  // In that build, an impossible message aborts the process.
TEST_F(PaxosNodeTest, AcceptorDropsImpossibleRequests) {
  options_.phase1_quorum = options_.phase2_quorum = 2;
  Follow({a_});
  Entry other_kind = a_, other_origin = a_;
  other_kind.kind = EntryKind::kNoop;
  other_origin.origin = kClient;
  for (const Entry& bad : {other_kind, other_origin, Command(1, kOld, "z"), ChangeAt(2, Members({1, 2, 3, 4}))}) {
    EXPECT_TRUE(Drops(kOther, Decision{Slot(2), {bad}}));
  }
  one_->Step(SnapshotTaken{Meta(1)});
  EXPECT_FALSE(Drops(kOther, Decision{Slot(1), {a_}}));
  EXPECT_FALSE(Drops(kOther, Phase2a{}));
  EXPECT_TRUE(Drops(kOther, Phase2a{{}, {Noop(kAlpha + 1, kOther)}}));
  EXPECT_TRUE(Drops(At(kLeapMax + 2, 2), Preempted{}));
  for (const std::uint64_t round : {kLeapMax + 1, kLeapMax + 2}) EXPECT_FALSE(Drops(At(round, 2), Preempted{}));
}

TEST_F(PaxosNodeTest, LeaderDropsAnswersToRequestsThatItNeverSent) {
  Lead().Propose("x");
  const std::vector<Body> answers{Phase2b{{{Slot(1), Slot(2)}}, {}},
                                  HeartbeatReply{ReadRound(1), {}, {}, {}, {}, {}},
                                  HeartbeatReply{{}, Slot(2), {}, {}, {}, {}},
                                  HeartbeatReply{{}, {}, Slot(2), {}, {}, {}},
                                  Decision{Slot(2), {b_}},
                                  Decision{Slot(2), {a_, Noop(2, kOwn)}},
                                  Phase1b{Slot(1), {}, {}, {Noop(kLeapMax + 2, kOld)}}};
  for (std::size_t i = 0; i < answers.size(); ++i) EXPECT_TRUE(Drops(kOwn, answers[i])) << i;
  EXPECT_FALSE(Drops(kOwn, Phase2b{}));
}
#endif

}  // namespace
}  // namespace quorate::consensus::paxos
