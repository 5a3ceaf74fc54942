#include "host/membership/catch_up_state.h"

#include <gtest/gtest.h>

#include "host/membership/group_testing.h"

namespace quorate::members {
namespace {

class CatchUpStateTest : public testing::Test {
 protected:
  FakeGroup group_;
  int callback_count_ = 0;
  CatchUpState catch_up_state_{group_, [this] { ++callback_count_; }};
};

TEST_F(CatchUpStateTest, CaughtUpAfterOneReadBarrierUnderTheCurrentLeader) {
  catch_up_state_.Poll();
  EXPECT_TRUE(group_.barriers.empty()) << "there is nobody to ask";
  group_.SetLeader(2, 1);
  catch_up_state_.Poll();
  catch_up_state_.Poll();
  EXPECT_EQ(group_.barriers.size(), 1u) << "one at a time, however much there is to execute";
  EXPECT_FALSE(catch_up_state_.caught_up());
  group_.CompleteBarriers(Fate::kApplied);
  EXPECT_TRUE(catch_up_state_.caught_up());
  EXPECT_EQ(callback_count_, 1);
  catch_up_state_.Poll();
  EXPECT_TRUE(group_.barriers.empty()) << "once is enough under one leader";
}

TEST_F(CatchUpStateTest, LeaderChangeRequiresANewBarrier) {
  group_.SetLeader(2, 1);
  catch_up_state_.Poll();
  group_.SetLeader(3, 2);
  group_.CompleteBarriers(Fate::kApplied);
  EXPECT_FALSE(catch_up_state_.caught_up()) << "the former leader may not have known the latest";
  EXPECT_TRUE(catch_up_state_.caught_up_once());
  EXPECT_EQ(callback_count_, 0);
  catch_up_state_.Poll();
  group_.CompleteBarriers(Fate::kApplied);
  EXPECT_TRUE(catch_up_state_.caught_up());
}

TEST_F(CatchUpStateTest, LosingTheLeaderRequiresANewBarrierEvenIfItReturns) {
  group_.SetLeader(2, 1);
  catch_up_state_.Poll();
  group_.CompleteBarriers(Fate::kApplied);
  group_.SetLeader(0, 1);
  EXPECT_FALSE(catch_up_state_.caught_up());
  catch_up_state_.Poll();
  group_.SetLeader(2, 1);
  EXPECT_FALSE(catch_up_state_.caught_up()) << "the same leader, after a cut";
  catch_up_state_.Poll();
  group_.CompleteBarriers(Fate::kApplied);
  EXPECT_TRUE(catch_up_state_.caught_up());
}

TEST_F(CatchUpStateTest, BarrierThatFailsDuringASnapshotLoadIsRetried) {
  group_.SetLeader(2, 1);
  catch_up_state_.Poll();
  group_.CompleteBarriers(Fate::kNotReady);
  EXPECT_FALSE(catch_up_state_.caught_up());
  EXPECT_FALSE(catch_up_state_.caught_up_once());
  catch_up_state_.Poll();
  group_.CompleteBarriers(Fate::kApplied);
  EXPECT_TRUE(catch_up_state_.caught_up());
}

}  // namespace
}  // namespace quorate::members
