#include "spaces/replicas/copy_links.h"

#include <utility>

#include "replica/peer_message.h"

namespace quorate::fleet {

std::optional<ReplicaFrame> DecodeReplicaFrame(ReplicaId from_node, ReplicaId to_node, const Bytes& body) {
  Reader in(body.view());
  const std::uint64_t from = in.GetVarint();
  const std::uint64_t to = in.GetVarint();
  if (!in.ok() || from > coord::kGenerationMax || to > coord::kGenerationMax) return std::nullopt;
  return ReplicaFrame{replica::GroupOfPeerMessage(in.rest()), coord::MakeReplicaId(from_node, from), coord::MakeReplicaId(to_node, to),
                   body.SliceOf(in.rest())};
}

ReplicaLinks::Known* ReplicaLinks::On(ReplicaId node_or_replica) {
  for (Known& known : known_) {
    if (coord::NodeTagOf(known.replica) == coord::NodeTagOf(node_or_replica)) return &known;
  }
  return nullptr;
}

void ReplicaLinks::Send(ReplicaId peer, Bytes frame) {
  constexpr std::size_t kGenerationsBytes = 8;
  const Known* to = On(peer);
  if (to == nullptr || to->replica != peer || !to->link) return;
  Writer out = Router::Frame(Channel::kReplicas, kGenerationsBytes + frame.size());
  out.PutVarint(coord::GenerationOf(self_));
  out.PutVarint(coord::GenerationOf(peer));
  out.PutRaw(frame.view());
  strand_.RunOnMain([&router = router_, node = to->node, link = to->link, out = std::move(out)]() mutable {
    if (router.LinkOf(node) == link) router.Send(node, std::move(out));
  });
}

void ReplicaLinks::Meet(ReplicaId replica) {
  if (group_ == nullptr || coord::NodeTagOf(replica) == coord::NodeTagOf(self_)) return;
  if (Known* known = On(replica)) {
    if (known->replica >= replica) return;
    Drop(*known);
    known->replica = replica;
  } else {
    known_.push_back({replica});
  }
  Review(replica);
}

void ReplicaLinks::Review(ReplicaId node) {
  Known* known = On(node);
  const Router::Peer* peer = router_.Find(node);
  if (known == nullptr || peer == nullptr) return;
  if (known->link != peer->link) {
    Drop(*known);
    *known = {known->replica, peer->node, peer->link};
    if (peer->link) group_->OnLinkUp(known->replica, peer->link, peer->incarnation);
  }
  if (peer->refused) group_->OnLinkRefused(known->replica);
}

void ReplicaLinks::Drop(Known& known) {
  if (known.link) group_->OnLinkDown(known.replica, std::exchange(known.link, {}));
}

void ReplicaLinks::Deliver(ReplicaFrame frame) {
  if (frame.to != self_) return;
  const LinkId link = router_.LinkOf(frame.from);
  strand_.RunOnStrand([this, link, frame = std::move(frame), alive = std::weak_ptr(alive_)]() mutable {
    if (!alive.expired() && router_.LinkOf(frame.from) == link) DeliverOnStrand(std::move(frame));
  });
}

void ReplicaLinks::DeliverOnStrand(ReplicaFrame frame) {
  Meet(frame.from);  // it may be newer than all that this copy has heard of
  const Known* from = On(frame.from);
  if (from != nullptr && from->replica == frame.from && from->link) {
    group_->OnFrame(frame.from, from->link, std::move(frame.inner));
  }
}

void ReplicaLinks::Cut() {
  for (Known& known : std::exchange(known_, {})) Drop(known);
  group_ = nullptr;
}

std::set<ReplicaId> ReplicaLinks::Linked() const {
  std::set<ReplicaId> linked;
  for (const Known& known : known_) {
    if (known.link) linked.insert(known.replica);
  }
  return linked;
}

}  // namespace quorate::fleet
