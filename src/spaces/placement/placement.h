// Placement: on which nodes a space's copies are to be.
//
// For Keeper and Admin. Plain functions of the table and the nodes, no thread rule.
//
// Invariants:
//  1. A copy is given up only for another, or because fewer were asked for.
//  2. A new copy goes where Fits says, to the node with the fewest.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "coord/space/types.h"

namespace quorate::spaces {

struct NodeInfo {
  ReplicaId id;
  std::string name;  // empty: it has never started
  std::string zone;
  bool reachable = true;
  bool dead = false;  // not heard for FleetPolicy::replace_after_ms
  bool draining = false;
  std::uint64_t replica_count = 0;  // wanted there
  bool quarantined = false;         // Its replica of the system group is, so it starts no new replica.
  friend bool operator==(const NodeInfo&, const NodeInfo&) = default;
};
using Nodes = std::vector<NodeInfo>;

const NodeInfo* FindNode(const Nodes& nodes, ReplicaId node_or_replica);  // null: it is no member
bool IsMajorityReachable(const std::vector<ReplicaId>& replicas, const Nodes& nodes);

// Whether `node` may have a copy beside the wanted ones but `instead_of`; if not, why.
Status CheckEligible(const coord::Space& space, const NodeInfo& node, ReplicaId replaced, const Nodes& nodes);
// Whether there are nodes enough for what it asks, heard or not.
Status CheckCapacity(const coord::Space& space, const Nodes& nodes);

// Each makes the space's next generation.
Status PlaceInitialReplicas(coord::Space& space, const Nodes& nodes);
void MoveReplica(coord::Space& space, ReplicaId replica, ReplicaId to_node);
// Towards what it asks for, as far as the nodes allow now; their `copies` follow. False: it is as before.
bool FixPlacement(coord::Space& space, Nodes& nodes);

}  // namespace quorate::spaces
