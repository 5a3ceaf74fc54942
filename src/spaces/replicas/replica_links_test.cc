// Tests which events of the node's links reach the group of a replica.
#include "spaces/replicas/replica_links.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "env/disk_testing.h"
#include "env/fake_environment.h"
#include "replica/group_testing.h"
#include "replica/idle_group_testing.h"
#include "spaces/replicas/peer_router_testing.h"

namespace quorate::spaces {
namespace {

// Records each event with the generation of the peer.
struct LinkEventLog final : env::Transport, env::TransportListener {
  void Start(env::TransportListener*) override {}
  void Send(ReplicaId, Bytes frame) override {
    if (!IsHeartbeat(frame)) text += "sent ";
  }
  void OnLinkUp(ReplicaId peer, LinkId, Incarnation) override { Add("up", peer); }
  void OnLinkDown(ReplicaId peer, LinkId) override { Add("down", peer); }
  void OnLinkRefused(ReplicaId peer) override { Add("refused", peer); }
  void OnFrame(ReplicaId peer, LinkId, Bytes) override { Add("frame", peer); }
  void Add(const char* event, ReplicaId peer) { text += event + std::to_string(coord::GenerationOf(peer)) + " "; }
  std::string text;
};

TEST(ReplicaLinks, GroupHearsOnlyTheNewestReplicaOfANode) {
  const auto on_node = [](std::uint64_t node, std::uint64_t generation) {
    return coord::MakeReplicaId(NodeId(node), generation);
  };
  LinkEventLog events;
  replica::IdleGroup system_group;
  env::ManualClock clock;
  env::ManualExecutor executor;
  worker::Strand strand(executor, clock, false);
  host::PeerTable peers(ReplicaId(1), 3);
  PeerRouter router(events, peers);
  router.Start(system_group);
  router.OnLinkUp(ReplicaId(2), LinkId(1), Incarnation(1));
  ReplicaLinks links(router, strand, on_node(1, 1));
  links.Start(&events);
  links.AddPeer(on_node(2, 1));
  links.Deliver({GroupId(2), on_node(2, 3), on_node(1, 1), {}});
  links.Deliver({GroupId(2), on_node(2, 1), on_node(1, 1), {}});  // From a replaced replica.
  links.Deliver({GroupId(2), on_node(2, 3), on_node(1, 2), {}});  // For a later replica on this node.
  router.OnLinkDown(ReplicaId(2), LinkId(1));
  links.RefreshLink(NodeId(2));
  router.OnLinkRefused(ReplicaId(2));
  links.RefreshLink(NodeId(2));
  EXPECT_EQ(events.text, "up1 down1 up3 frame3 down3 refused3 ");
}

TEST(ReplicaLinks, FrameCrossesThreadsOnlyIfItsLinkIsStillTheSame) {
  const ReplicaId self = coord::MakeReplicaId(NodeId(1), 1), peer = coord::MakeReplicaId(NodeId(2), 2);
  LinkEventLog events;
  replica::IdleGroup system_group;
  env::ManualClock clock;
  env::ManualExecutor main_thread, worker_thread;
  const auto strand = std::make_shared<worker::Strand>(main_thread, clock, true);
  host::PeerTable peers(ReplicaId(1), 3);
  PeerRouter router(events, peers);
  router.Start(system_group);
  ReplicaLinks links(router, *strand, self);
  links.Start(&events);
  links.AddPeer(peer);
  const auto exchange_frames = [&](LinkId link_meanwhile) {
    strand->Offload(worker_thread);
    strand->executor().Post([&] {
      for (const ReplicaId to : {peer, coord::MakeReplicaId(NodeId(2), 1)}) links.Send(to, {});
    });
    worker_thread.RunDue();
    links.Deliver({GroupId(2), peer, self, {}});
    strand->Reclaim();
    if (link_meanwhile) router.OnLinkUp(ReplicaId(2), link_meanwhile, Incarnation(1));
    links.RefreshLink(peer);
    main_thread.RunDue();
    return std::exchange(events.text, {}) + (links.IsLinked(peer) ? "1" : "0");
  };
  EXPECT_EQ(exchange_frames({}), "0");
  EXPECT_EQ(exchange_frames(LinkId(1)), "up2 1");
  EXPECT_EQ(exchange_frames({}), "sent frame2 1");
  EXPECT_EQ(exchange_frames(LinkId(2)), "down2 up2 1");
  links.DisconnectAll();
  EXPECT_EQ(exchange_frames({}), "down2 0");
}

TEST(ReplicaLinks, FrameIsDecodedOnlyWithTwoValidGenerations) {
  const auto decodes = [](std::uint64_t from, std::uint64_t to) {
    Writer out;
    out.PutVarint(from);
    out.PutVarint(to);
    return DecodeReplicaFrame(NodeId(1), NodeId(2), Bytes(out.str())).has_value();
  };
  EXPECT_TRUE(decodes(coord::kGenerationMax, coord::kGenerationMax));
  EXPECT_FALSE(decodes(coord::kGenerationMax + 1, 1) || decodes(1, coord::kGenerationMax + 1));
  EXPECT_FALSE(DecodeReplicaFrame(NodeId(1), NodeId(2), Bytes::Copy("\1")));
}

}  // namespace
}  // namespace quorate::spaces
