// Lives: what simulated members remember of each other's lives (env/incarnation_tracker.h), as TcpTransport keeps it
// for real ones. So a member that was set back is refused.
//
// Owned by Cluster, in runs where members may be set back; told by Network what passes. Thread rule: one thread. What a
// member has noted outlives its crash, what it was told since does not.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "base/ids.h"
#include "env/incarnation_tracker.h"

namespace quorate::sim {

class RollbackDetector {
 public:
  // `refused`: a running member was told that it was set back. `welcomed`: another one has a link with it. Called from
  // the network's tasks.
  RollbackDetector(std::function<void(ReplicaId)> on_rejected, std::function<void(ReplicaId)> on_accepted)
      : on_rejected_(std::move(on_rejected)), on_accepted_(std::move(on_accepted)) {}

  // A process of the member begins; `position` until End.
  void OnStart(ReplicaId member, const env::IncarnationInfo& info, std::function<std::uint64_t()> position);
  void OnStop(ReplicaId member);

  // Whether the two, both running, have nothing against each other.
  bool MayLink(ReplicaId a, ReplicaId b);
  void OnLinked(ReplicaId observer, ReplicaId peer);
  // Its core says that `peer` has lost what was durable.
  void MarkRolledBack(ReplicaId observer, ReplicaId peer);
  std::uint64_t PositionOf(ReplicaId member) const;
  void OnPosition(ReplicaId observer, ReplicaId peer, std::uint64_t position);
  // What all have been told is noted.
  void PersistAll();
  // `at` has noted, for good, that the member is further than `position`.
  bool HasRecordedBeyond(ReplicaId observer, ReplicaId member, std::uint64_t position) const;

 private:
  struct MemberState {
    env::KnownPeers persisted;
    env::IncarnationTracker tracker;
    env::IncarnationInfo info;
    std::function<std::uint64_t()> position;  // empty: it does not run
  };

  bool Accepts(ReplicaId observer, ReplicaId peer);

  const std::function<void(ReplicaId)> on_rejected_;
  const std::function<void(ReplicaId)> on_accepted_;
  std::map<ReplicaId, MemberState> members_;
  std::uint64_t starts_ = 0;
};

}  // namespace quorate::sim
