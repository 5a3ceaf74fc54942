// Tests, for every protocol, what a leader does if it cannot read or send the log entries that a follower needs.
#include <gtest/gtest.h>

#include <string>

#include "consensus/core.h"
#include "consensus/testing/in_memory_group.h"

namespace quorate::consensus {
namespace {

constexpr ReplicaId kLaggingFollower(1);

Options WithoutLogCache() {
  Options options;
  options.log_cache_bytes = 0;  // Applied entries are then only on disk.
  return options;
}

class LaggingFollowerTest : public testing::TestWithParam<Protocol> {
 protected:
  void SetUp() override {
    group_.Link(ReplicaId(2), ReplicaId(3));
    ASSERT_TRUE(group_.RunUntil([this] { return group_.elections() > 0; }));
    leader_ = group_.leader();
  }

  void Write(std::uint64_t id) { group_.Step(leader_, Propose{{leader_, Incarnation(1), ProposalId(id)}, Bytes("x")}); }

  void ConnectFollowerAfterWrites() {
    for (std::uint64_t id = 1; id <= 5; ++id) Write(id);
    EXPECT_TRUE(group_.RunUntil([this] { return group_.decided(leader_) >= LogIndex(5); }));
    group_.Link(kLaggingFollower, ReplicaId(2));
    group_.Link(kLaggingFollower, ReplicaId(3));
  }

  InMemoryGroup group_{GetParam(), 3, WithoutLogCache()};
  ReplicaId leader_;
};

TEST_P(LaggingFollowerTest, FollowerThatNeedsUnreadableEntriesGetsSnapshot) {
  ConnectFollowerAfterWrites();
  EXPECT_TRUE(group_.RunUntil([this] { return group_.snapshots_sent_to(kLaggingFollower) > 0; }));
  EXPECT_GT(group_.loads(), 0);
  EXPECT_LT(group_.loads(), InMemoryGroup::kLoadsMax) << "the same is read again and again";
}

TEST_P(LaggingFollowerTest, CongestedFollowerGetsHeartbeatsButNoEntries) {
  group_.RunTicks(20);
  const ReplicaId follower(leader_ == ReplicaId(2) ? 3 : 2);
  const LogIndex before = group_.decided(leader_);
  const int elections = group_.elections();

  group_.Step(leader_, Congestion{{follower}});
  Write(1);
  group_.RunTicks(300);
  EXPECT_EQ(group_.decided(leader_), before);
  EXPECT_EQ(group_.elections(), elections);

  group_.Step(leader_, Congestion{});
  EXPECT_TRUE(group_.RunUntil([&] { return group_.decided(follower) == before.Next(); }));
}

TEST_P(LaggingFollowerTest, CongestionStopsLoadsForThatFollowerOnly) {
  group_.Step(leader_, Congestion{{kLaggingFollower}});
  ConnectFollowerAfterWrites();
  group_.RunTicks(300);
  EXPECT_EQ(group_.loads(), 0);

  group_.Step(leader_, Congestion{});
  EXPECT_TRUE(group_.RunUntil([this] { return group_.loads() > 0; }));
}

INSTANTIATE_TEST_SUITE_P(Protocols, LaggingFollowerTest, testing::ValuesIn(kProtocols),
                         [](const auto& protocol) { return std::string(ProtocolName(protocol.param)); });

}  // namespace
}  // namespace quorate::consensus
