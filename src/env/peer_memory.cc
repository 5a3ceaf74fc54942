#include "env/peer_memory.h"

#include <algorithm>
#include <utility>

namespace quorate::env {

void PutKnownPeers(const KnownPeers& peers, Writer* w) {
  w->PutVarint(peers.size());
  for (const auto& [peer, known] : peers) {
    w->PutId(peer);
    w->PutId(known.incarnation);
    w->PutBool(known.found.has_value());
    w->PutVarint(known.found.value_or(0));
    w->PutVarint(known.position);
    w->PutBool(known.rolled_back);
    w->Put64(known.start);
  }
}

std::optional<KnownPeers> GetKnownPeers(Reader* r) {
  KnownPeers peers;
  for (std::size_t left = r->GetCount(14); left > 0; --left) {
    KnownPeer& known = peers[r->GetId<ReplicaId>()];
    known.incarnation = r->GetId<Incarnation>();
    const bool says = r->GetBool();
    const std::uint64_t found = r->GetVarint();
    if (says) known.found = found;
    known.position = r->GetVarint();
    known.rolled_back = r->GetBool();
    known.start = r->Get64();
  }
  return r->Done() ? std::optional(std::move(peers)) : std::nullopt;
}

PeerVerdict CheckIncarnation(const KnownPeer& known, const IncarnationInfo& info) {
  if (known.rolled_back) return PeerVerdict::kRolledBack;
  if (info.incarnation < known.incarnation) return PeerVerdict::kOver;
  if (!info.found) return PeerVerdict::kWelcome;
  if (info.incarnation == known.incarnation) {  // the same start, or one that happens to have its number
    const bool same = !known.found || (*known.found == *info.found && known.start == info.start);
    return same ? PeerVerdict::kWelcome : PeerVerdict::kRolledBack;
  }
  // By the first start after the life that is known: a member that was set back writes by itself, too.
  std::uint64_t found = *info.found;
  bool has_known = false;
  bool has_older = false;
  for (const PastStart& start : info.starts) {
    has_known = has_known || start.incarnation == known.incarnation;
    has_older = has_older || start.incarnation < known.incarnation;
    if (start.incarnation > known.incarnation) found = std::min(found, start.found);
  }
  if (known.found && has_older && !has_known) return PeerVerdict::kRolledBack;  // it never lived that life
  return found < known.position ? PeerVerdict::kRolledBack : PeerVerdict::kWelcome;
}

KnownPeer PeerMemory::of(ReplicaId peer) const {
  const auto found = known_.find(peer);
  return found == known_.end() ? KnownPeer() : found->second;
}

void PeerMemory::Met(ReplicaId peer, const IncarnationInfo& info) {
  KnownPeer& known = known_[peer];
  if (info.incarnation == known.incarnation) return;
  known.incarnation = info.incarnation;
  known.found = info.found;
  known.start = info.start;
  known.position = std::max(known.position, info.found.value_or(0));
  Persist();
}

void PeerMemory::OnPosition(ReplicaId peer, std::uint64_t position) {
  KnownPeer& known = known_[peer];
  if (position <= known.position) return;
  known.position = position;
  changed_ = true;
}

void PeerMemory::Condemn(ReplicaId peer) {
  KnownPeer& known = known_[peer];
  if (known.rolled_back) return;
  known.rolled_back = true;
  Persist();
}

void PeerMemory::Learn(const KnownPeers& others) {
  for (const auto& [peer, theirs] : others) {
    KnownPeer& known = known_[peer];
    const KnownPeer before = known;
    if (theirs.incarnation > known.incarnation) {
      known.incarnation = theirs.incarnation;
      known.found = theirs.found;
      known.start = theirs.start;
    }
    known.position = std::max(known.position, theirs.position);
    known.rolled_back = known.rolled_back || theirs.rolled_back;
    changed_ = changed_ || known != before;
  }
}

void PeerMemory::PersistIfChanged() {
  if (changed_) Persist();
}

void PeerMemory::Persist() {
  changed_ = false;
  if (persist_) persist_(known_);
}

}  // namespace quorate::env
