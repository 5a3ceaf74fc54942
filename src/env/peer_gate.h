// PeerGate decides which processes this node links with. It remembers the data directory, the incarnation and the log
// position of each peer, and refuses a process that has forgotten what its member promised
// (docs/dev/design/005-set-back.md). It has no I/O, so TcpTransport and the simulated network both use it.
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "base/result.h"
#include "env/incarnation_tracker.h"
#include "env/peer_handshake.h"

namespace quorate::env {

class PeerGate {
 public:
  struct Options {
    PeerHello self;                                       // Without a receiver, an attempt and a history.
    std::function<std::uint64_t()> history;               // See PeerHello. May be empty.
    std::map<ReplicaId, std::uint64_t> peer_directories;  // From earlier incarnations.
    std::function<Status(ReplicaId, std::uint64_t)> remember_directory;  // Writes durably. May be empty.
  };

  PeerGate(Options options, IncarnationTracker& incarnations)
      : options_(std::move(options)), incarnations_(incarnations) {}

  // Callers with these ids are told that they were removed.
  void SetRemoved(std::set<ReplicaId> removed) { removed_ = std::move(removed); }
  bool IsRemoved(ReplicaId member) const { return removed_.contains(member); }
  // While this node cannot say who the members are now, it admits unknown callers from its cluster.
  void AdmitUnknown(bool admit) { admits_unknown_ = admit; }

  PeerHello Hello(ReplicaId receiver) const;  // `receiver` is zero if it is not known yet.
  // Returns why `theirs` is refused. `dialled` is the peer that this node has called, or zero if it was called.
  // `is_listed` says whether the sender is among the peers that this node dials.
  std::optional<PeerRejection> Check(const PeerHello& theirs, ReplicaId dialled, bool is_listed);
  // A fresh copy of a member's directory looks like a restart. So before this node answers a new process, it asks at
  // the member's own address which process runs there. `running` is that answer, if there was one.
  bool NeedsProbe(const PeerHello& caller) const;
  std::optional<PeerRejection> CheckProbe(const PeerHello& caller, const std::optional<PeerHello>& running) const;

  // Binds the peer's id to its directory and its process. The link must not be used if this fails.
  Status OnLinked(const PeerHello& theirs);
  void OnRecords(KnownPeers records);  // Takes what a peer remembers of the others.

  bool HasMetAnybody() const { return !options_.peer_directories.empty(); }
  bool WasEverSeen(ReplicaId member) const;  // It was seen running by this node, or reported by a peer.
  IncarnationTracker& incarnations() const { return incarnations_; }

 private:
  std::uint64_t DirectoryOf(ReplicaId member) const;

  Options options_;
  IncarnationTracker& incarnations_;
  std::set<ReplicaId> removed_;
  bool admits_unknown_ = false;
};

}  // namespace quorate::env
