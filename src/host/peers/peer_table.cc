#include "host/peers/peer_table.h"

#include <algorithm>
#include <utility>

namespace quorate::host {
namespace {

constexpr std::uint64_t kDiskNoticeLifetimeTicks = 10;

// With a limit of two, a peer whose clock is slightly slower would seem silent again and again.
std::uint64_t SilentAfterTicks(const replica::GroupOptions& group) {
  return 2 + std::max<std::uint64_t>(1, group.core.election_ticks * group.tick_ns / PeerTable::kTickNs);
}

}  // namespace

PeerTable::PeerTable(ReplicaId self, const replica::GroupOptions& group) : PeerTable(self, SilentAfterTicks(group)) {}

const PeerTable::Peer* PeerTable::Find(coord::NodeTag node) const {
  const auto found = peers_.find(node);
  return found == peers_.end() ? nullptr : &found->second;
}

bool PeerTable::IsLinked(coord::NodeTag node) const {
  const Peer* peer = Find(node);
  return peer != nullptr && peer->link;
}

bool PeerTable::IsReachable(coord::NodeTag node) const {
  const Peer* peer = Find(node);
  return peer != nullptr && peer->link && !peer->silent;
}

std::set<ReplicaId> PeerTable::Linked() const {
  std::set<ReplicaId> linked;
  for (const auto& [tag, peer] : peers_) {
    if (peer.link) linked.insert(MemberIdOf(peer.node));
  }
  return linked;
}

std::set<ReplicaId> PeerTable::Reachable() const {
  std::set<ReplicaId> reachable = Linked();
  std::erase_if(reachable, [this](ReplicaId member) { return !IsReachable(member); });
  return reachable;
}

std::uint64_t PeerTable::SilenceNs(coord::NodeTag node) const {
  std::uint64_t since_tick = tick_;
  if (const Peer* peer = Find(node); peer != nullptr && peer->heard_tick) {
    since_tick = *peer->heard_tick;
  } else if (const auto member = member_since_tick_.find(node); member != member_since_tick_.end()) {
    since_tick = member->second;
  }

  // The frame may have arrived just before the next tick, so that tick does not count.
  return since_tick == tick_ ? 0 : (tick_ - since_tick - 1) * kTickNs;
}

DiskNotice PeerTable::DiskOf(coord::NodeTag node) const {
  if (IsSelf(node)) return own_disk_;
  const Peer* peer = Find(node);
  if (peer == nullptr || tick_ > peer->disk_tick + kDiskNoticeLifetimeTicks) return {};
  return peer->disk;
}

NodeCapacity PeerTable::CapacityOf(coord::NodeTag node) const {
  if (IsSelf(node)) return own_capacity_;
  const Peer* peer = Find(node);
  NodeCapacity capacity = peer == nullptr ? NodeCapacity() : peer->capacity;
  capacity.is_reachable = IsReachable(node);
  return capacity;
}

void PeerTable::SetMembers(const std::vector<coord::MemberInfo>& members) {
  const std::map<coord::NodeTag, std::uint64_t> previous = std::exchange(member_since_tick_, {});
  for (const coord::MemberInfo& member : members) {
    if (IsSelf(member.id)) continue;
    const auto known = previous.find(member.id);
    member_since_tick_.emplace(member.id, known == previous.end() ? tick_ : known->second);
  }
}

void PeerTable::RecordLife(Peer& peer) const {
  peer.heard_tick = tick_;
  peer.heard_mark = mark_;
}

PeerStatus PeerTable::OwnStatus() const {
  PeerStatus status;
  for (const auto& [tag, peer] : peers_) {
    if (peer.link && !peer.silent) status.reach.insert(tag);
  }
  status.disk = own_disk_;
  status.lacks_memory = own_capacity_.lacks_memory;
  status.lacks_disk_space = own_capacity_.lacks_disk_space;
  status.memory_share_bytes = own_capacity_.memory_share_bytes;
  status.disk_share_bytes = own_capacity_.disk_share_bytes;
  return status;
}

}  // namespace quorate::host
