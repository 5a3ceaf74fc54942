// Tests the conditions under which a forwarded read is answered without a round (consensus/reads.h).
#include <gtest/gtest.h>

#include <cstdint>
#include <optional>

#include "consensus/raft/replica_under_test.h"

namespace quorate::consensus::raft {
namespace {

class RaftReadRequest : public testing::Test {
 protected:
  // Leads the voters 1 to 3 and the learner 4 in term 2, with two committed entries.
  void Lead() {
    node_.Elect();
    node_.Persist();
    node_.Acknowledge(2, 1);
    node_.ProposeMembers({ReplicaId(1), ReplicaId(2), ReplicaId(3)}, {ReplicaId(4)});
    node_.Persist();
    for (const std::uint64_t peer : {2, 3, 4}) node_.Acknowledge(peer, 2);
  }
  std::optional<LogIndex> Request(std::uint64_t from, std::uint64_t term = 2) {
    node_.ClearOutputs();
    node_.Deliver(from, term, ReadRequest{{Life(1), 1}});
    const auto replies = node_.Sent<ReadReply>(from);
    return replies.empty() ? std::nullopt : replies[0].index;
  }

  ReplicaUnderTest node_{3, 1};
};

TEST_F(RaftReadRequest, OfAVoterIsAnsweredAtOnceAndConfirmsNoOtherRead) {
  Lead();
  node_.Step(ReadBarrier{ReadId(1)});
  EXPECT_EQ(Request(2), LogIndex(2));
  EXPECT_TRUE(node_.Sent<Heartbeat>().empty());
  EXPECT_TRUE(node_.reads().empty());
}

TEST_F(RaftReadRequest, WaitsUntilTheLeaderKnowsTheCommitIndex) {
  node_.Elect();
  ASSERT_TRUE(node_.leadership().established);
  EXPECT_FALSE(Request(2));
}

TEST_F(RaftReadRequest, OfALearnerNeedsARound) {
  Lead();
  EXPECT_FALSE(Request(4));
  node_.Deliver(2, 2, HeartbeatReply{ReadRound(1), {}, {}, {}});
  EXPECT_EQ(node_.Sent<ReadReply>(4).at(0).index, LogIndex(2));
}

TEST_F(RaftReadRequest, OfAnotherLeadershipConfirmsNothing) {
  Lead();
  EXPECT_FALSE(Request(2, 1));
  EXPECT_FALSE(Request(2, 3));
}

TEST_F(RaftReadRequest, NeedsTheFormerVotersDuringAChange) {
  Lead();
  node_.ProposeMembers({ReplicaId(1), ReplicaId(2), ReplicaId(4)});
  EXPECT_FALSE(Request(4));
  EXPECT_FALSE(Request(3));
  EXPECT_TRUE(Request(2));
}

TEST_F(RaftReadRequest, IsNotNeededToLearnOfACommitBeforeTheOwnAcknowledgement) {
  Lead();
  node_.Propose("x");
  node_.Persist();
  node_.ClearOutputs();
  node_.Acknowledge(2, 3);
  for (const std::uint64_t distant : {3, 4})
    EXPECT_EQ(node_.Sent<AppendRequest>(distant).at(0), (AppendRequest{LogIndex(3), Term(2), LogIndex(3), {}}));
  node_.Acknowledge(4, 3);
  EXPECT_TRUE(node_.Sent<CommitNotice>(4).empty());
}

}  // namespace
}  // namespace quorate::consensus::raft
