// A frame: how many bytes of pieces are confirmed (varint), then pieces: lane (varint), whether it ends its message,
// bytes.
#include "spaces/forwarding/lanes.h"

#include <algorithm>
#include <utility>

namespace quorate::fleet::remote {
namespace {

constexpr std::uint64_t kConfirmBytes = FairMux::kWindowBytes / 8;

}  // namespace

FairMux::FairMux(Router& router, Channel channel, env::Executor& executor, Receiver& receiver)
    : router_(router), channel_(channel), executor_(executor), receiver_(receiver) {
  router_.Listen(channel_, this);
}

FairMux::~FairMux() {
  router_.Listen(channel_, nullptr);
}

void FairMux::Send(ReplicaId node, GroupId group, std::string message) {
  const Router::Peer* peer = router_.Find(node);
  if (peer == nullptr || !peer->link) return;
  Queue& own = links_[node].queues.try_emplace(group, pool_).first->second;
  own.bytes.Acquire(message.size());
  own.messages.push_back(std::move(message));
  FlushSoon();
}

const FairMux::Queue* FairMux::Find(ReplicaId node, GroupId group) const {
  const auto link = links_.find(node);
  if (link == links_.end()) return nullptr;
  const auto found = link->second.queues.find(group);
  return found == link->second.queues.end() ? nullptr : &found->second;
}

std::uint64_t FairMux::Waiting(ReplicaId node, GroupId group) const {
  const Queue* found = Find(node, group);
  return found == nullptr ? 0 : found->bytes.own();
}

bool FairMux::HasCapacity(ReplicaId node, GroupId group) const {
  const Queue* found = Find(node, group);
  return found == nullptr || found->bytes.Has(0);
}

void FairMux::FlushSoon() {
  if (std::exchange(flushes_, true)) return;
  executor_.Post([this, alive = std::weak_ptr(alive_)] {
    if (alive.expired()) return;
    flushes_ = false;
    for (auto& [node, link] : links_) Flush(node, link);
  });
}

void FairMux::Flush(ReplicaId node, Link& link) {
  const auto may_send = [&link] { return !link.queues.empty() && link.unconfirmed < kWindowBytes; };
  while (may_send() || link.to_confirm >= kConfirmBytes) {
    Writer frame = Router::Frame(channel_);
    frame.PutVarint(std::exchange(link.to_confirm, 0));
    while (may_send() && frame.size() < kPieceBytes) AddPiece(link, &frame);
    router_.Send(node, std::move(frame));
  }
}

void FairMux::AddPiece(Link& link, Writer* frame) {
  auto turn = link.queues.upper_bound(link.last);
  if (turn == link.queues.end()) turn = link.queues.begin();
  link.last = turn->first;
  Queue& queue = turn->second;
  const std::string_view piece = std::string_view(queue.messages.front()).substr(queue.sent, kPieceBytes);
  queue.sent += piece.size();
  queue.bytes.Give(piece.size());
  const bool ends = queue.sent == queue.messages.front().size();
  const std::size_t before = frame->size();
  frame->PutId(link.last);
  frame->PutBool(ends);
  frame->PutBytes(piece);
  link.unconfirmed += frame->size() - before;
  if (!ends) return;
  queue.messages.pop_front();
  queue.sent = 0;
  if (!queue.messages.empty()) return;
  link.queues.erase(turn);
  receiver_.OnDrained(link.last);
}

void FairMux::OnFrame(ReplicaId node, Bytes body) {
  Link& link = links_[node];
  Reader in(body.view());
  link.unconfirmed -= std::min(link.unconfirmed, in.GetVarint());
  link.to_confirm += in.rest().size();
  if (!link.queues.empty() || link.to_confirm >= kConfirmBytes) FlushSoon();
  while (!in.AtEnd()) {
    const auto group = in.GetId<GroupId>();
    const bool ends = in.GetBool();
    const std::string_view piece = in.GetBytes();
    if (!in.ok()) return;
    if (!ends) {
      link.arriving[group].append(piece);
    } else if (const auto begun = link.arriving.extract(group)) {
      receiver_.OnMessage(node, group, Bytes(std::move(begun.mapped().append(piece))));
    } else {
      receiver_.OnMessage(node, group, body.SliceOf(piece));
    }
  }
}

void FairMux::OnLinkDown(ReplicaId node) {
  links_.erase(node);
  receiver_.OnLost(node);
}

}  // namespace quorate::fleet::remote
