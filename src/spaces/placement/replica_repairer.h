// ReplicaRepairer acts on the leader of the system group. It chooses a new node for each replica whose node is dead,
// removed or draining, and for spaces whose placement settings changed. It starts no move while `moves_at_once` moves
// are active.
//
// Every node tracks how long its peers have been silent, because it may become the leader. A restart resets those
// times. Runs on the main thread.
#pragma once

#include <cstdint>
#include <map>

#include "base/lifetime_guard.h"
#include "spaces/placement/placement.h"
#include "spaces/replicas/space_context.h"

namespace quorate::spaces {

class ReplicaRepairer {
 public:
  explicit ReplicaRepairer(SpaceContext& context) : context_(context) {}
  void Tick();  // Call about every 100 ms.
  Nodes nodes() const;
  Nodes Members() const;  // Like nodes(), but without replica_count.
  // Counts the moving spaces that can make progress. A space whose quorum or new replica is unreachable is not counted,
  // so it does not block other moves.
  std::size_t CountActiveMoves(const Nodes& nodes) const;
  bool CanMakeProgress(const coord::Space& space, const Nodes& nodes) const;

 private:
  void RunRepairPass();
  void DropRemovedNodes(coord::Space space, const Nodes& nodes);
  Done TrackProposal();

  SpaceContext& context_;
  Nodes last_pass_members_;
  std::uint64_t last_pass_changes_ = 0;
  std::size_t pending_proposals_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces
