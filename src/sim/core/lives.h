// Lives: what simulated members remember of each other's lives (env/peer_memory.h), as TcpTransport keeps it for real
// ones. So a member that was set back is refused.
//
// Owned by Cluster, in runs where members may be set back; told by Network what passes. Thread rule: one thread. What a
// member has noted outlives its crash, what it was told since does not.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "base/ids.h"
#include "env/peer_memory.h"

namespace quorate::sim {

class RollbackDetector {
 public:
  // `refused`: a running member was told that it was set back. `welcomed`: another one has a link with it. Called from
  // the network's tasks.
  RollbackDetector(std::function<void(ReplicaId)> refused, std::function<void(ReplicaId)> welcomed)
      : refused_(std::move(refused)), welcomed_(std::move(welcomed)) {}

  // A process of the member begins; `position` until End.
  void Begin(ReplicaId member, const env::IncarnationInfo& info, std::function<std::uint64_t()> position);
  void End(ReplicaId member);

  // Whether the two, both running, have nothing against each other.
  bool MayLink(ReplicaId a, ReplicaId b);
  void Linked(ReplicaId at, ReplicaId peer);
  // Its core says that `peer` has lost what was durable.
  void Accuse(ReplicaId at, ReplicaId peer);
  std::uint64_t PositionOf(ReplicaId member) const;
  void OnPosition(ReplicaId at, ReplicaId peer, std::uint64_t position);
  // What all have been told is noted.
  void PersistAll();
  // `at` has noted, for good, that the member is further than `position`.
  bool Knows(ReplicaId at, ReplicaId member, std::uint64_t position) const;

 private:
  struct One {
    env::KnownPeers persisted;
    env::PeerMemory memory;
    env::IncarnationInfo info;
    std::function<std::uint64_t()> position;  // empty: it does not run
  };

  bool Accepts(ReplicaId at, ReplicaId peer);

  const std::function<void(ReplicaId)> refused_;
  const std::function<void(ReplicaId)> welcomed_;
  std::map<ReplicaId, One> members_;
  std::uint64_t starts_ = 0;
};

}  // namespace quorate::sim
