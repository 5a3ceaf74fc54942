#include "spaces/placement/placement.h"

#include <algorithm>
#include <tuple>

#include "base/bug.h"
#include "base/check.h"

namespace quorate::spaces {
namespace {

// Orders the nodes differently for each space, so that spaces placed at the same time do not all pick the same nodes.
std::uint64_t Shuffled(GroupId group, NodeId node) {
  constexpr std::uint64_t kMultiplier = 0x9e3779b97f4a7c15;
  const std::uint64_t mixed = (group.value ^ (node.value * kMultiplier)) * kMultiplier;
  return (mixed ^ (mixed >> 32)) * kMultiplier;
}

std::size_t ReplicasInZone(const coord::Space& space, const std::string& zone, ReplicaId excluded, const Nodes& nodes) {
  return std::ranges::count_if(space.desired, [&](ReplicaId replica) {
    const NodeInfo* node = FindNode(nodes, replica);
    return replica != excluded && node != nullptr && !zone.empty() && node->zone == zone;
  });
}

bool AllowsNode(const coord::Space& space, const NodeInfo& node) {
  return space.nodes.empty() || std::ranges::count(space.nodes, node.name) != 0;
}

// Returns why `node` cannot hold a replica of `space`, or an empty string if it can.
std::string_view RejectionReason(const coord::Space& space, const NodeInfo& node, ReplicaId replaced,
                                 const Nodes& nodes) {
  if (node.name.empty()) return "has never started";
  if (node.draining) return "is being emptied";
  if (coord::NeverVotes(node.role)) return "holds only read replicas";
  if (!AllowsNode(space, node)) return "is not among the space's nodes";
  if (!space.distinct_zones) return {};
  if (node.zone.empty()) return "is in no zone";
  return ReplicasInZone(space, node.zone, replaced, nodes) == 0 ? "" : "is in a zone that has a copy";
}

// Prefers distinct zones even if the space does not require them.
const NodeInfo* BestNode(const coord::Space& space, ReplicaId replaced, const Nodes& nodes) {
  const auto rank = [&](const NodeInfo& node) {
    return std::tuple(!node.healthy(), ReplicasInZone(space, node.zone, replaced, nodes),
                      node.role == coord::NodeRole::kTieBreaker, node.replica_count, Shuffled(space.group, node.id));
  };
  const NodeInfo* best = nullptr;
  for (const NodeInfo& node : nodes) {
    if (coord::ReplicaOnNode(node.id, space.placed()) || !RejectionReason(space, node, replaced, nodes).empty())
      continue;
    if (best == nullptr || rank(node) < rank(*best)) best = &node;
  }
  return best;
}

void InsertSorted(std::vector<ReplicaId>& ids, ReplicaId id) {
  ids.insert(std::ranges::upper_bound(ids, id), id);
}

void MarkLeaving(coord::Space& space, ReplicaId replica) {
  std::erase(space.desired, replica);
  InsertSorted(space.leaving, replica);
}

bool IsMisplaced(const coord::Space& space, ReplicaId replica, const Nodes& nodes) {
  const NodeInfo* node = FindNode(nodes, replica);
  return node == nullptr || node->dead || !RejectionReason(space, *node, replica, nodes).empty();
}

// If `replica` is the target of a move and its node is dead or removed, makes a leaving replica desired again in its
// place. A leaving replica occupies its node until the move ends, and the move may be waiting for `replica`.
bool KeepLeavingReplica(coord::Space& space, ReplicaId replica, const Nodes& nodes) {
  if (std::ranges::binary_search(space.voters, replica)) return false;
  if (const NodeInfo* node = FindNode(nodes, replica); node != nullptr && !node->dead) return false;
  const auto kept = std::ranges::find_if(space.leaving, [&](ReplicaId leaving) {
    const NodeInfo* node = FindNode(nodes, leaving);
    return node != nullptr && node->healthy() && RejectionReason(space, *node, replica, nodes).empty();
  });
  if (kept == space.leaving.end()) return false;
  InsertSorted(space.desired, *kept);
  space.leaving.erase(kept);
  return true;
}

ReplicaId ChooseReplicaToRemove(const coord::Space& space, const Nodes& nodes) {
  return *std::ranges::max_element(space.desired, {}, [&](ReplicaId replica) {
    const NodeInfo* node = FindNode(nodes, replica);
    return std::tuple(IsMisplaced(space, replica, nodes), node == nullptr || !node->reachable || node->degraded,
                      !std::ranges::binary_search(space.voters, replica), node == nullptr ? 0 : node->replica_count);
  });
}

// Returns a replica that could move to a zone with fewer replicas of the space, or 0. After a site was lost for long,
// another site has a majority of the replicas, and the space would not survive the loss of that one.
ReplicaId FindCrowdedReplica(const coord::Space& space, const Nodes& nodes) {
  if (space.moving() || QUORATE_BUG(replicas_stay_in_one_site)) return {};
  for (const ReplicaId replica : space.desired) {
    const NodeInfo* from = FindNode(nodes, replica);
    const NodeInfo* to = BestNode(space, replica, nodes);
    if (from == nullptr || to == nullptr || (to->zone.empty() && to->role != coord::NodeRole::kTieBreaker)) continue;
    if (ReplicasInZone(space, to->zone, replica, nodes) < ReplicasInZone(space, from->zone, replica, nodes))
      return replica;
  }
  return {};
}

bool WantsReader(const coord::Space& space, const NodeInfo& node) {
  return coord::NeverVotes(node.role) && !node.draining &&
         (node.role == coord::NodeRole::kStandby || AllowsNode(space, node));
}

// A read replica needs no successor and no vote, so it is dropped at once. It stays on a dead node, which may return.
void FixReaders(coord::Space& space, const Nodes& nodes) {
  std::erase_if(space.readers, [&](ReplicaId reader) {
    const NodeInfo* node = FindNode(nodes, reader);
    return node == nullptr || !WantsReader(space, *node);
  });
  for (const NodeInfo& node : nodes) {
    if (WantsReader(space, node) && node.healthy() && !coord::ReplicaOnNode(node.id, space.placed()))
      InsertSorted(space.readers, coord::MakeReplicaId(node.id, space.generation + 1));
  }
}

Status PlaceFromScratch(coord::Space& space, const Nodes& nodes) {
  space.generation = 1;
  space.desired.clear();
  space.leaving.clear();
  space.readers.clear();
  while (space.desired.size() < space.replica_count) {
    const NodeInfo* node = BestNode(space, {}, nodes);
    if (node == nullptr) {
      return Status::FailedPrecondition("quorate: space " + space.name + " wants " +
                                        std::to_string(space.replica_count) +
                                        (space.distinct_zones ? " zones" : " nodes") + " for its copies, and " +
                                        std::to_string(space.desired.size()) + " can take one (quorate space nodes)");
    }
    InsertSorted(space.desired, coord::MakeReplicaId(node->id, space.generation));
  }
  return Status::Ok();
}

}  // namespace

const NodeInfo* FindNode(const Nodes& nodes, coord::NodeTag tag) {
  for (const NodeInfo& node : nodes) {
    if (coord::IsSameNode(node.id, tag)) return &node;
  }
  return nullptr;
}

bool IsMajorityReachable(const std::vector<ReplicaId>& replicas, const Nodes& nodes) {
  const auto reachable_count = std::ranges::count_if(replicas, [&](ReplicaId replica) {
    const NodeInfo* node = FindNode(nodes, replica);
    return node != nullptr && node->reachable;
  });
  return 2 * reachable_count > std::ssize(replicas);
}

std::size_t LeaderRank(const NodeInfo& node, const std::vector<std::string>& leader_zones) {
  if (node.role == coord::NodeRole::kTieBreaker) return leader_zones.size() + 1;
  return std::ranges::find(leader_zones, node.zone) - leader_zones.begin();
}

Status CheckEligible(const coord::Space& space, const NodeInfo& node, ReplicaId replaced, const Nodes& nodes) {
  std::string_view rejection = RejectionReason(space, node, replaced, nodes);
  const NodeInfo* from = FindNode(nodes, replaced);
  const bool could_stay =
      from != nullptr && from->healthy() && !from->zone.empty() && !IsMisplaced(space, replaced, nodes);
  if (rejection.empty() && could_stay &&
      ReplicasInZone(space, node.zone, replaced, nodes) > ReplicasInZone(space, from->zone, replaced, nodes))
    rejection = "is in a zone with more of the space's replicas, so the move would be undone: use space update --on";
  if (node.degraded) rejection = "is degraded, or lacks memory or disk space";
  if (node.quarantined) rejection = "is quarantined";
  if (!node.reachable) rejection = "cannot be reached";
  if (coord::ReplicaOnNode(node.id, space.placed())) rejection = "has a copy already";
  if (rejection.empty()) return Status::Ok();
  return Status::FailedPrecondition("quorate: node " + node.name + " " + std::string(rejection));
}

Status CheckCapacity(const coord::Space& space, const Nodes& nodes) {
  coord::Space trial = space;
  return PlaceFromScratch(trial, nodes);
}

Status PlaceInitialReplicas(coord::Space& space, const Nodes& nodes) {
  RETURN_IF_ERROR(PlaceFromScratch(space, nodes));
  space.initial_voters = space.voters = space.desired;
  if (IsMajorityReachable(space.desired, nodes)) return Status::Ok();
  return Status::FailedPrecondition("quorate: too few of the nodes for space " + space.name + " can be reached");
}

void MoveReplica(coord::Space& space, ReplicaId replica, NodeId to_node) {
  MarkLeaving(space, replica);
  InsertSorted(space.desired, coord::MakeReplicaId(to_node, ++space.generation));
}

bool FixPlacement(coord::Space& space, Nodes& nodes) {
  const std::vector<ReplicaId> before = space.desired, readers_before = space.readers;
  const auto add = [&](ReplicaId replaced) {
    const NodeInfo* node = BestNode(space, replaced, nodes);
    if (node == nullptr || !node->healthy()) return false;
    CHECK(!coord::NeverVotes(node->role) && !coord::ReplicaOnNode(node->id, space.placed())) << node->name;
    InsertSorted(space.desired, coord::MakeReplicaId(node->id, space.generation + 1));
    return true;
  };
  while (space.desired.size() > space.replica_count) MarkLeaving(space, ChooseReplicaToRemove(space, nodes));
  for (const ReplicaId replica : std::vector(space.desired)) {
    if (IsMisplaced(space, replica, nodes) && (add(replica) || KeepLeavingReplica(space, replica, nodes)))
      MarkLeaving(space, replica);
  }
  while (space.desired.size() < space.replica_count && add({})) {
  }
  if (const ReplicaId crowded = FindCrowdedReplica(space, nodes); crowded && add(crowded)) MarkLeaving(space, crowded);
  FixReaders(space, nodes);
  if (space.desired == before && space.readers == readers_before) return false;
  ++space.generation;
  for (NodeInfo& node : nodes) {
    if (coord::ReplicaOnNode(node.id, space.desired)) ++node.replica_count;
    if (coord::ReplicaOnNode(node.id, before)) --node.replica_count;
  }
  return true;
}

}  // namespace quorate::spaces
