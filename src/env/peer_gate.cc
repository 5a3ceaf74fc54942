#include "env/peer_gate.h"

#include "base/bug.h"

namespace quorate::env {

PeerHello PeerGate::Hello(ReplicaId receiver) const {
  PeerHello hello = options_.self;
  hello.receiver = receiver;
  hello.history = options_.history ? options_.history() : 0;
  return hello;
}

std::uint64_t PeerGate::DirectoryOf(ReplicaId member) const {
  const auto known = options_.peer_directories.find(member);
  return known == options_.peer_directories.end() ? 0 : known->second;
}

// An outdated process is refused, but its id is not, because the process may run on a copy while the member is intact.
std::optional<PeerRejection> PeerGate::Check(const PeerHello& theirs, ReplicaId dialled, bool is_listed) {
  const auto seen_of = [&](ReplicaId member) -> std::optional<SeenPeer> {
    if (!is_listed && IsRemoved(member)) return SeenPeer{{}, 0, true};
    if (!is_listed && !admits_unknown_) return std::nullopt;
    return SeenPeer{incarnations_.Get(member), DirectoryOf(member), false};
  };
  const std::optional<PeerRejection> reason = CheckPeerHello(Hello(dialled), theirs, seen_of);

  // The member may have been replaced because of a rollback before it could be told.
  const bool was_replaced = reason == PeerRejection::kRemoved && incarnations_.Get(theirs.sender).rolled_back;
  const bool is_outdated = reason == PeerRejection::kStaleIncarnation || was_replaced;
  if (reason != PeerRejection::kSetBack && !(is_outdated && theirs.found)) return reason;

  if (QUORATE_BUG(env_outdated_process_bans_id)) incarnations_.MarkRolledBack(theirs.sender);
  incarnations_.PersistIfChanged();  // The same process must be refused after this node restarts.
  return PeerRejection::kSetBack;
}

bool PeerGate::NeedsProbe(const PeerHello& caller) const {
  const bool is_new_process = caller.found && caller.incarnation != incarnations_.Get(caller.sender).incarnation;
  return is_new_process && !QUORATE_BUG(env_new_process_not_probed);
}

std::optional<PeerRejection> PeerGate::CheckProbe(const PeerHello& caller,
                                                  const std::optional<PeerHello>& running) const {
  if (!running || running->sender != caller.sender || running->start == caller.start) return std::nullopt;

  // If both processes are new, the caller tries again after this node's own dial has checked the other one.
  const bool is_copy = running->start == incarnations_.Get(caller.sender).nonce;
  return is_copy ? PeerRejection::kSetBack : PeerRejection::kDuplicate;
}

Status PeerGate::OnLinked(const PeerHello& theirs) {
  if (theirs.directory != 0 && theirs.directory != DirectoryOf(theirs.sender)) {
    if (options_.remember_directory) RETURN_IF_ERROR(options_.remember_directory(theirs.sender, theirs.directory));
    options_.peer_directories[theirs.sender] = theirs.directory;
  }
  incarnations_.OnConnected(theirs.sender, {theirs.incarnation, theirs.found, theirs.start, {}});
  return Status::Ok();
}

void PeerGate::OnRecords(KnownPeers records) {
  records.erase(options_.self.sender);
  incarnations_.Merge(records);
}

bool PeerGate::WasEverSeen(ReplicaId member) const {
  return member == options_.self.sender || DirectoryOf(member) != 0 || incarnations_.Get(member).incarnation;
}

}  // namespace quorate::env
