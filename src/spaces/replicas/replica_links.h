// CopyLinks: the node's links as one copy's group sees them: to the other copies, under their ids.
//
// Owned by Copy. Thread rule: the copy's strand, but for Deliver.
//
// Invariants:
//  1. A frame reaches the copy that it was sent to, never an earlier or later one on that node.
//  2. Of one node's copies only the newest is linked: it was placed when the others were needed no more.
//  3. A frame that crosses between home and the strand keeps to its link, or is lost with that.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "env/transport.h"
#include "spaces/replicas/peer_router.h"
#include "worker/strand.h"

namespace quorate::spaces {

// On Channel::kCopies: the generations of sender and receiver, then the group's own frame.
struct ReplicaFrame {
  GroupId group;
  ReplicaId from, to;
  Bytes payload;
};
std::optional<ReplicaFrame> DecodeReplicaFrame(ReplicaId from_node, ReplicaId to_node, const Bytes& body);

class ReplicaLinks final : public env::Transport {
 public:
  ReplicaLinks(PeerRouter& router, worker::Strand& strand, ReplicaId self)
      : router_(router), strand_(strand), self_(self) {}

  void Start(env::TransportListener* listener) override { listener_ = listener; }
  void Send(ReplicaId peer, Bytes frame) override;

  void AddPeer(ReplicaId replica);   // the group is told of the link to it, from now on
  void RefreshLink(ReplicaId node);  // its link has changed
  void Deliver(ReplicaFrame frame);  // at home
  void DisconnectAll();              // all, for good
  std::set<ReplicaId> LinkedReplicas() const;

 private:
  struct PeerLink {
    ReplicaId replica;
    ReplicaId node = {};
    LinkId link = {};  // that the group was told of
  };
  PeerLink* FindPeer(ReplicaId node_or_replica);
  void Disconnect(PeerLink& peer_link);
  void DeliverOnStrand(ReplicaFrame frame);

  PeerRouter& router_;
  worker::Strand& strand_;
  const ReplicaId self_;
  env::TransportListener* listener_ = nullptr;
  std::vector<PeerLink> peer_links_;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::spaces
