#include "spaces/placement/balance.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace quorate::spaces {
namespace {

// Lower bounds for the cluster's totals, so that tiny differences in an almost idle or empty cluster move nothing.
constexpr double kLoadMin = 1'000;
constexpr double kBytesMin = 256 << 20;
constexpr double kImbalanceFactor = 1.25;  // Two nodes must differ by this multiple of a space's weight.

struct WeightedSpace {
  coord::Space space;
  ReplicaId leader;
  double leader_weight = 0;
  double replica_weight = 0;
};
using NodeWeights = std::map<coord::NodeTag, double>;

std::vector<WeightedSpace> ComputeWeights(const std::map<GroupId, coord::Space>& spaces, const Reports& reports) {
  std::vector<std::pair<const coord::Space*, const ReplicaReport*>> with_leader;
  double load = 0, bytes = 0;
  for (const auto& [group, space] : spaces) {
    const ReplicaReport* report = MostAuthoritativeReport(reports, group);
    if (report == nullptr || !report->is_leader || space.phase != coord::Space::Phase::kServing) continue;
    with_leader.emplace_back(&space, report);
    load += static_cast<double>(report->load);
    bytes += static_cast<double>(report->size_bytes);
  }
  std::vector<WeightedSpace> weighted;
  for (const auto& [space, report] : with_leader) {
    const double leader_weight =
        1 / static_cast<double>(with_leader.size()) + static_cast<double>(report->load) / std::max(load, kLoadMin);
    weighted.push_back({*space, report->replica, leader_weight,
                        leader_weight + static_cast<double>(report->size_bytes) / std::max(bytes, kBytesMin)});
  }
  return weighted;
}

// Moves `weight` from `from` to the lightest eligible node, and returns that node. Returns null if no node is light
// enough to justify the move.
const NodeInfo* ShiftWeight(double weight, coord::NodeTag from, const Nodes& nodes, NodeWeights& node_weights,
                            const std::function<bool(const NodeInfo&)>& eligible) {
  const NodeInfo* to = nullptr;
  double threshold = node_weights[from] - kImbalanceFactor * weight;
  for (const NodeInfo& node : nodes) {
    if (node_weights[node.id] >= threshold || !eligible(node)) continue;
    threshold = node_weights[node.id];
    to = &node;
  }
  if (to == nullptr) return nullptr;
  node_weights[from] -= weight;
  node_weights[to->id] += weight;
  return to;
}

bool TargetZoneHasReplica(const coord::Space& space, const NodeInfo& from, const NodeInfo& to, const Nodes& nodes) {
  return !to.zone.empty() && to.zone != from.zone && std::ranges::any_of(nodes, [&](const NodeInfo& other) {
    return other.zone == to.zone && coord::ReplicaOnNode(other.id, space.desired);
  });
}

void SpreadReplicas(std::vector<WeightedSpace>& weighted, const Nodes& nodes, std::vector<PlannedMove>* moves) {
  NodeWeights node_weights;
  for (const WeightedSpace& entry : weighted) {
    for (const ReplicaId replica : entry.space.desired) node_weights[replica] += entry.replica_weight;
  }
  std::ranges::stable_sort(weighted, std::greater(), &WeightedSpace::replica_weight);
  for (WeightedSpace& entry : weighted) {
    if (entry.space.moving()) continue;
    std::vector<ReplicaId> replicas = entry.space.desired;
    std::ranges::stable_sort(replicas, std::greater(), [&](ReplicaId replica) { return node_weights[replica]; });
    for (const ReplicaId replica : replicas) {
      const NodeInfo* from = FindNode(nodes, replica);
      if (from == nullptr) continue;
      const NodeInfo* to = ShiftWeight(entry.replica_weight, replica, nodes, node_weights, [&](const NodeInfo& node) {
        return CheckEligible(entry.space, node, replica, nodes).ok() && node.role != coord::NodeRole::kTieBreaker &&
               !TargetZoneHasReplica(entry.space, *from, node, nodes);
      });
      if (to == nullptr) continue;
      moves->push_back({entry.space.group, from->id, to->id});
      MoveReplica(entry.space, replica, to->id);
      if (entry.leader == replica)
        entry.leader = entry.space.desired.front();  // members::Reconfiguration tries this one first.
    }
  }
}

void SpreadLeaders(std::vector<WeightedSpace>& weighted, const Nodes& nodes, std::vector<PlannedMove>* moves) {
  NodeWeights node_weights;
  for (const WeightedSpace& entry : weighted) node_weights[entry.leader] += entry.leader_weight;
  std::ranges::stable_sort(weighted, std::greater(), &WeightedSpace::leader_weight);
  std::map<GroupId, PlannedMove> planned;
  for (bool moved = true; std::exchange(moved, false);) {  // A move can enable moves of earlier entries.
    for (WeightedSpace& entry : weighted) {
      const NodeInfo* from = FindNode(nodes, entry.leader);
      if (from == nullptr) continue;
      const NodeInfo* to =
          ShiftWeight(entry.leader_weight, entry.leader, nodes, node_weights, [&](const NodeInfo& node) {
            return node.reachable && !node.degraded && !node.draining &&
                   coord::ReplicaOnNode(node.id, entry.space.desired) &&
                   LeaderRank(node, entry.space.leader_zones) <= LeaderRank(*from, entry.space.leader_zones);
          });
      if (to == nullptr) continue;
      moved = true;
      entry.leader = coord::ReplicaOnNode(to->id, entry.space.desired);
      planned.try_emplace(entry.space.group, PlannedMove{entry.space.group, from->id, {}, true}).first->second.to =
          to->id;
    }
  }
  for (const auto& [group, move] : planned) {
    if (move.from != move.to) moves->push_back(move);
  }
}

}  // namespace

std::vector<PlannedMove> PlanBalance(const std::map<GroupId, coord::Space>& spaces, const Nodes& nodes,
                                     const Reports& reports) {
  std::vector<WeightedSpace> weighted = ComputeWeights(spaces, reports);
  std::vector<PlannedMove> moves;
  SpreadReplicas(weighted, nodes, &moves);
  SpreadLeaders(weighted, nodes, &moves);
  return moves;
}

}  // namespace quorate::spaces
