// Tests which events of the node's links reach the group of a replica.
#include "spaces/replicas/replica_links.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "env/disk_testing.h"
#include "replica/group_testing.h"
#include "replica/idle_group_testing.h"

namespace quorate::spaces {
namespace {

// Records each event with the generation of the peer.
struct LinkEventLog final : env::Transport, env::TransportListener {
  void Start(env::TransportListener*) override {}
  void Send(ReplicaId, Bytes) override {}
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
  replica::ZeroClock clock;
  env::ManualExecutor executor;
  worker::Strand strand(executor, clock, false);
  PeerRouter router(events, 3);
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

}  // namespace
}  // namespace quorate::spaces
