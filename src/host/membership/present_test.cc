#include "host/membership/present.h"

#include <gtest/gtest.h>

#include "host/membership/group_testing.h"

namespace quorate::members {
namespace {

class PresentTest : public testing::Test {
 protected:
  FakeGroup group_;
  int reached_ = 0;
  Present present_{group_, [this] { ++reached_; }};
};

TEST_F(PresentTest, ItIsReachedByABarrierUnderTheLeaderThatIsKnown) {
  present_.Look();
  EXPECT_TRUE(group_.barriers.empty()) << "there is nobody to ask";
  group_.Lead(2, 1);
  present_.Look();
  present_.Look();
  EXPECT_EQ(group_.barriers.size(), 1u) << "one at a time, however much there is to execute";
  EXPECT_FALSE(present_.now());
  group_.Answer(Fate::kApplied);
  EXPECT_TRUE(present_.now());
  EXPECT_EQ(reached_, 1);
  present_.Look();
  EXPECT_TRUE(group_.barriers.empty()) << "once is enough under one leader";
}

TEST_F(PresentTest, ANewLeaderIsAskedAnew) {
  group_.Lead(2, 1);
  present_.Look();
  group_.Lead(3, 2);
  group_.Answer(Fate::kApplied);
  EXPECT_FALSE(present_.now()) << "the former leader may not have known the latest";
  EXPECT_TRUE(present_.once());
  EXPECT_EQ(reached_, 0);
  present_.Look();
  group_.Answer(Fate::kApplied);
  EXPECT_TRUE(present_.now());
}

TEST_F(PresentTest, WhoWasWithoutALeaderForAWhileMayHaveMissedSomething) {
  group_.Lead(2, 1);
  present_.Look();
  group_.Answer(Fate::kApplied);
  group_.Lead(0, 1);
  EXPECT_FALSE(present_.now());
  present_.Look();
  group_.Lead(2, 1);
  EXPECT_FALSE(present_.now()) << "the same leader, after a cut";
  present_.Look();
  group_.Answer(Fate::kApplied);
  EXPECT_TRUE(present_.now());
}

TEST_F(PresentTest, WhileASnapshotIsLoadedItAsksAgain) {
  group_.Lead(2, 1);
  present_.Look();
  group_.Answer(Fate::kNotReady);
  EXPECT_FALSE(present_.now());
  EXPECT_FALSE(present_.once());
  present_.Look();
  group_.Answer(Fate::kApplied);
  EXPECT_TRUE(present_.now());
}

}  // namespace
}  // namespace quorate::members
