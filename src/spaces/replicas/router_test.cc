#include "spaces/replicas/router.h"

#include <gtest/gtest.h>

#include <vector>

#include "replica/idle_group_testing.h"
#include "replica/peer_message.h"

namespace quorate::fleet {
namespace {

class RouterTest : public ::testing::Test, public env::Transport {
 protected:
  static constexpr ReplicaId kTalker{2}, kOther{3};

  RouterTest() {
    router_.Start(first_group_);
    for (const ReplicaId node : {kTalker, kOther}) router_.OnLinkUp(node, LinkId(node.value), Incarnation(1));
  }
  void Start(env::TransportListener*) override {}
  void Send(ReplicaId peer, Bytes) override { beaten_.push_back(peer); }

  std::vector<ReplicaId> Beat() {
    router_.Beat();
    return std::exchange(beaten_, {});
  }
  void ReceiveFrame(ReplicaId node, GroupId group) {
    router_.OnFrame(node, LinkId(node.value), replica::EncodePeerMessage(group, replica::Rouse{}));
  }

  replica::IdleGroup first_group_;
  Router router_{*this, 3};
  std::vector<ReplicaId> beaten_;
};

TEST_F(RouterTest, WhoTalksInTheFirstGroupGetsNoBeatForAsLong) {
  ReceiveFrame(kTalker, coord::kSystemGroup);
  ReceiveFrame(kOther, GroupId());  // vitals, which nobody answers
  EXPECT_EQ(Beat(), std::vector{kOther});
  EXPECT_EQ(Beat(), (std::vector{kTalker, kOther}));
}

TEST_F(RouterTest, BusyNoticesAreCountedPerLinkAndEndSilence) {
  for (int beat = 0; beat < 3; ++beat) Beat();
  router_.OnFrame(kTalker, LinkId(kTalker.value), Bytes(Router::BusyNotice()));
  router_.OnFrame(kOther, LinkId(kOther.value), Bytes(Router::Frame(Channel::kHeartbeat).str()));
  EXPECT_TRUE(router_.Hears(kTalker));
  EXPECT_EQ(router_.BusyNoticesOf(kTalker), 1u);
  EXPECT_EQ(router_.BusyNoticesOf(kOther), 0u);
  router_.OnLinkDown(kTalker, LinkId(kTalker.value));
  EXPECT_EQ(router_.BusyNoticesOf(kTalker), 0u);
}

TEST_F(RouterTest, SilenceIsCountedAlsoForWhoTalked) {
  ReceiveFrame(kTalker, coord::kSystemGroup);
  Beat();
  Beat();
  EXPECT_TRUE(router_.Hears(kTalker));
  Beat();
  EXPECT_FALSE(router_.Hears(kTalker));
}

TEST_F(RouterTest, WithPatienceEnoughEveryOtherBeatIsLeftOut) {
  Router slow_router(*this, 5);
  slow_router.Start(first_group_);
  slow_router.OnLinkUp(kOther, LinkId(1), Incarnation(1));
  for (int beat = 0; beat < 6; ++beat) slow_router.Beat();
  EXPECT_EQ(beaten_.size(), 3u);
}

// Spaces on other reactors read this without a lock.
TEST_F(RouterTest, WhatIsKnownOfPeersChangesOnlyAfterAWarning) {
  std::vector<std::pair<LinkId, bool>> warned;
  router_.BeforeChange([&] { warned.emplace_back(router_.LinkOf(kOther), router_.Hears(kOther)); });
  for (int beat = 0; beat < 5; ++beat) {
    ReceiveFrame(kTalker, coord::kSystemGroup);
    Beat();
  }
  ReceiveFrame(kOther, GroupId());
  router_.OnLinkDown(kOther, LinkId(3));
  router_.OnLinkRefused(kOther);
  router_.OnLinkRefused(kOther);
  router_.OnLinkUp(kOther, LinkId(4), Incarnation(2));
  const LinkId first(3), none;
  EXPECT_EQ(warned, (decltype(warned){{first, true}, {first, false}, {first, true}, {none, false}, {none, false}}));
}

}  // namespace
}  // namespace quorate::fleet
