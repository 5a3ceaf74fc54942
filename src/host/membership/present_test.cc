#include "host/membership/present.h"

#include <gtest/gtest.h>

#include "host/membership/group_testing.h"

namespace quorate::members {
namespace {

class CatchUpStateTest : public testing::Test {
 protected:
  FakeGroup group_;
  int reached_ = 0;
  CatchUpState catch_up_state_{group_, [this] { ++reached_; }};
};

TEST_F(CatchUpStateTest, ItIsReachedByABarrierUnderTheLeaderThatIsKnown) {
  catch_up_state_.Poll();
  EXPECT_TRUE(group_.barriers.empty()) << "there is nobody to ask";
  group_.Lead(2, 1);
  catch_up_state_.Poll();
  catch_up_state_.Poll();
  EXPECT_EQ(group_.barriers.size(), 1u) << "one at a time, however much there is to execute";
  EXPECT_FALSE(catch_up_state_.now());
  group_.CompleteBarriers(Fate::kApplied);
  EXPECT_TRUE(catch_up_state_.now());
  EXPECT_EQ(reached_, 1);
  catch_up_state_.Poll();
  EXPECT_TRUE(group_.barriers.empty()) << "once is enough under one leader";
}

TEST_F(CatchUpStateTest, ANewLeaderIsAskedAnew) {
  group_.Lead(2, 1);
  catch_up_state_.Poll();
  group_.Lead(3, 2);
  group_.CompleteBarriers(Fate::kApplied);
  EXPECT_FALSE(catch_up_state_.now()) << "the former leader may not have known the latest";
  EXPECT_TRUE(catch_up_state_.once());
  EXPECT_EQ(reached_, 0);
  catch_up_state_.Poll();
  group_.CompleteBarriers(Fate::kApplied);
  EXPECT_TRUE(catch_up_state_.now());
}

TEST_F(CatchUpStateTest, WhoWasWithoutALeaderForAWhileMayHaveMissedSomething) {
  group_.Lead(2, 1);
  catch_up_state_.Poll();
  group_.CompleteBarriers(Fate::kApplied);
  group_.Lead(0, 1);
  EXPECT_FALSE(catch_up_state_.now());
  catch_up_state_.Poll();
  group_.Lead(2, 1);
  EXPECT_FALSE(catch_up_state_.now()) << "the same leader, after a cut";
  catch_up_state_.Poll();
  group_.CompleteBarriers(Fate::kApplied);
  EXPECT_TRUE(catch_up_state_.now());
}

TEST_F(CatchUpStateTest, WhileASnapshotIsLoadedItAsksAgain) {
  group_.Lead(2, 1);
  catch_up_state_.Poll();
  group_.CompleteBarriers(Fate::kNotReady);
  EXPECT_FALSE(catch_up_state_.now());
  EXPECT_FALSE(catch_up_state_.once());
  catch_up_state_.Poll();
  group_.CompleteBarriers(Fate::kApplied);
  EXPECT_TRUE(catch_up_state_.now());
}

}  // namespace
}  // namespace quorate::members
