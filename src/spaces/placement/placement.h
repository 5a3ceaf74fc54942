// Pure functions that choose the nodes for a space's replicas.
//
// Invariants:
//  1. A replica is removed only together with adding its replacement, or because fewer replicas were requested.
//  2. A new replica goes to an eligible node. Healthy nodes are preferred, then zones with fewer replicas of the
//     space, then nodes with fewer replicas overall. A tie-breaker is the last choice within its rank of zones.
//  3. A node whose role never votes has only read replicas, and no other node has any.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "coord/space/types.h"

namespace quorate::spaces {

struct NodeInfo {
  NodeId id;
  std::string name;  // Empty if the node has never started.
  std::string zone;
  bool reachable = true;
  bool dead = false;  // Silent for PlacementPolicy::replace_after_ms.
  bool draining = false;
  std::uint64_t replica_count = 0;  // The desired replicas on this node, over all spaces.
  bool quarantined = false;         // Its system group replica is quarantined, so it starts no new replica.
  coord::NodeRole role = coord::NodeRole::kRegular;
  bool is_learner = false;  // It does not vote in the system group.
  bool degraded = false;    // Its disk hangs, or it is full; see DiskMonitor and CapacityMonitor.

  bool healthy() const { return reachable && !quarantined && !degraded; }
  friend bool operator==(const NodeInfo&, const NodeInfo&) = default;
};
using Nodes = std::vector<NodeInfo>;

const NodeInfo* FindNode(const Nodes& nodes, coord::NodeTag node);  // Null if the node is not a member.
bool IsMajorityReachable(const std::vector<ReplicaId>& replicas, const Nodes& nodes);

// Ranks `node` as the leader of a space that prefers `leader_zones`. A lower rank is better.
std::size_t LeaderRank(const NodeInfo& node, const std::vector<std::string>& leader_zones);

// Returns ok if `node` may receive a replica of `space` in place of `replaced`. Otherwise the error gives the reason.
Status CheckEligible(const coord::Space& space, const NodeInfo& node, ReplicaId replaced, const Nodes& nodes);
// Returns ok if there are enough nodes for the space's placement settings. Unreachable nodes count too.
Status CheckCapacity(const coord::Space& space, const Nodes& nodes);

// Each of the following functions advances the space's generation when it changes the placement.
Status PlaceInitialReplicas(coord::Space& space, const Nodes& nodes);
void MoveReplica(coord::Space& space, ReplicaId replica, NodeId to_node);
// Moves the placement toward the space's settings, as far as the nodes currently allow, and updates replica_count in
// `nodes`. Returns false if nothing changed.
bool FixPlacement(coord::Space& space, Nodes& nodes);

}  // namespace quorate::spaces
