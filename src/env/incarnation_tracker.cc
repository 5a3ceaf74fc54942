#include "env/incarnation_tracker.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"

namespace quorate::env {

void PutKnownPeers(const KnownPeers& peers, Writer* w) {
  w->PutVarint(peers.size());
  for (const auto& [peer, known] : peers) {
    w->PutId(peer);
    w->PutId(known.incarnation);
    w->PutBool(known.start_position.has_value());
    w->PutVarint(known.start_position.value_or(0));
    w->PutVarint(known.position);
    w->PutBool(known.rolled_back);
    w->Put64(known.nonce);
  }
}

std::optional<KnownPeers> GetKnownPeers(Reader* r) {
  KnownPeers peers;
  for (std::size_t left = r->GetCount(14); left > 0; --left) {
    KnownPeer& known = peers[r->GetId<ReplicaId>()];
    known.incarnation = r->GetId<Incarnation>();
    const bool has_start_position = r->GetBool();
    const std::uint64_t start_position = r->GetVarint();
    if (has_start_position) known.start_position = start_position;
    known.position = r->GetVarint();
    known.rolled_back = r->GetBool();
    known.nonce = r->Get64();
  }
  return r->Done() ? std::optional(std::move(peers)) : std::nullopt;
}

PeerVerdict CheckIncarnation(const KnownPeer& known, const IncarnationInfo& info) {
  if (known.rolled_back) return PeerVerdict::kRolledBack;
  if (info.incarnation < known.incarnation) return PeerVerdict::kStale;
  if (!info.start_position) return PeerVerdict::kAccepted;
  if (info.incarnation == known.incarnation) {  // Either the same start, or another one that got the same number.
    const bool same =
        !known.start_position || (*known.start_position == *info.start_position && known.nonce == info.nonce);
    return same ? PeerVerdict::kAccepted : PeerVerdict::kRolledBack;
  }
  // Check the first start after the known incarnation. Later starts can hide a rollback, because a rolled-back node
  // also writes to its log.
  std::uint64_t start_position = *info.start_position;
  bool has_known = false;
  bool has_older = false;
  for (const StartRecord& start : info.starts) {
    if (QUORATE_BUG(env_earlier_starts_ignored)) break;
    // A start with the known incarnation but another position is a different start: the known one was lost.
    if (start.incarnation == known.incarnation && known.start_position && start.log_position != *known.start_position)
      return PeerVerdict::kRolledBack;
    has_known = has_known || start.incarnation == known.incarnation;
    has_older = has_older || start.incarnation < known.incarnation;
    if (start.incarnation > known.incarnation) start_position = std::min(start_position, start.log_position);
  }
  // The peer's history spans the known incarnation but does not contain it.
  if (known.start_position && has_older && !has_known) return PeerVerdict::kRolledBack;
  return start_position < known.position ? PeerVerdict::kRolledBack : PeerVerdict::kAccepted;
}

KnownPeer IncarnationTracker::Get(ReplicaId peer) const {
  const auto found = known_.find(peer);
  return found == known_.end() ? KnownPeer() : found->second;
}

void IncarnationTracker::OnConnected(ReplicaId peer, const IncarnationInfo& info) {
  KnownPeer& known = known_[peer];
  if (info.incarnation == known.incarnation) return;
  known.incarnation = info.incarnation;
  known.start_position = info.start_position;
  known.nonce = info.nonce;
  known.position = std::max(known.position, info.start_position.value_or(0));
  Persist();
}

void IncarnationTracker::OnPosition(ReplicaId peer, std::uint64_t position) {
  KnownPeer& known = known_[peer];
  if (position <= known.position) return;
  known.position = position;
  changed_ = true;
}

void IncarnationTracker::MarkRolledBack(ReplicaId peer) {
  KnownPeer& known = known_[peer];
  if (known.rolled_back) return;
  known.rolled_back = true;
  Persist();
}

void IncarnationTracker::Merge(const KnownPeers& reported) {
  for (const auto& [peer, record] : reported) {
    KnownPeer& known = known_[peer];
    const KnownPeer before = known;
    // The reporter may have accepted a process that this node knows to be outdated.
    const bool is_outdated = record.start_position && *record.start_position < known.position;
    if (record.incarnation > known.incarnation && is_outdated && !record.rolled_back) continue;
    if (record.incarnation > known.incarnation) {
      known.incarnation = record.incarnation;
      known.start_position = record.start_position;
      known.nonce = record.nonce;
    }
    known.position = std::max(known.position, record.position);
    known.rolled_back = known.rolled_back || record.rolled_back;
    changed_ = changed_ || known != before;
  }
}

void IncarnationTracker::PersistIfChanged() {
  if (changed_) Persist();
}

void IncarnationTracker::Persist() {
  changed_ = false;
  if (persist_) persist_(known_);
}

}  // namespace quorate::env
