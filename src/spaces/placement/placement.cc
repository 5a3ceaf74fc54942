#include "spaces/placement/placement.h"

#include <algorithm>
#include <tuple>

namespace quorate::fleet {
namespace {

// Another order of the nodes for each space, so that those which are placed at one moment do not choose alike.
std::uint64_t Lot(GroupId group, ReplicaId node) {
  constexpr std::uint64_t kOdd = 0x9e3779b97f4a7c15;
  const std::uint64_t mixed = (group.value ^ (node.value * kOdd)) * kOdd;
  return (mixed ^ (mixed >> 32)) * kOdd;
}

std::size_t ReplicasInZone(const coord::Space& space, const std::string& zone, ReplicaId but, const Nodes& nodes) {
  return std::ranges::count_if(space.wanted, [&](ReplicaId replica) {
    const NodeFacts* node = FindNode(nodes, replica);
    return replica != but && node != nullptr && !zone.empty() && node->zone == zone;
  });
}

// Empty: nothing speaks against it.
std::string_view Against(const coord::Space& space, const NodeFacts& node, ReplicaId instead_of, const Nodes& nodes) {
  if (node.name.empty()) return "has never started";
  if (node.draining) return "is being emptied";
  if (!space.nodes.empty() && std::ranges::count(space.nodes, node.name) == 0) return "is not among the space's nodes";
  if (!space.distinct_zones) return {};
  if (node.zone.empty()) return "is in no zone";
  return ReplicasInZone(space, node.zone, instead_of, nodes) == 0 ? "" : "is in a zone that has a copy";
}

// Zones are kept apart also where the space does not insist.
const NodeFacts* BestNode(const coord::Space& space, ReplicaId instead_of, const Nodes& nodes) {
  const auto rank = [&](const NodeFacts& node) {
    return std::tuple(!node.reachable || node.quarantined, ReplicasInZone(space, node.zone, instead_of, nodes), node.replica_count,
                      Lot(space.group, node.id));
  };
  const NodeFacts* best = nullptr;
  for (const NodeFacts& node : nodes) {
    if (coord::ReplicaOnNode(node.id, space.placed()) || !Against(space, node, instead_of, nodes).empty()) continue;
    if (best == nullptr || rank(node) < rank(*best)) best = &node;
  }
  return best;
}

void InsertSorted(std::vector<ReplicaId>& ids, ReplicaId id) {
  ids.insert(std::ranges::upper_bound(ids, id), id);
}

void GiveUp(coord::Space& space, ReplicaId replica) {
  std::erase(space.wanted, replica);
  InsertSorted(space.leaving, replica);
}

bool IsMisplaced(const coord::Space& space, ReplicaId replica, const Nodes& nodes) {
  const NodeFacts* node = FindNode(nodes, replica);
  return node == nullptr || node->dead || !Against(space, *node, replica, nodes).empty();
}

ReplicaId LeastMissed(const coord::Space& space, const Nodes& nodes) {
  return *std::ranges::max_element(space.wanted, {}, [&](ReplicaId replica) {
    const NodeFacts* node = FindNode(nodes, replica);
    return std::tuple(IsMisplaced(space, replica, nodes), node == nullptr || !node->reachable,
                      !std::ranges::binary_search(space.voters, replica), node == nullptr ? 0 : node->replica_count);
  });
}

Status Fill(coord::Space& space, const Nodes& nodes) {
  space.generation = 1;
  space.wanted.clear();
  space.leaving.clear();
  while (space.wanted.size() < space.replica_count) {
    const NodeFacts* node = BestNode(space, {}, nodes);
    if (node == nullptr) {
      return Status::FailedPrecondition("quorate: space " + space.name + " wants " + std::to_string(space.replica_count) +
                                        (space.distinct_zones ? " zones" : " nodes") + " for its copies, and " +
                                        std::to_string(space.wanted.size()) + " can take one (quorate space nodes)");
    }
    InsertSorted(space.wanted, coord::MakeReplicaId(node->id, space.generation));
  }
  return Status::Ok();
}

}  // namespace

const NodeFacts* FindNode(const Nodes& nodes, ReplicaId node_or_replica) {
  for (const NodeFacts& node : nodes) {
    if (coord::NodeTagOf(node.id) == coord::NodeTagOf(node_or_replica)) return &node;
  }
  return nullptr;
}

bool IsMajorityReachable(const std::vector<ReplicaId>& replicas, const Nodes& nodes) {
  const auto reachable_count = std::ranges::count_if(replicas, [&](ReplicaId replica) {
    const NodeFacts* node = FindNode(nodes, replica);
    return node != nullptr && node->reachable;
  });
  return 2 * reachable_count > std::ssize(replicas);
}

Status Fits(const coord::Space& space, const NodeFacts& node, ReplicaId instead_of, const Nodes& nodes) {
  std::string_view against = Against(space, node, instead_of, nodes);
  if (node.quarantined) against = "is quarantined";
  if (!node.reachable) against = "cannot be reached";
  if (coord::ReplicaOnNode(node.id, space.placed())) against = "has a copy already";
  if (against.empty()) return Status::Ok();
  return Status::FailedPrecondition("quorate: node " + node.name + " " + std::string(against));
}

Status CheckCapacity(const coord::Space& space, const Nodes& nodes) {
  coord::Space anew = space;
  return Fill(anew, nodes);
}

Status PlaceFirst(coord::Space& space, const Nodes& nodes) {
  RETURN_IF_ERROR(Fill(space, nodes));
  space.first = space.voters = space.wanted;
  if (IsMajorityReachable(space.wanted, nodes)) return Status::Ok();
  return Status::FailedPrecondition("quorate: too few of the nodes for space " + space.name + " can be reached");
}

void MoveReplica(coord::Space& space, ReplicaId replica, ReplicaId to_node) {
  GiveUp(space, replica);
  InsertSorted(space.wanted, coord::MakeReplicaId(to_node, ++space.generation));
}

bool FixPlacement(coord::Space& space, Nodes& nodes) {
  const std::vector<ReplicaId> before = space.wanted;
  const auto add = [&](ReplicaId instead_of) {
    const NodeFacts* node = BestNode(space, instead_of, nodes);
    if (node == nullptr || !node->reachable || node->quarantined) return false;
    InsertSorted(space.wanted, coord::MakeReplicaId(node->id, space.generation + 1));
    return true;
  };
  while (space.wanted.size() > space.replica_count) GiveUp(space, LeastMissed(space, nodes));
  for (const ReplicaId replica : std::vector(space.wanted)) {
    if (IsMisplaced(space, replica, nodes) && add(replica)) GiveUp(space, replica);
  }
  while (space.wanted.size() < space.replica_count && add({})) {
  }
  if (space.wanted == before) return false;
  ++space.generation;
  for (NodeFacts& node : nodes) {
    if (coord::ReplicaOnNode(node.id, space.wanted)) ++node.replica_count;
    if (coord::ReplicaOnNode(node.id, before)) --node.replica_count;
  }
  return true;
}

}  // namespace quorate::fleet
