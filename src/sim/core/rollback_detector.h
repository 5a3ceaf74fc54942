// RollbackDetector makes the simulated network reject a member that restarted with an older data directory. It keeps an
// env::IncarnationTracker for each member, as TcpTransport does in a real node.
//
// A member's persisted knowledge of its peers survives a crash; anything it learned since then is lost. Not
// thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "base/ids.h"
#include "env/incarnation_tracker.h"

namespace quorate::sim {

class RollbackDetector {
 public:
  // `on_rejected` runs when a peer finds that a member was rolled back. `on_accepted` runs when a peer has linked with
  // a member. Both run synchronously, inside the method that causes them.
  RollbackDetector(std::function<void(ReplicaId)> on_rejected, std::function<void(ReplicaId)> on_accepted)
      : on_rejected_(std::move(on_rejected)), on_accepted_(std::move(on_accepted)) {}

  // Records the start of a member's process. `position` returns the member's durable log position, and must stay
  // callable until OnStop.
  void OnStart(ReplicaId member, const env::IncarnationInfo& info, std::function<std::uint64_t()> position);
  void OnStop(ReplicaId member);

  // Returns whether two running members accept each other's incarnation. Marks a rejected member as rolled back.
  bool MayLink(ReplicaId a, ReplicaId b);
  void OnLinked(ReplicaId observer, ReplicaId peer);
  // Records that `observer` has found that `peer` lost durable state.
  void MarkRolledBack(ReplicaId observer, ReplicaId peer);
  // Returns the member's durable log position, or zero if it is not running.
  std::uint64_t PositionOf(ReplicaId member) const;
  void OnPosition(ReplicaId observer, ReplicaId peer, std::uint64_t position);
  // Makes every running member persist what it knows about its peers.
  void PersistAll();
  // Returns whether `observer` has persisted a log position for `member` that is greater than `position`.
  bool HasRecordedBeyond(ReplicaId observer, ReplicaId member, std::uint64_t position) const;

 private:
  struct MemberState {
    env::KnownPeers persisted;
    env::IncarnationTracker tracker;
    env::IncarnationInfo info;
    std::function<std::uint64_t()> position;  // Empty while the member is not running.
  };

  bool Accepts(ReplicaId observer, ReplicaId peer);

  const std::function<void(ReplicaId)> on_rejected_;
  const std::function<void(ReplicaId)> on_accepted_;
  std::map<ReplicaId, MemberState> members_;
  std::uint64_t starts_ = 0;
};

}  // namespace quorate::sim
