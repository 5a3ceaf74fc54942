#include "spaces/replicas/replica_links.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "replica/peer_message.h"

namespace quorate::spaces {

std::optional<ReplicaFrame> DecodeReplicaFrame(NodeId from_node, NodeId to_node, const Bytes& body) {
  Reader in(body.view());
  const std::uint64_t from = in.GetVarint();
  const std::uint64_t to = in.GetVarint();
  if (!in.ok() || from > coord::kGenerationMax || to > coord::kGenerationMax) return std::nullopt;
  return ReplicaFrame{replica::GroupOfPeerMessage(in.rest()), coord::MakeReplicaId(from_node, from),
                      coord::MakeReplicaId(to_node, to), body.SliceOf(in.rest())};
}

ReplicaLinks::PeerLink* ReplicaLinks::FindPeer(coord::NodeTag node) {
  for (PeerLink& peer_link : peer_links_) {
    if (coord::IsSameNode(peer_link.replica, node)) return &peer_link;
  }
  return nullptr;
}

void ReplicaLinks::SendJoined(ReplicaId peer, std::string_view head, const Bytes& body) {
  CHECK(strand_.IsOnCallingThread());
  constexpr std::size_t kGenerationsBytes = 8;
  const PeerLink* to = FindPeer(peer);
  if (to == nullptr || to->replica != peer || !to->link) return;
  Writer out = PeerRouter::NewFrame(Channel::kReplicas, kGenerationsBytes + head.size());
  out.PutVarint(coord::GenerationOf(self_));
  out.PutVarint(coord::GenerationOf(peer));
  out.PutRaw(head);
  strand_.RunOnMain([&router = router_, node = to->node, link = to->link, heads = std::move(out).Take(), body] {
    if (router.LinkOf(node) == link) router.SendJoined(node, heads, body);
  });
}

void ReplicaLinks::AddPeer(ReplicaId replica) {
  if (listener_ == nullptr || coord::IsSameNode(replica, self_)) return;
  if (PeerLink* peer_link = FindPeer(replica)) {
    if (peer_link->replica >= replica) return;
    Disconnect(*peer_link);
    peer_link->replica = replica;
  } else {
    peer_links_.push_back({replica});
  }
  RefreshLink(replica);
}

void ReplicaLinks::RefreshLink(coord::NodeTag node) {
  CHECK(strand_.IsOnCallingThread());
  PeerLink* peer_link = FindPeer(node);
  const PeerRouter::Peer* peer = router_.Find(node);
  if (peer_link == nullptr || peer == nullptr) return;
  if (peer_link->link != peer->link) {
    Disconnect(*peer_link);
    *peer_link = {peer_link->replica, peer->node, peer->link};
    if (peer->link) listener_->OnLinkUp(peer_link->replica, peer->link, peer->incarnation);
  }
  if (peer->refused) listener_->OnLinkRefused(peer_link->replica);
}

void ReplicaLinks::Disconnect(PeerLink& peer_link) {
  if (peer_link.link) listener_->OnLinkDown(peer_link.replica, std::exchange(peer_link.link, {}));
}

void ReplicaLinks::Deliver(ReplicaFrame frame) {
  if (frame.to != self_) return;
  const LinkId link = router_.LinkOf(frame.from);
  strand_.RunOnStrand(lifetime_.Guard([this, link, frame = std::move(frame)]() mutable {
    if (router_.LinkOf(frame.from) == link) DeliverOnStrand(std::move(frame));
  }));
}

void ReplicaLinks::DeliverOnStrand(ReplicaFrame frame) {
  CHECK(strand_.IsOnCallingThread());
  CHECK(frame.to == self_);
  AddPeer(frame.from);  // The sender may be a new replica that is not known here yet.
  const PeerLink* from = FindPeer(frame.from);
  if (from != nullptr && from->replica == frame.from && from->link) {
    listener_->OnFrame(frame.from, from->link, std::move(frame.payload));
  }
}

void ReplicaLinks::DisconnectAll() {
  CHECK(strand_.IsOnCallingThread());
  for (PeerLink& peer_link : std::exchange(peer_links_, {})) Disconnect(peer_link);
  listener_ = nullptr;
}

bool ReplicaLinks::IsLinked(ReplicaId replica) const {
  return std::ranges::any_of(peer_links_,
                             [replica](const PeerLink& peer) { return peer.replica == replica && peer.link; });
}

}  // namespace quorate::spaces
