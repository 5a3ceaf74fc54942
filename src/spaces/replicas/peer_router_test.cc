// Tests the heartbeats, silence detection, peer status and busy notices of PeerRouter.
#include "spaces/replicas/peer_router.h"

#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "replica/idle_group_testing.h"
#include "replica/peer_message.h"
#include "spaces/replicas/older_notices.h"

namespace quorate::spaces {
namespace {

class PeerRouterTest : public ::testing::Test, public env::Transport {
 protected:
  static constexpr ReplicaId kActivePeer{2}, kIdlePeer{3};

  PeerRouterTest() {
    router_.Start(system_group_);
    for (const ReplicaId node : {kActivePeer, kIdlePeer}) router_.OnLinkUp(node, LinkId(node.value), Incarnation(1));
    heartbeat_targets_.clear();
    sent_.clear();
  }
  void Start(env::TransportListener* listener) override { listener_ = listener; }
  void Send(ReplicaId peer, Bytes frame) override {
    heartbeat_targets_.push_back(peer);
    sent_[peer].push_back(std::move(frame));
  }
  std::uint64_t QueuedBytes(ReplicaId peer) const override { return peer == kActivePeer ? queued_bytes_ : 0; }

  std::vector<ReplicaId> Tick() {
    router_.Tick();
    return std::exchange(heartbeat_targets_, {});
  }
  void ReceiveFrame(ReplicaId node, GroupId group) {
    router_.OnFrame(node, LinkId(node.value), replica::EncodePeerMessage(group, replica::Rouse{}));
  }

  void Receive(ReplicaId node, Writer frame) {
    router_.OnFrame(node, LinkId(node.value), std::move(frame).TakeBytes());
  }
  void ReceiveStatus(ReplicaId node, const host::PeerStatus& status) {
    Writer frame = PeerRouter::NewFrame(Channel::kHeartbeat);
    frame.Put8('s');
    host::PutPeerStatus(status, frame);
    Receive(node, std::move(frame));
  }
  // Returns the last status that `node` was sent since the previous call.
  std::optional<host::PeerStatus> TakeStatusSentTo(ReplicaId node) {
    std::optional<host::PeerStatus> status;
    for (const Bytes& frame : std::exchange(sent_[node], {})) {
      if (frame.view().starts_with("c\1s")) status = host::DecodePeerStatus(frame.view().substr(3));
    }
    return status;
  }

  env::TransportListener* listener_ = nullptr;
  replica::IdleGroup system_group_;
  host::PeerTable table_{ReplicaId(1), /*silent_after_ticks=*/3};
  PeerRouter router_{*this, table_};
  std::map<ReplicaId, std::vector<Bytes>> sent_;
  std::vector<ReplicaId> heartbeat_targets_;
  std::uint64_t queued_bytes_ = 0;
};

TEST_F(PeerRouterTest, PeerWithSystemGroupTrafficGetsNoHeartbeat) {
  ReceiveFrame(kActivePeer, coord::kSystemGroup);
  ReceiveFrame(kIdlePeer, GroupId());  // Like a health report, which gets no reply.
  EXPECT_EQ(Tick(), std::vector{kIdlePeer});
  EXPECT_EQ(Tick(), (std::vector{kActivePeer, kIdlePeer}));
}

TEST_F(PeerRouterTest, BusyNoticesAreCountedPerLinkAndEndSilence) {
  for (int tick = 0; tick < 3; ++tick) Tick();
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
  Tick();
  Tick();
  EXPECT_TRUE(router_.IsReachable(kActivePeer));
  Tick();
  EXPECT_FALSE(router_.IsReachable(kActivePeer));
}

TEST_F(PeerRouterTest, ChangeOfReachOrCapacityIsSentAtOnceAndRepeated) {
  router_.OnLinkDown(kIdlePeer, LinkId(kIdlePeer.value));
  EXPECT_EQ(TakeStatusSentTo(kActivePeer).value().reach, std::set<coord::NodeTag>{kActivePeer});
  router_.SetOwnCapacity({.is_reachable = true, .lacks_memory = true});
  EXPECT_TRUE(TakeStatusSentTo(kActivePeer).value().lacks_memory);

  for (int tick = 0; tick < 10; ++tick) {
    ReceiveFrame(kActivePeer, coord::kSystemGroup);
    Tick();
  }
  EXPECT_TRUE(TakeStatusSentTo(kActivePeer).value().lacks_memory);
}

TEST_F(PeerRouterTest, OvertakenStatusIsIgnoredAndALostLinkDiscardsTheStatus) {
  ReceiveStatus(kIdlePeer, {.sequence = 2, .reach = {kActivePeer}, .disk = {.degraded = true}, .lacks_memory = true});
  ReceiveStatus(kIdlePeer, {.sequence = 1, .reach = {}, .disk = {}});
  EXPECT_EQ(table_.Find(kIdlePeer)->reach, std::set<coord::NodeTag>{kActivePeer});
  EXPECT_TRUE(table_.DiskOf(kIdlePeer).degraded);
  EXPECT_TRUE(table_.CapacityOf(kIdlePeer).lacks_memory);

  router_.OnLinkDown(kIdlePeer, LinkId(kIdlePeer.value));
  EXPECT_FALSE(table_.Find(kIdlePeer)->reach);
  EXPECT_FALSE(table_.DiskOf(kIdlePeer).degraded);
  EXPECT_FALSE(table_.CapacityOf(kIdlePeer).lacks_memory);
}

TEST_F(PeerRouterTest, SilenceCountsFromTheLastFrameOrElseFromTheMembership) {
  const ReplicaId never_heard(4);
  for (int tick = 0; tick < 5; ++tick) Tick();
  table_.SetMembers({{never_heard, "n4", {}, {}, false}});
  router_.OnLinkDown(kIdlePeer, LinkId(kIdlePeer.value));
  for (int tick = 0; tick < 6; ++tick) Tick();
  ReceiveFrame(kActivePeer, GroupId());

  EXPECT_EQ(table_.SilenceNs(kActivePeer), 0u);
  EXPECT_EQ(table_.SilenceNs(kIdlePeer), kSecond);
  EXPECT_EQ(table_.SilenceNs(never_heard), kSecond / 2);
}

TEST_F(PeerRouterTest, OlderNoticesAreExchangedOnlyWithPeersThatSentNoStatus) {
  router_.set_older_peers(PeerRouter::OlderPeers::kWithHeartbeats);
  ReceiveStatus(kActivePeer, {.sequence = 1, .reach = {}, .disk = {}});
  router_.SetOwnCapacity({.is_reachable = true, .lacks_disk_space = true});
  EXPECT_EQ(sent_[kActivePeer].size(), 1u);
  ASSERT_EQ(sent_[kIdlePeer].size(), 3u);
  EXPECT_EQ(sent_[kIdlePeer].back().view(), std::string_view("c\14\0\1", 4));

  const host::PeerStatus older{.reach = {}, .disk = {.degraded = true}, .lacks_memory = true};
  for (const ReplicaId peer : {kActivePeer, kIdlePeer}) {
    for (Writer& notice : EncodeOlderNotices(older)) Receive(peer, std::move(notice));
    EXPECT_EQ(table_.DiskOf(peer).degraded, peer == kIdlePeer);
    EXPECT_EQ(table_.CapacityOf(peer).lacks_memory, peer == kIdlePeer);
  }
}

TEST_F(PeerRouterTest, OlderPeerWithoutHeartbeatsMayPauseForSeconds) {
  router_.set_older_peers(PeerRouter::OlderPeers::kWithoutHeartbeats);
  ReceiveStatus(kActivePeer, {.sequence = 1, .reach = {}, .disk = {}});
  for (int tick = 0; tick < 20; ++tick) Tick();
  EXPECT_EQ(table_.Reachable(), std::set{kIdlePeer});
  for (int tick = 0; tick < 20; ++tick) Tick();
  EXPECT_TRUE(table_.Reachable().empty());
}

TEST_F(PeerRouterTest, MalformedNoticesAreIgnored) {
  router_.set_older_peers(PeerRouter::OlderPeers::kWithHeartbeats);
  const std::string header = PeerRouter::NewFrame(Channel::kHeartbeat).str();
  for (const char* body : {"d", "d\1", "d\1\1\1", "d\7\7\7\7\7", "d\1\1\1\xff", "x\1\1\1\1\1", "s", "s\1\x7f"})
    router_.OnFrame(kIdlePeer, LinkId(kIdlePeer.value), Bytes(header + body));
  EXPECT_FALSE(table_.DiskOf(kIdlePeer).degraded);
  EXPECT_FALSE(table_.Find(kIdlePeer)->reach);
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
  host::PeerTable table(ReplicaId(1), /*silent_after_ticks=*/8);
  PeerRouter slow_router(*this, table);
  slow_router.Start(system_group_);
  slow_router.OnLinkUp(kIdlePeer, LinkId(1), Incarnation(1));
  heartbeat_targets_.clear();
  for (int tick = 0; tick < 6; ++tick) slow_router.Tick();
  EXPECT_EQ(heartbeat_targets_.size(), 3u);
  slow_router.Tick();
  slow_router.OnFrame(kIdlePeer, LinkId(1), replica::EncodePeerMessage(coord::kSystemGroup, replica::Rouse{}));
  for (int tick = 0; tick < 2; ++tick) slow_router.Tick();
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
  Tick();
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
    Tick();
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
  host::PeerTable table(ReplicaId(1), /*silent_after_ticks=*/3);
  PeerRouter router(*this, table);
  router.Start(events);
  EXPECT_EQ(listener_, &router);
  EXPECT_FALSE(router.LinkOf(kIdlePeer) || router.IsCongested(kIdlePeer) || router.BusyNoticesOf(kIdlePeer) != 0);
  router.Listen(Channel::kStatus, &events);
  router.OnLinkRefused(kActivePeer);
  router.OnLinkUp(kIdlePeer, LinkId(1), Incarnation(1));
  for (const char* frame : {"c\3x", "c\3", "c\1", "c", "d\3"}) router.OnFrame(kIdlePeer, LinkId(1), Bytes::Copy(frame));
  for (int tick = 0; tick < 5; ++tick) router.Tick();
  router.OnLinkDown(kIdlePeer, LinkId(1));
  router.Listen(Channel::kStatus, nullptr);
  router.OnLinkRefused(kIdlePeer);
  EXPECT_EQ(events.text, "REFUSED refused UP up [x] [] FRAME FRAME silent DOWN down REFUSED ");
}

}  // namespace
}  // namespace quorate::spaces
