#include "spaces/replicas/copy_links.h"

#include <utility>

#include "replica/peer_message.h"

namespace quorate::fleet {

std::optional<CopyFrame> DecodeCopyFrame(ReplicaId from_node, ReplicaId to_node, const Bytes& body) {
  Reader in(body.view());
  const std::uint64_t from = in.GetVarint();
  const std::uint64_t to = in.GetVarint();
  if (!in.ok() || from > coord::kGenerationMax || to > coord::kGenerationMax) return std::nullopt;
  return CopyFrame{replica::GroupOfPeerMessage(in.rest()), coord::CopyId(from_node, from), coord::CopyId(to_node, to),
                   body.SliceOf(in.rest())};
}

CopyLinks::Known* CopyLinks::On(ReplicaId node_or_copy) {
  for (Known& known : known_) {
    if (coord::SeatOf(known.copy) == coord::SeatOf(node_or_copy)) return &known;
  }
  return nullptr;
}

void CopyLinks::Send(ReplicaId peer, Bytes frame) {
  constexpr std::size_t kGenerationsBytes = 8;
  const Known* to = On(peer);
  if (to == nullptr || to->copy != peer || !to->link) return;
  Writer out = Router::Frame(Channel::kCopies, kGenerationsBytes + frame.size());
  out.PutVarint(coord::GenerationOf(self_));
  out.PutVarint(coord::GenerationOf(peer));
  out.PutRaw(frame.view());
  strand_.ToHome([&router = router_, node = to->node, link = to->link, out = std::move(out)]() mutable {
    if (router.LinkOf(node) == link) router.Send(node, std::move(out));
  });
}

void CopyLinks::Meet(ReplicaId copy) {
  if (group_ == nullptr || coord::SeatOf(copy) == coord::SeatOf(self_)) return;
  if (Known* known = On(copy)) {
    if (known->copy >= copy) return;
    Drop(*known);
    known->copy = copy;
  } else {
    known_.push_back({copy});
  }
  Review(copy);
}

void CopyLinks::Review(ReplicaId node) {
  Known* known = On(node);
  const Router::Peer* peer = router_.Find(node);
  if (known == nullptr || peer == nullptr) return;
  if (known->link != peer->link) {
    Drop(*known);
    *known = {known->copy, peer->node, peer->link};
    if (peer->link) group_->OnLinkUp(known->copy, peer->link, peer->incarnation);
  }
  if (peer->refused) group_->OnLinkRefused(known->copy);
}

void CopyLinks::Drop(Known& known) {
  if (known.link) group_->OnLinkDown(known.copy, std::exchange(known.link, {}));
}

void CopyLinks::Deliver(CopyFrame frame) {
  if (frame.to != self_) return;
  const LinkId link = router_.LinkOf(frame.from);
  strand_.FromHome([this, link, frame = std::move(frame), alive = std::weak_ptr(alive_)]() mutable {
    if (!alive.expired() && router_.LinkOf(frame.from) == link) Take(std::move(frame));
  });
}

void CopyLinks::Take(CopyFrame frame) {
  Meet(frame.from);  // it may be newer than all that this copy has heard of
  const Known* from = On(frame.from);
  if (from != nullptr && from->copy == frame.from && from->link) {
    group_->OnFrame(frame.from, from->link, std::move(frame.inner));
  }
}

void CopyLinks::Cut() {
  for (Known& known : std::exchange(known_, {})) Drop(known);
  group_ = nullptr;
}

std::set<ReplicaId> CopyLinks::Linked() const {
  std::set<ReplicaId> linked;
  for (const Known& known : known_) {
    if (known.link) linked.insert(known.copy);
  }
  return linked;
}

}  // namespace quorate::fleet
