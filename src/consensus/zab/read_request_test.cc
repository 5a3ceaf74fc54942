// Tests the conditions under which a forwarded read is answered without a round (consensus/reads.h).
#include <gtest/gtest.h>

#include <cstdint>
#include <optional>

#include "consensus/zab/replica_under_test.h"

namespace quorate::consensus::zab {
namespace {

class ZabReadRequest : public testing::Test {
 protected:
  static Options WithLearner() {
    Options options = OptionsOf(3);
    options.initial.learners = Ids({4});
    return options;
  }
  void Lead() { one_.Welcome(4, one_.Lead({2, 3})); }
  std::optional<LogIndex> Request(std::uint64_t from, std::uint64_t epoch = 1, std::uint64_t session = 1) {
    one_.Forget();
    one_.Hear(from, epoch, session, ReadRequest{{Life(session), 1}});
    const auto replies = one_.To<ReadReply>(from);
    return replies.empty() ? std::nullopt : replies[0].index;
  }

  Replica one_{WithLearner()};
};

TEST_F(ZabReadRequest, OfAVoterIsAnsweredAtOnceAndConfirmsNoOtherRead) {
  Lead();
  one_.Step(ReadBarrier{ReadId(1)});
  EXPECT_EQ(Request(2), LogIndex(0));
  EXPECT_TRUE(one_.All<Ping>().empty());
  EXPECT_TRUE(one_.reads.empty());
}

TEST_F(ZabReadRequest, WaitsUntilTheLeaderKnowsTheCommitIndex) {
  one_.Elect({2, 3});
  one_.Hear(2, 0, 1, CEpoch{});
  one_.Persist();
  one_.Hear(2, 1, 1, EmptyHistory());
  ASSERT_EQ(one_.leadership.role, Role::kLeader);
  EXPECT_FALSE(Request(2));
}

TEST_F(ZabReadRequest, OfALearnerNeedsARound) {
  Lead();
  EXPECT_FALSE(Request(4));
  one_.Hear(2, 1, 1, Pong{ReadRound(1)});
  EXPECT_EQ(one_.Body<ReadReply>(4).index, LogIndex(0));
}

TEST_F(ZabReadRequest, OfAnotherLeadershipConfirmsNothing) {
  Lead();
  EXPECT_FALSE(Request(2, 2));
  EXPECT_FALSE(Request(2, 1, 2));
}

TEST_F(ZabReadRequest, NeedsTheFormerVotersDuringAChange) {
  Lead();
  one_.Change({1, 2, 4});
  EXPECT_FALSE(Request(4));
  EXPECT_FALSE(Request(3));
  EXPECT_TRUE(Request(2));
}

}  // namespace
}  // namespace quorate::consensus::zab
