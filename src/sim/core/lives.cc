#include "sim/core/lives.h"

#include <utility>

namespace quorate::sim {

void RollbackDetector::Begin(ReplicaId member, const env::IncarnationInfo& info, std::function<std::uint64_t()> position) {
  One& one = members_[member];
  one.memory = env::PeerMemory(one.persisted, [&one](const env::KnownPeers& known) { one.persisted = known; });
  one.info = info;
  one.info.start = ++starts_;
  one.position = std::move(position);
}

void RollbackDetector::End(ReplicaId member) {
  members_[member].position = nullptr;
}

bool RollbackDetector::MayLink(ReplicaId a, ReplicaId b) {
  const bool one = Accepts(a, b);
  const bool other = Accepts(b, a);
  return one && other;
}

// Both live, so a call from a life before the known one is not late.
bool RollbackDetector::Accepts(ReplicaId at, ReplicaId peer) {
  if (CheckIncarnation(members_[at].memory.of(peer), members_[peer].info) == env::PeerVerdict::kWelcome) return true;
  Accuse(at, peer);
  return false;
}

void RollbackDetector::Accuse(ReplicaId at, ReplicaId peer) {
  members_[at].memory.Condemn(peer);
  refused_(peer);
}

void RollbackDetector::Linked(ReplicaId at, ReplicaId peer) {
  One& one = members_[at];
  one.memory.Met(peer, members_[peer].info);
  env::KnownPeers known = members_[peer].memory.all();
  known.erase(at);
  one.memory.Learn(known);
  welcomed_(peer);
}

std::uint64_t RollbackDetector::PositionOf(ReplicaId member) const {
  const auto found = members_.find(member);
  return found == members_.end() || !found->second.position ? 0 : found->second.position();
}

void RollbackDetector::OnPosition(ReplicaId at, ReplicaId peer, std::uint64_t position) {
  members_[at].memory.OnPosition(peer, position);
}

void RollbackDetector::PersistAll() {
  for (auto& [id, one] : members_) {
    if (one.position) one.memory.PersistIfChanged();
  }
}

bool RollbackDetector::Knows(ReplicaId at, ReplicaId member, std::uint64_t position) const {
  const auto one = members_.find(at);
  if (one == members_.end()) return false;
  const auto known = one->second.persisted.find(member);
  return known != one->second.persisted.end() && known->second.position > position;
}

}  // namespace quorate::sim
