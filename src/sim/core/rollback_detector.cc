#include "sim/core/rollback_detector.h"

#include <utility>

namespace quorate::sim {

void RollbackDetector::OnStart(ReplicaId member, const env::IncarnationInfo& info,
                               std::function<std::uint64_t()> position) {
  MemberState& state = members_[member];
  state.tracker =
      env::IncarnationTracker(state.persisted, [&state](const env::KnownPeers& known) { state.persisted = known; });
  state.info = info;
  state.info.nonce = ++starts_;
  state.position = std::move(position);
}

void RollbackDetector::OnStop(ReplicaId member) {
  members_[member].position = nullptr;
}

bool RollbackDetector::MayLink(ReplicaId a, ReplicaId b) {
  const bool a_accepts = Accepts(a, b);
  const bool b_accepts = Accepts(b, a);
  return a_accepts && b_accepts;
}

// Both members are running, so an older incarnation cannot be a delayed connection attempt. It must be a rollback.
bool RollbackDetector::Accepts(ReplicaId observer, ReplicaId peer) {
  if (CheckIncarnation(members_[observer].tracker.Get(peer), members_[peer].info) == env::PeerVerdict::kAccepted)
    return true;
  MarkRolledBack(observer, peer);
  return false;
}

void RollbackDetector::MarkRolledBack(ReplicaId observer, ReplicaId peer) {
  members_[observer].tracker.MarkRolledBack(peer);
  on_rejected_(peer);
}

void RollbackDetector::OnLinked(ReplicaId observer, ReplicaId peer) {
  MemberState& state = members_[observer];
  state.tracker.OnConnected(peer, members_[peer].info);
  env::KnownPeers known = members_[peer].tracker.all();
  known.erase(observer);
  state.tracker.Merge(known);
  on_accepted_(peer);
}

std::uint64_t RollbackDetector::PositionOf(ReplicaId member) const {
  const auto found = members_.find(member);
  return found == members_.end() || !found->second.position ? 0 : found->second.position();
}

void RollbackDetector::OnPosition(ReplicaId observer, ReplicaId peer, std::uint64_t position) {
  members_[observer].tracker.OnPosition(peer, position);
}

void RollbackDetector::PersistAll() {
  for (auto& [id, state] : members_) {
    if (state.position) state.tracker.PersistIfChanged();
  }
}

bool RollbackDetector::HasRecordedBeyond(ReplicaId observer, ReplicaId member, std::uint64_t position) const {
  const auto state = members_.find(observer);
  if (state == members_.end()) return false;
  const auto known = state->second.persisted.find(member);
  return known != state->second.persisted.end() && known->second.position > position;
}

}  // namespace quorate::sim
