// ReplicaLinks is the transport of one replica's consensus group. It maps the ids of the other replicas to the node's
// shared peer links.
//
// Runs on the space's strand, except for Deliver.
//
// Invariants:
//  1. A frame reaches only the replica that it was sent to, never an earlier or later replica on the same node.
//  2. Only the newest replica on each node is linked. A node gets a new replica only when its older ones are obsolete.
//  3. A frame is dropped if its link is replaced while the frame crosses between the main thread and the strand.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "base/lifetime_guard.h"
#include "env/transport.h"
#include "spaces/replicas/peer_router.h"
#include "worker/strand.h"

namespace quorate::spaces {

// A frame on Channel::kReplicas holds the generations of the sender and the receiver, followed by the group's frame.
struct ReplicaFrame {
  GroupId group;
  ReplicaId from, to;
  Bytes payload;
};
std::optional<ReplicaFrame> DecodeReplicaFrame(NodeId from_node, NodeId to_node, const Bytes& body);

class ReplicaLinks final : public env::Transport {
 public:
  ReplicaLinks(PeerRouter& router, worker::Strand& strand, ReplicaId self)
      : router_(router), strand_(strand), self_(self) {}

  void Start(env::TransportListener* listener) override { listener_ = listener; }
  void Send(ReplicaId peer, Bytes frame) override { SendJoined(peer, {}, frame); }
  void SendJoined(ReplicaId peer, std::string_view head, const Bytes& body) override;
  bool IsCongested(ReplicaId peer) const override { return router_.IsCongested(peer); }

  void AddPeer(ReplicaId replica);        // Starts to report the link to this replica to the group.
  void RefreshLink(coord::NodeTag node);  // Call this when the node's link has changed.
  void Deliver(ReplicaFrame frame);       // Called on the main thread.
  void DisconnectAll();                   // Permanent.
  bool IsLinked(ReplicaId replica) const;

 private:
  struct PeerLink {
    ReplicaId replica;
    NodeId node = {};
    LinkId link = {};  // The link that was last reported to the group.
  };
  PeerLink* FindPeer(coord::NodeTag node);
  void Disconnect(PeerLink& peer_link);
  void DeliverOnStrand(ReplicaFrame frame);

  PeerRouter& router_;
  worker::Strand& strand_;
  const ReplicaId self_;
  env::TransportListener* listener_ = nullptr;
  std::vector<PeerLink> peer_links_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces
