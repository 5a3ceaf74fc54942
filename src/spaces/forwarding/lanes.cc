// A frame: how many bytes of pieces are confirmed (varint), then pieces: lane (varint), whether it ends its message,
// bytes.
#include "spaces/forwarding/lanes.h"

#include <algorithm>
#include <utility>

namespace quorate::fleet::remote {
namespace {

constexpr std::uint64_t kConfirmBytes = Lanes::kWindowBytes / 8;

}  // namespace

Lanes::Lanes(Router& router, Channel channel, env::Executor& executor, Receiver& receiver)
    : router_(router), channel_(channel), executor_(executor), receiver_(receiver) {
  router_.Listen(channel_, this);
}

Lanes::~Lanes() {
  router_.Listen(channel_, nullptr);
}

void Lanes::Send(ReplicaId node, GroupId lane, std::string message) {
  const Router::Peer* peer = router_.Find(node);
  if (peer == nullptr || !peer->link) return;
  Lane& own = links_[node].lanes.try_emplace(lane, pool_).first->second;
  own.bytes.Take(message.size());
  own.messages.push_back(std::move(message));
  FlushSoon();
}

const Lanes::Lane* Lanes::Find(ReplicaId node, GroupId lane) const {
  const auto link = links_.find(node);
  if (link == links_.end()) return nullptr;
  const auto found = link->second.lanes.find(lane);
  return found == link->second.lanes.end() ? nullptr : &found->second;
}

std::uint64_t Lanes::Waiting(ReplicaId node, GroupId lane) const {
  const Lane* found = Find(node, lane);
  return found == nullptr ? 0 : found->bytes.own();
}

bool Lanes::HasRoom(ReplicaId node, GroupId lane) const {
  const Lane* found = Find(node, lane);
  return found == nullptr || found->bytes.Has(0);
}

void Lanes::FlushSoon() {
  if (std::exchange(flushes_, true)) return;
  executor_.Post([this, alive = std::weak_ptr(alive_)] {
    if (alive.expired()) return;
    flushes_ = false;
    for (auto& [node, link] : links_) Flush(node, link);
  });
}

void Lanes::Flush(ReplicaId node, Link& link) {
  const auto may_send = [&link] { return !link.lanes.empty() && link.unconfirmed < kWindowBytes; };
  while (may_send() || link.to_confirm >= kConfirmBytes) {
    Writer frame = Router::Frame(channel_);
    frame.PutVarint(std::exchange(link.to_confirm, 0));
    while (may_send() && frame.size() < kPieceBytes) AddPiece(link, &frame);
    router_.Send(node, std::move(frame));
  }
}

void Lanes::AddPiece(Link& link, Writer* frame) {
  auto turn = link.lanes.upper_bound(link.last);
  if (turn == link.lanes.end()) turn = link.lanes.begin();
  link.last = turn->first;
  Lane& lane = turn->second;
  const std::string_view piece = std::string_view(lane.messages.front()).substr(lane.sent, kPieceBytes);
  lane.sent += piece.size();
  lane.bytes.Give(piece.size());
  const bool ends = lane.sent == lane.messages.front().size();
  const std::size_t before = frame->size();
  frame->PutId(link.last);
  frame->PutBool(ends);
  frame->PutBytes(piece);
  link.unconfirmed += frame->size() - before;
  if (!ends) return;
  lane.messages.pop_front();
  lane.sent = 0;
  if (!lane.messages.empty()) return;
  link.lanes.erase(turn);
  receiver_.OnDrained(link.last);
}

void Lanes::OnFrame(ReplicaId node, Bytes body) {
  Link& link = links_[node];
  Reader in(body.view());
  link.unconfirmed -= std::min(link.unconfirmed, in.GetVarint());
  link.to_confirm += in.rest().size();
  if (!link.lanes.empty() || link.to_confirm >= kConfirmBytes) FlushSoon();
  while (!in.AtEnd()) {
    const auto lane = in.GetId<GroupId>();
    const bool ends = in.GetBool();
    const std::string_view piece = in.GetBytes();
    if (!in.ok()) return;
    if (!ends) {
      link.arriving[lane].append(piece);
    } else if (const auto begun = link.arriving.extract(lane)) {
      receiver_.OnMessage(node, lane, Bytes(std::move(begun.mapped().append(piece))));
    } else {
      receiver_.OnMessage(node, lane, body.SliceOf(piece));
    }
  }
}

void Lanes::OnLinkDown(ReplicaId node) {
  links_.erase(node);
  receiver_.OnLost(node);
}

}  // namespace quorate::fleet::remote
