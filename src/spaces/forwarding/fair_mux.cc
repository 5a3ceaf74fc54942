// A frame starts with the number of chunk bytes that it acknowledges (varint). Zero or more chunks follow. Each
// consists of a group id (varint), a flag that marks the last chunk of a message, and the payload.
#include "spaces/forwarding/fair_mux.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "worker/strand.h"

namespace quorate::spaces::forwarding {
namespace {

constexpr std::uint64_t kAckBytes = FairMux::kWindowBytes / 8;

}  // namespace

FairMux::FairMux(PeerRouter& router, Channel channel, env::Executor& executor, Receiver& receiver)
    : router_(router), channel_(channel), executor_(executor), receiver_(receiver) {
  router_.Listen(channel_, this);
}

FairMux::~FairMux() {
  router_.Listen(channel_, nullptr);
}

void FairMux::Send(NodeId node, GroupId group, std::string message) {
  CHECK(!worker::Strand::CallerIsOffloaded());
  const PeerRouter::Peer* peer = router_.Find(node);
  if (peer == nullptr || !peer->link) return;
  Queue& queue = links_[node].queues.try_emplace(group, pool_).first->second;
  queue.quota.Acquire(message.size());
  queue.messages.push_back(std::move(message));
  ScheduleFlush();
}

const FairMux::Queue* FairMux::Find(NodeId node, GroupId group) const {
  const auto link = links_.find(node);
  if (link == links_.end()) return nullptr;
  const auto found = link->second.queues.find(group);
  return found == link->second.queues.end() ? nullptr : &found->second;
}

std::uint64_t FairMux::QueuedBytes(NodeId node, GroupId group) const {
  const Queue* found = Find(node, group);
  return found == nullptr ? 0 : found->quota.used();
}

bool FairMux::HasCapacity(NodeId node, GroupId group) const {
  const Queue* found = Find(node, group);
  return found == nullptr || found->quota.CanAcquire(0);
}

void FairMux::ScheduleFlush() {
  if (std::exchange(flush_scheduled_, true)) return;
  executor_.Post(lifetime_.Guard([this] {
    flush_scheduled_ = false;
    for (auto& [node, link] : links_) Flush(node, link);
  }));
}

void FairMux::Flush(NodeId node, Link& link) {
  const auto may_send = [&link] { return !link.queues.empty() && link.unacked_bytes < kWindowBytes; };
  while (may_send() || link.bytes_to_ack >= kAckBytes) {
    Writer frame = PeerRouter::NewFrame(channel_);
    frame.PutVarint(std::exchange(link.bytes_to_ack, 0));
    while (may_send() && frame.size() < kChunkBytes) AddChunk(link, &frame);
    router_.Send(node, std::move(frame));
  }
}

void FairMux::AddChunk(Link& link, Writer* frame) {
  CHECK(link.unacked_bytes < kWindowBytes) << link.unacked_bytes;
  auto next = link.queues.upper_bound(link.last_served);
  if (next == link.queues.end()) next = link.queues.begin();
  link.last_served = next->first;
  Queue& queue = next->second;
  const std::string_view chunk = std::string_view(queue.messages.front()).substr(queue.sent_bytes, kChunkBytes);
  queue.sent_bytes += chunk.size();
  queue.quota.Release(chunk.size());
  const bool is_last = queue.sent_bytes == queue.messages.front().size();
  const std::size_t before = frame->size();
  frame->PutId(link.last_served);
  frame->PutBool(is_last);
  frame->PutBytes(chunk);
  link.unacked_bytes += frame->size() - before;
  if (!is_last) return;
  queue.messages.pop_front();
  queue.sent_bytes = 0;
  if (!queue.messages.empty()) return;
  CHECK(queue.quota.used() == 0) << "an empty queue still counts " << queue.quota.used() << " bytes";
  link.queues.erase(next);
  receiver_.OnDrained(link.last_served);
}

void FairMux::OnFrame(NodeId node, Bytes body) {
  Link& link = links_[node];
  Reader in(body.view());
  link.unacked_bytes -= std::min(link.unacked_bytes, in.GetVarint());
  link.bytes_to_ack += in.rest().size();
  if (!link.queues.empty() || link.bytes_to_ack >= kAckBytes) ScheduleFlush();
  while (!in.AtEnd()) {
    const auto group = in.GetId<GroupId>();
    const bool is_last = in.GetBool();
    const std::string_view chunk = in.GetBytes();
    if (!in.ok()) return;
    if (!is_last) {
      link.partial_messages[group].append(chunk);
    } else if (const auto partial = link.partial_messages.extract(group)) {
      receiver_.OnMessage(node, group, Bytes(std::move(partial.mapped().append(chunk))));
    } else {
      receiver_.OnMessage(node, group, body.SliceOf(chunk));
    }
  }
}

void FairMux::OnLinkDown(NodeId node) {
  links_.erase(node);
  receiver_.OnNodeLost(node);
}

}  // namespace quorate::spaces::forwarding
