// Tests the conditions under which a forwarded read is answered without a round (consensus/reads.h).
#include <gtest/gtest.h>

#include <cstdint>
#include <optional>

#include "consensus/paxos/replica_under_test.h"

namespace quorate::consensus::paxos {
namespace {

class PaxosReadRequest : public testing::Test {
 protected:
  static std::optional<LogIndex> Request(Replica& leader, std::uint64_t from, Ballot ballot) {
    leader.Forget();
    leader.Hear(from, ballot, ReadRequest{{Life(1), 1}});
    const auto replies = leader.All<ReadReply>();
    return replies.empty() ? std::nullopt : replies[0].second.index;
  }
};

TEST_F(PaxosReadRequest, OfAVoterIsAnsweredAtOnceAndConfirmsNoOtherRead) {
  Replica one(OptionsOf(3));
  const Ballot ballot = one.Lead({2});
  one.Step(ReadBarrier{ReadId(1)});
  EXPECT_EQ(Request(one, 2, ballot), Slot(0));
  EXPECT_TRUE(one.All<Heartbeat>().empty());
  EXPECT_TRUE(one.reads.empty());
}

TEST_F(PaxosReadRequest, WaitsUntilTheLeaderKnowsTheCommitIndex) {
  Replica one(OptionsOf(3));
  one.Hear(3, At(1, 3), Heartbeat{});
  const Ballot ballot = one.Lead({2}, {Command(1, At(1, 3), "x")});
  ASSERT_TRUE(one.leadership.established);
  EXPECT_FALSE(Request(one, 2, ballot));
}

TEST_F(PaxosReadRequest, OfALearnerNeedsARound) {
  Options options = OptionsOf(3);
  options.initial.learners = Ids({4});
  Replica one(options);
  const Ballot ballot = one.Lead({2});
  ASSERT_FALSE(Request(one, 4, ballot));
  one.Answer(2, ballot, 0);
  EXPECT_NE(one.Last<ReadReply>(4), nullptr);
}

TEST_F(PaxosReadRequest, OfAnotherLeadershipConfirmsNothing) {
  Replica one(OptionsOf(3));
  const Ballot ballot = one.Lead({2});
  EXPECT_FALSE(Request(one, 2, At(ballot.number, 3)));
  EXPECT_FALSE(Request(one, 2, At(ballot.number + 1, 1)));
}

TEST_F(PaxosReadRequest, NeedsTheFormerVotersDuringAChange) {
  Replica one(OptionsOf(4));
  const Ballot ballot = one.Lead({2, 3});
  for (const std::uint64_t peer : {2, 3}) one.Answer(peer, ballot, 0);
  one.Step(ChangeMembers{{ReplicaId(1), Incarnation(1), ProposalId(1)}, {Ids({1, 2, 3}), {}, {}}});
  one.Persist();
  for (const std::uint64_t peer : {2, 3}) one.Accepted(peer, ballot, 1, 1, 1);
  ASSERT_EQ(one.membership, (Membership{Ids({1, 2, 3}), Ids({1, 2, 3, 4}), {}}));
  EXPECT_FALSE(Request(one, 2, ballot)) << "the first open slot still has four acceptors";
}

TEST_F(PaxosReadRequest, NeedsAPhase2Quorum) {
  for (const std::uint64_t phase2 : {2, 4}) {
    Options options = OptionsOf(5);
    options.phase1_quorum = 6 - phase2;
    options.phase2_quorum = phase2;
    Replica one(options);
    const Ballot ballot = one.Lead({2, 3, 4});
    EXPECT_EQ(Request(one, 2, ballot).has_value(), phase2 == 2);
  }
}

}  // namespace
}  // namespace quorate::consensus::paxos
