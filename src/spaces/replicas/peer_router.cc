#include "spaces/replicas/peer_router.h"

#include <atomic>
#include <utility>

#include "base/check.h"
#include "replica/peer_message.h"
#include "worker/strand.h"

namespace quorate::spaces {
namespace {

constexpr char kChannelMark = 'c';  // At the offset where the frames of replica/peer_message.h have their version.
constexpr std::size_t kHeaderBytes = 2;
constexpr std::uint64_t kHalfRateThreshold = 5;
constexpr std::string_view kBusyBody = "b";

}  // namespace

void PeerRouter::Start(env::TransportListener& system_group) {
  system_group_ = &system_group;
  transport_.Start(this);
}

void PeerRouter::Listen(Channel channel, ChannelListener* listener) {
  listeners_.erase(channel);
  if (listener != nullptr) listeners_[channel] = listener;
}

Writer PeerRouter::NewFrame(Channel channel, std::size_t body_bytes) {
  Writer frame(kHeaderBytes + body_bytes);
  frame.Put8(kChannelMark);
  frame.Put8(static_cast<std::uint8_t>(channel));
  return frame;
}

void PeerRouter::Send(NodeId node, Bytes frame) {
  CHECK(!worker::Strand::CallerIsOffloaded());
  transport_.Send(MemberIdOf(node), std::move(frame));
  if (const Peer* peer = Find(node)) UpdateCongestion(*peer);
}

// The result is cached, because offloaded spaces must not call the transport.
void PeerRouter::UpdateCongestion(const Peer& peer) {
  const bool congested = transport_.QueuedBytes(MemberIdOf(peer.node)) >= kCongestionBytes;
  if (congested == peer.congested) return;
  std::atomic_ref(peer.congested).store(congested, std::memory_order_relaxed);
  if (congested) ++congestions_;
}

bool PeerRouter::IsCongested(coord::NodeTag node) const {
  const Peer* peer = Find(node);
  return peer != nullptr && std::atomic_ref(peer->congested).load(std::memory_order_relaxed);
}

// Silence is measured in ticks rather than time, so a node that was stalled itself does not suspect its peers. A peer
// that exchanges system group traffic with this node needs no heartbeat. Each heartbeat wakes both nodes, so every
// second one is skipped if the timeout is long enough.
void PeerRouter::TickHeartbeats() {
  const std::uint64_t interval = silent_after_ >= kHalfRateThreshold ? 2 : 1;
  for (auto& [node_tag, peer] : peers_) {
    if (!peer.link) continue;
    UpdateCongestion(peer);
    if (std::exchange(peer.has_system_traffic, false)) {
      peer.ticks_since_traffic = 0;
    } else if (++peer.ticks_since_traffic % interval == 0) {
      Send(peer.node, NewFrame(Channel::kHeartbeat));
    }
    if (++peer.heartbeats_missed != silent_after_) continue;
    before_change_();
    peer.silent = true;
    for (const auto& [channel, listener] : listeners_) listener->OnSilent(peer.node);
  }
}

std::string PeerRouter::BusyNotice() {
  return NewFrame(Channel::kHeartbeat).str() + std::string(kBusyBody);
}

std::uint64_t PeerRouter::BusyNoticesOf(coord::NodeTag node) const {
  const Peer* peer = Find(node);
  return peer == nullptr ? 0 : std::atomic_ref(peer->busy_notices).load(std::memory_order_relaxed);
}

const PeerRouter::Peer* PeerRouter::Find(coord::NodeTag node) const {
  const auto found = peers_.find(node);
  return found == peers_.end() ? nullptr : &found->second;
}

LinkId PeerRouter::LinkOf(coord::NodeTag node) const {
  const Peer* peer = Find(node);
  return peer == nullptr ? LinkId() : peer->link;
}

bool PeerRouter::IsReachable(coord::NodeTag node) const {
  const Peer* peer = Find(node);
  return peer != nullptr && peer->link && !peer->silent;
}

void PeerRouter::OnLinkUp(ReplicaId peer, LinkId link, Incarnation incarnation) {
  const NodeId node = NodeIdOf(peer);
  before_change_();
  PeerOf(node) = {node, link, incarnation};
  system_group_->OnLinkUp(peer, link, incarnation);
  for (const auto& [channel, listener] : listeners_) listener->OnLinkUp(node);
}

void PeerRouter::OnLinkDown(ReplicaId peer, LinkId link) {
  const NodeId node = NodeIdOf(peer);
  before_change_();
  PeerOf(node) = {node};
  system_group_->OnLinkDown(peer, link);
  for (const auto& [channel, listener] : listeners_) listener->OnLinkDown(node);
}

void PeerRouter::OnLinkRefused(ReplicaId peer) {
  const NodeId node = NodeIdOf(peer);
  system_group_->OnLinkRefused(peer);
  if (const Peer* existing = Find(node); existing != nullptr && existing->refused) return;
  before_change_();
  PeerOf(node).refused = true;
  for (const auto& [channel, listener] : listeners_) listener->OnLinkRefused(node);
}

void PeerRouter::OnFrame(ReplicaId peer, LinkId link, Bytes frame) {
  const NodeId node = NodeIdOf(peer);
  Peer& from = PeerOf(node);
  from.heartbeats_missed = 0;
  if (from.congested) UpdateCongestion(from);
  if (from.silent) {
    before_change_();
    from.silent = false;
  }
  const std::string_view bytes = frame.view();
  if (bytes.size() >= kHeaderBytes && bytes[0] == kChannelMark) {
    const auto channel = static_cast<Channel>(bytes[1]);
    const std::string_view body = bytes.substr(kHeaderBytes);
    if (channel == Channel::kHeartbeat && body == kBusyBody) ++std::atomic_ref(from.busy_notices);
    const auto found = listeners_.find(channel);
    if (found != listeners_.end()) return found->second->OnFrame(node, frame.SliceOf(body));
    if (channel == Channel::kHeartbeat) return;
  }
  if (replica::GroupOfPeerMessage(bytes) == coord::kSystemGroup) from.has_system_traffic = true;
  system_group_->OnFrame(peer, link, std::move(frame));  // The system group counts unusable frames.
}

}  // namespace quorate::spaces
