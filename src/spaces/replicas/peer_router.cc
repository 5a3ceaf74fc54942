#include "spaces/replicas/peer_router.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "base/check.h"
#include "replica/peer_message.h"
#include "spaces/replicas/older_notices.h"
#include "worker/strand.h"

namespace quorate::spaces {
namespace {

constexpr char kChannelMark = 'c';  // At the offset where the frames of replica/peer_message.h have their version.
constexpr std::size_t kHeaderBytes = 2;
constexpr std::uint64_t kHalfRateThreshold = 5;
constexpr std::string_view kBusyBody = "b";
constexpr char kPeerStatusMark = 's';  // The first byte of the body of a heartbeat that carries a host::PeerStatus.
constexpr std::uint64_t kTicksPerStatus = 10;
constexpr std::uint64_t kOlderPeerSilentAfterTicks = 30;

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

void PeerRouter::SendJoined(NodeId node, std::string_view head, const Bytes& body) {
  CHECK(!worker::Strand::CallerIsOffloaded());
  transport_.SendJoined(MemberIdOf(node), head, body);
  if (const Link* link = FindLink(node)) UpdateCongestion(node, *link);
}

const PeerRouter::Link* PeerRouter::FindLink(coord::NodeTag node) const {
  const auto found = links_.find(node);
  return found == links_.end() ? nullptr : &found->second;
}

// The result is cached, because offloaded spaces must not call the transport.
void PeerRouter::UpdateCongestion(NodeId node, const Link& link) {
  const bool congested = transport_.QueuedBytes(MemberIdOf(node)) >= kCongestionBytes;
  if (congested == link.congested) return;
  std::atomic_ref(link.congested).store(congested, std::memory_order_relaxed);
  if (congested) ++congestions_;
}

bool PeerRouter::IsCongested(coord::NodeTag node) const {
  const Link* link = FindLink(node);
  return link != nullptr && std::atomic_ref(link->congested).load(std::memory_order_relaxed);
}

// A peer that exchanges system group traffic with this node needs no heartbeat. Each heartbeat wakes both nodes, so
// every second one is skipped if the timeout is long enough.
void PeerRouter::Tick() {
  table_.AdvanceTick();
  const bool reach_changed = DetectSilence();
  const bool degraded = table_.DiskOf(table_.self()).degraded;
  const bool was_degraded = std::exchange(was_degraded_, degraded);
  const bool has_news = reach_changed || degraded || was_degraded;

  const std::uint64_t interval = table_.silent_after_ticks() >= kHalfRateThreshold ? 2 : 1;
  for (const auto& [tag, peer] : table_.all()) {
    if (!peer.link) continue;
    Link& link = links_.at(tag);
    UpdateCongestion(peer.node, link);
    link.ticks_since_traffic = std::exchange(link.has_system_traffic, false) ? 0 : link.ticks_since_traffic + 1;
    if (has_news || table_.DiskOf(tag).degraded || table_.tick() >= link.status_sent_tick + kTicksPerStatus) {
      SendStatus(peer.node);
    } else if (link.ticks_since_traffic != 0 && link.ticks_since_traffic % interval == 0) {
      Send(peer.node, NewFrame(Channel::kHeartbeat));
    }
  }
}

// Returns true if a peer has fallen silent.
bool PeerRouter::DetectSilence() {
  bool found = false;
  for (const auto& [tag, peer] : table_.all()) {
    std::uint64_t limit = table_.silent_after_ticks();
    if (MayBeOlder(peer) && older_peers_ == OlderPeers::kWithoutHeartbeats)
      limit = std::max(limit, kOlderPeerSilentAfterTicks);
    if (!peer.link || peer.silent || table_.tick() < peer.heard_tick.value_or(0) + limit) continue;

    before_change_();
    table_.RowOf(peer.node).silent = true;
    found = true;
    for (const auto& [channel, listener] : listeners_) listener->OnSilent(peer.node);
  }
  return found;
}

void PeerRouter::SendStatus(NodeId node) {
  Link& link = links_.at(node);
  link.status_sent_tick = table_.tick();
  host::PeerStatus status = table_.OwnStatus();
  status.sequence = ++link.statuses_sent;
  status.disk.echo = link.echo;

  Writer frame = NewFrame(Channel::kHeartbeat);
  frame.Put8(kPeerStatusMark);
  host::PutPeerStatus(status, frame);
  Send(node, std::move(frame));

  if (!MayBeOlder(*table_.Find(node))) return;
  for (Writer& notice : EncodeOlderNotices(status)) Send(node, std::move(notice));
}

void PeerRouter::BroadcastStatus() {
  for (const auto& [tag, peer] : table_.all()) {
    if (peer.link) SendStatus(peer.node);
  }
}

void PeerRouter::SetOwnCapacity(const host::NodeCapacity& capacity) {
  if (capacity == table_.CapacityOf(table_.self())) return;
  before_change_();
  table_.SetOwnCapacity(capacity);
  BroadcastStatus();
}

void PeerRouter::SendEcho(NodeId node, std::uint64_t fault_number) {
  if (!table_.IsLinked(node)) return;
  links_.at(node).echo = fault_number;
  SendStatus(node);
}

std::string PeerRouter::BusyNotice() {
  return NewFrame(Channel::kHeartbeat).str() + std::string(kBusyBody);
}

std::uint64_t PeerRouter::BusyNoticesOf(coord::NodeTag node) const {
  const Link* link = FindLink(node);
  return link == nullptr ? 0 : std::atomic_ref(link->busy_notices).load(std::memory_order_relaxed);
}

LinkId PeerRouter::LinkOf(coord::NodeTag node) const {
  const Peer* peer = Find(node);
  return peer == nullptr ? LinkId() : peer->link;
}

// Discards all that belonged to the peer's last link.
PeerRouter::Peer& PeerRouter::ResetPeer(NodeId node) {
  before_change_();
  links_[node] = {};
  Peer& peer = table_.RowOf(node);
  peer = {.node = node, .heard_tick = peer.heard_tick};
  return peer;
}

void PeerRouter::NotifyObservers(NodeId node) {
  for (PeerStatusObserver* observer : observers_) observer->OnPeerStatus(node);
}

void PeerRouter::OnLinkUp(ReplicaId peer, LinkId link, Incarnation incarnation) {
  const NodeId node = NodeIdOf(peer);
  Peer& row = ResetPeer(node);
  row.link = link;
  row.incarnation = incarnation;
  table_.RecordLife(row);

  system_group_->OnLinkUp(peer, link, incarnation);
  for (const auto& [channel, listener] : listeners_) listener->OnLinkUp(node);
  NotifyObservers(node);
  BroadcastStatus();
}

void PeerRouter::OnLinkDown(ReplicaId peer, LinkId link) {
  const NodeId node = NodeIdOf(peer);
  ResetPeer(node);

  system_group_->OnLinkDown(peer, link);
  for (const auto& [channel, listener] : listeners_) listener->OnLinkDown(node);
  NotifyObservers(node);
  BroadcastStatus();
}

void PeerRouter::OnLinkRefused(ReplicaId peer) {
  const NodeId node = NodeIdOf(peer);
  system_group_->OnLinkRefused(peer);
  if (const Peer* existing = Find(node); existing != nullptr && existing->refused) return;
  before_change_();
  table_.RowOf(node).refused = true;
  for (const auto& [channel, listener] : listeners_) listener->OnLinkRefused(node);
}

void PeerRouter::OnFrame(ReplicaId peer, LinkId link, Bytes frame) {
  const NodeId node = NodeIdOf(peer);
  Peer& from = links_.contains(node) ? table_.RowOf(node) : ResetPeer(node);
  Link& link_state = links_.at(node);
  table_.RecordLife(from);
  if (link_state.congested) UpdateCongestion(node, link_state);
  if (from.silent) {
    before_change_();
    from.silent = false;
    for (const auto& [channel, listener] : listeners_) listener->OnReachChanged(node);
    BroadcastStatus();
  }

  const std::string_view bytes = frame.view();
  if (bytes.size() >= kHeaderBytes && bytes[0] == kChannelMark) {
    const auto channel = static_cast<Channel>(bytes[1]);
    const std::string_view body = bytes.substr(kHeaderBytes);
    if (channel == Channel::kHeartbeat) {
      OnHeartbeat(from, body);
      return;
    }
    if (channel == Channel::kCapacity) {
      OnOlderCapacityNotice(from, body);
      return;
    }
    const auto found = listeners_.find(channel);
    if (found != listeners_.end()) return found->second->OnFrame(node, frame.SliceOf(body));
  }
  if (replica::GroupOfPeerMessage(bytes) == coord::kSystemGroup) link_state.has_system_traffic = true;
  system_group_->OnFrame(peer, link, std::move(frame));  // The system group counts unusable frames.
}

void PeerRouter::OnHeartbeat(Peer& from, std::string_view body) {
  if (body == kBusyBody) {
    ++std::atomic_ref(links_.at(from.node).busy_notices);
  } else if (body.starts_with(kPeerStatusMark)) {
    if (std::optional<host::PeerStatus> status = host::DecodePeerStatus(body.substr(1)))
      OnStatus(from, *std::move(status));
  } else if (const std::optional<host::DiskNotice> disk = DecodeOlderDiskNotice(body); disk && MayBeOlder(from)) {
    from.disk = *disk;
    from.disk_tick = table_.tick();
    NotifyObservers(from.node);
  }
}

void PeerRouter::OnStatus(Peer& from, host::PeerStatus status) {
  Link& link = links_.at(from.node);
  if (status.sequence <= link.sequence_received) return;
  link.sequence_received = status.sequence;

  from.disk = status.disk;
  from.disk_tick = table_.tick();
  SetCapacity(from, {.lacks_memory = status.lacks_memory,
                     .lacks_disk_space = status.lacks_disk_space,
                     .memory_share_bytes = status.memory_share_bytes,
                     .disk_share_bytes = status.disk_share_bytes});
  if (from.reach != status.reach) {
    before_change_();
    from.reach = std::move(status.reach);
    for (const auto& [channel, listener] : listeners_) listener->OnReachChanged(from.node);
  }
  NotifyObservers(from.node);
}

void PeerRouter::OnOlderCapacityNotice(Peer& from, std::string_view body) {
  const std::optional<host::NodeCapacity> capacity = DecodeOlderCapacityNotice(body);
  if (!capacity || !MayBeOlder(from)) return;
  SetCapacity(from, *capacity);
  NotifyObservers(from.node);
}

void PeerRouter::SetCapacity(Peer& peer, const host::NodeCapacity& capacity) {
  if (capacity == peer.capacity) return;
  before_change_();
  peer.capacity = capacity;
}

}  // namespace quorate::spaces
