// Tests the heartbeats, silence detection and busy notices of PeerRouter.
#include "spaces/replicas/peer_router.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "replica/idle_group_testing.h"
#include "replica/peer_message.h"

namespace quorate::spaces {
namespace {

class PeerRouterTest : public ::testing::Test, public env::Transport {
 protected:
  static constexpr ReplicaId kActivePeer{2}, kIdlePeer{3};

  PeerRouterTest() {
    router_.Start(system_group_);
    for (const ReplicaId node : {kActivePeer, kIdlePeer}) router_.OnLinkUp(node, LinkId(node.value), Incarnation(1));
  }
  void Start(env::TransportListener* listener) override { listener_ = listener; }
  void Send(ReplicaId peer, Bytes) override { heartbeat_targets_.push_back(peer); }
  std::uint64_t QueuedBytes(ReplicaId peer) const override { return peer == kActivePeer ? queued_bytes_ : 0; }

  std::vector<ReplicaId> TickHeartbeats() {
    router_.TickHeartbeats();
    return std::exchange(heartbeat_targets_, {});
  }
  void ReceiveFrame(ReplicaId node, GroupId group) {
    router_.OnFrame(node, LinkId(node.value), replica::EncodePeerMessage(group, replica::Rouse{}));
  }

  env::TransportListener* listener_ = nullptr;
  replica::IdleGroup system_group_;
  PeerRouter router_{*this, 3};
  std::vector<ReplicaId> heartbeat_targets_;
  std::uint64_t queued_bytes_ = 0;
};

TEST_F(PeerRouterTest, PeerWithSystemGroupTrafficGetsNoHeartbeat) {
  ReceiveFrame(kActivePeer, coord::kSystemGroup);
  ReceiveFrame(kIdlePeer, GroupId());  // Like a health report, which gets no reply.
  EXPECT_EQ(TickHeartbeats(), std::vector{kIdlePeer});
  EXPECT_EQ(TickHeartbeats(), (std::vector{kActivePeer, kIdlePeer}));
}

TEST_F(PeerRouterTest, BusyNoticesAreCountedPerLinkAndEndSilence) {
  for (int tick = 0; tick < 3; ++tick) TickHeartbeats();
  router_.OnFrame(kActivePeer, LinkId(kActivePeer.value), Bytes(PeerRouter::BusyNotice()));
  router_.OnFrame(kIdlePeer, LinkId(kIdlePeer.value), Bytes(PeerRouter::NewFrame(Channel::kHeartbeat).str()));
  EXPECT_TRUE(router_.IsReachable(kActivePeer));
  EXPECT_EQ(router_.BusyNoticesOf(kActivePeer), 1u);
  EXPECT_EQ(router_.BusyNoticesOf(kIdlePeer), 0u);
  router_.OnLinkDown(kActivePeer, LinkId(kActivePeer.value));
  EXPECT_EQ(router_.BusyNoticesOf(kActivePeer), 0u);
}

TEST_F(PeerRouterTest, ActivePeerBecomesUnreachableAfterMissedHeartbeats) {
  ReceiveFrame(kActivePeer, coord::kSystemGroup);
  TickHeartbeats();
  TickHeartbeats();
  EXPECT_TRUE(router_.IsReachable(kActivePeer));
  TickHeartbeats();
  EXPECT_FALSE(router_.IsReachable(kActivePeer));
}

TEST_F(PeerRouterTest, FrameOfAChannelWithoutAListenerGoesToTheSystemGroup) {
  struct CountingGroup final : replica::IdleGroup {
    void OnFrame(ReplicaId, LinkId, Bytes) override { ++frames; }
    int frames = 0;
  } counting_group;
  router_.Start(counting_group);
  router_.OnFrame(kActivePeer, LinkId(kActivePeer.value), Bytes(PeerRouter::NewFrame(Channel::kAudit).str()));
  EXPECT_EQ(counting_group.frames, 1);
}

TEST_F(PeerRouterTest, LongTimeoutHalvesHeartbeatRate) {
  PeerRouter slow_router(*this, 5);
  slow_router.Start(system_group_);
  slow_router.OnLinkUp(kIdlePeer, LinkId(1), Incarnation(1));
  for (int tick = 0; tick < 6; ++tick) slow_router.TickHeartbeats();
  EXPECT_EQ(heartbeat_targets_.size(), 3u);
  slow_router.TickHeartbeats();
  slow_router.OnFrame(kIdlePeer, LinkId(1), replica::EncodePeerMessage(coord::kSystemGroup, replica::Rouse{}));
  for (int tick = 0; tick < 2; ++tick) slow_router.TickHeartbeats();
  EXPECT_EQ(heartbeat_targets_.size(), 3u) << "traffic restarts the interval";
}

TEST_F(PeerRouterTest, LinkIsCongestedUntilItsQueueShrinksOrItIsReplaced) {
  const auto congest = [this] {
    queued_bytes_ = PeerRouter::kCongestionBytes;
    for (int i = 0; i < 2; ++i) router_.Send(NodeIdOf(kActivePeer), PeerRouter::NewFrame(Channel::kReplicas));
    EXPECT_TRUE(router_.IsCongested(kActivePeer));
    EXPECT_FALSE(router_.IsCongested(kIdlePeer));
    --queued_bytes_;
  };
  congest();
  ReceiveFrame(kActivePeer, coord::kSystemGroup);
  EXPECT_FALSE(router_.IsCongested(kActivePeer));
  congest();
  TickHeartbeats();
  EXPECT_FALSE(router_.IsCongested(kActivePeer));
  congest();
  router_.OnLinkUp(kActivePeer, LinkId(9), Incarnation(1));
  EXPECT_FALSE(router_.IsCongested(kActivePeer));
  EXPECT_EQ(router_.congestions(), 3u);
}

// Offloaded spaces read the peer state without a lock.
TEST_F(PeerRouterTest, HookRunsBeforeEachChangeOfPeerState) {
  std::vector<std::pair<LinkId, bool>> observed;
  router_.SetBeforeChangeHook(
      [&] { observed.emplace_back(router_.LinkOf(kIdlePeer), router_.IsReachable(kIdlePeer)); });
  for (int tick = 0; tick < 5; ++tick) {
    ReceiveFrame(kActivePeer, coord::kSystemGroup);
    TickHeartbeats();
  }
  ReceiveFrame(kIdlePeer, GroupId());
  router_.OnLinkDown(kIdlePeer, LinkId(3));
  router_.OnLinkRefused(kIdlePeer);
  router_.OnLinkRefused(kIdlePeer);
  router_.OnLinkUp(kIdlePeer, LinkId(4), Incarnation(2));
  const LinkId first(3), none;
  EXPECT_EQ(observed, (decltype(observed){{first, true}, {first, false}, {first, true}, {none, false}, {none, false}}));
}

TEST_F(PeerRouterTest, SystemGroupAndListenersEachGetTheirOwnFramesAndAllLinkEvents) {
  struct Events final : env::TransportListener, ChannelListener {  // The system group's events are in upper case.
    void OnLinkUp(ReplicaId, LinkId, Incarnation) override { text += "UP "; }
    void OnLinkDown(ReplicaId, LinkId) override { text += "DOWN "; }
    void OnLinkRefused(ReplicaId) override { text += "REFUSED "; }
    void OnFrame(ReplicaId, LinkId, Bytes) override { text += "FRAME "; }
    void OnLinkUp(NodeId) override { text += "up "; }
    void OnLinkDown(NodeId) override { text += "down "; }
    void OnLinkRefused(NodeId) override { text += "refused "; }
    void OnSilent(NodeId) override { text += "silent "; }
    void OnFrame(NodeId, Bytes body) override { text += "[" + body.ToString() + "] "; }
    std::string text;
  } events;
  PeerRouter router(*this, 3);
  router.Start(events);
  EXPECT_EQ(listener_, &router);
  EXPECT_FALSE(router.LinkOf(kIdlePeer) || router.IsCongested(kIdlePeer) || router.BusyNoticesOf(kIdlePeer) != 0);
  router.Listen(Channel::kStatus, &events);
  router.OnLinkRefused(kActivePeer);
  router.OnLinkUp(kIdlePeer, LinkId(1), Incarnation(1));
  for (const char* frame : {"c\3x", "c\3", "c\1", "c", "d\3"}) router.OnFrame(kIdlePeer, LinkId(1), Bytes::Copy(frame));
  for (int tick = 0; tick < 5; ++tick) router.TickHeartbeats();
  router.OnLinkDown(kIdlePeer, LinkId(1));
  router.Listen(Channel::kStatus, nullptr);
  router.OnLinkRefused(kIdlePeer);
  EXPECT_EQ(events.text, "REFUSED refused UP up [x] [] FRAME FRAME silent DOWN down REFUSED ");
}

}  // namespace
}  // namespace quorate::spaces
