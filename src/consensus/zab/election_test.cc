#include "consensus/zab/election.h"

#include <functional>
#include <vector>

#include "gtest/gtest.h"

namespace quorate::consensus::zab {
namespace {

constexpr ReplicaId kOne{1}, kTwo{2};

Notification LookingWith(const Election& election) {
  Notification said;
  said.round = election.round();
  said.vote = election.vote();
  return said;
}

Vote VoteNaming(ReplicaId leader, std::uint64_t last) {
  return {.epoch = Epoch(1), .last = {Epoch(1), LogIndex(last)}, .nominated = false, .leader = leader};
}

TEST(Election, AMemberThatNoticedLateIsToldTheBetterVote) {
  Election better(kTwo), late(kOne);
  better.Begin(VoteNaming(kTwo, 8));  // member 1 was still following then, and did not keep what it was told
  late.Begin(VoteNaming(kOne, 7));

  EXPECT_EQ(better.OnLooking(kOne, LookingWith(late)), Election::Effect::kAnswer);
  EXPECT_EQ(late.OnLooking(kTwo, LookingWith(better)), Election::Effect::kTell);
  EXPECT_EQ(late.vote().leader, kTwo);
  EXPECT_EQ(better.OnLooking(kOne, LookingWith(late)), Election::Effect::kNothing) << "they agree";
}

TEST(Election, WhoAgreesIsNotAnswered) {
  Election one(kOne), two(kTwo);
  one.Begin(VoteNaming(kOne, 7));
  two.Begin(VoteNaming(kOne, 7));
  EXPECT_EQ(one.OnLooking(kTwo, LookingWith(two)), Election::Effect::kNothing);
}

TEST(Election, AnEarlierRoundIsAnsweredAndNotCounted) {
  Election one(kOne), two(kTwo);
  one.Begin(VoteNaming(kOne, 7));
  two.Begin(VoteNaming(kTwo, 9));
  const Notification old = LookingWith(two);
  one.Begin(VoteNaming(kOne, 7));
  EXPECT_EQ(one.OnLooking(kTwo, old), Election::Effect::kAnswer);
  EXPECT_EQ(one.vote().leader, kOne);
}

TEST(Election, ALaterRoundIsJoinedWithTheBetterOfBothVotes) {
  Election one(kOne), two(kTwo);
  one.Begin(VoteNaming(kOne, 9));
  two.Begin(VoteNaming(kTwo, 7));
  two.Begin(VoteNaming(kTwo, 7));
  EXPECT_EQ(one.OnLooking(kTwo, LookingWith(two)), Election::Effect::kTell);
  EXPECT_EQ(one.round(), 2u);
  EXPECT_EQ(one.vote().leader, kOne);
}

TEST(Election, WhoFollowsSinceAnotherRoundHasNoVoteInThisOne) {
  Election one(kOne);
  one.Begin(VoteNaming(kOne, 7));
  const Membership members{{kOne, kTwo, ReplicaId(3)}, {}, {}};
  Notification settled = LookingWith(one);
  settled.state = State::kFollowing;
  settled.round = one.round() + 1;
  one.OnSettled(kTwo, settled);
  EXPECT_FALSE(one.HasQuorum(members));
  settled.round = one.round();
  one.OnSettled(kTwo, settled);
  EXPECT_TRUE(one.HasQuorum(members));
}

TEST(Election, VoteStopsCountingAfterNewRoundOrDisconnect) {
  const Membership members{{kOne, kTwo, ReplicaId(3)}, {}, {}};
  const Vote vote = VoteNaming(kOne, 7);
  Election one(kOne);
  one.Begin(vote);
  for (const auto& invalidate :
       std::vector<std::function<void()>>{[&] { one.Begin(vote); }, [&] { one.Forget(kTwo); },
                                          [&] {
                                            one.OnLooking(ReplicaId(3), {State::kLooking, false, 9, {}, {}});
                                          }}) {
    one.OnLooking(kTwo, LookingWith(one));
    EXPECT_TRUE(one.HasQuorum(members));
    invalidate();
    EXPECT_FALSE(one.HasQuorum(members));
  }
}

TEST(Election, VotesForNobodyFormNoQuorum) {
  Election one(kOne);
  one.Begin({});
  one.OnLooking(kTwo, LookingWith(one));
  EXPECT_FALSE(one.HasQuorum({{kOne, kTwo}, {}, {}}));
}

TEST(Election, UnestablishedLeaderIsFoundOnlyIfItClaimsToLeadAndQuorumFollows) {
  const auto finds = [](State state, ReplicaId claimed, ReplicaId followed) {
    Election one(kOne);
    one.OnSettled(kTwo, {state, false, 1, VoteNaming(claimed, 7), {}});
    one.OnSettled(ReplicaId(3), {State::kFollowing, false, 1, VoteNaming(followed, 7), {}});
    return one.FindLeader({{kOne, kTwo, ReplicaId(3)}, {}, {}}).has_value();
  };
  EXPECT_TRUE(finds(State::kLeading, kTwo, kTwo));
  EXPECT_FALSE(finds(State::kLeading, kTwo, kOne));
  EXPECT_FALSE(finds(State::kLeading, kOne, kTwo));
  EXPECT_FALSE(finds(State::kFollowing, kTwo, kTwo));
}

TEST(Election, FreshestLeaderIsFoundUntilItResignsOrDisconnects) {
  constexpr ReplicaId kFreshest(3), kRunnerUp(4);
  Election one(kOne);
  for (const Vote& vote : {VoteNaming(kTwo, 7), VoteNaming(kFreshest, 9), VoteNaming(kRunnerUp, 8)}) {
    one.OnSettled(vote.leader, {State::kLeading, true, 5, vote, {}});
  }
  one.OnSettled(ReplicaId(5), {State::kLeading, true, 6, VoteNaming(kTwo, 10), {}});  // Does not name itself.
  EXPECT_EQ(one.FindLeader({}), kFreshest);
  EXPECT_EQ(one.vote(), VoteNaming(kFreshest, 9));
  EXPECT_EQ(one.round(), 5u);
  one.OnLooking(kFreshest, {});
  EXPECT_EQ(one.FindLeader({}), kRunnerUp);
  one.Forget(kRunnerUp);
  EXPECT_EQ(one.FindLeader({}), kTwo);
}

// The state explorer skips a state whose hash it has already seen.
TEST(Election, StatesThatDifferInOneVoteHaveDifferentHashes) {
  const auto hash = [](std::uint64_t initial, std::uint64_t adopted, std::uint64_t peer, std::uint64_t settled) {
    Election one(kOne);
    one.Begin(VoteNaming(kOne, initial));
    for (const auto last : {adopted, peer})
      one.OnLooking(kTwo, {State::kLooking, false, 1, VoteNaming(kTwo, last), {}});
    one.OnSettled(ReplicaId(3), {State::kFollowing, false, 5, VoteNaming(kTwo, settled), {}});
    return one.Hash();
  };
  for (const auto other : {hash(2, 9, 1, 1), hash(1, 8, 1, 1), hash(1, 9, 2, 1), hash(1, 9, 1, 2)}) {
    EXPECT_NE(other, hash(1, 9, 1, 1));
  }
}

}  // namespace
}  // namespace quorate::consensus::zab
