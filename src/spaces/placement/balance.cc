#include "spaces/placement/balance.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace quorate::fleet {
namespace {

// A fleet that has less is taken to have this much: the difference between next to nothing and nothing moves nobody.
constexpr double kLoadMin = 1'000;
constexpr double kBytesMin = 256 << 20;
constexpr double kWorthIt = 1.25;  // of its weight, by which two nodes must differ

struct Weighed {
  coord::Space space;
  ReplicaId leader;  // a copy
  double as_leader = 0;
  double replica_weight = 0;
};
using Burdens = std::map<coord::NodeTag, double>;

std::vector<Weighed> Weigh(const std::map<GroupId, coord::Space>& spaces, const Reports& reports) {
  std::vector<std::pair<const coord::Space*, const ReplicaReport*>> led;
  double load = 0, bytes = 0;
  for (const auto& [group, space] : spaces) {
    const ReplicaReport* report = Foremost(reports, group);
    if (report == nullptr || !report->leads || space.phase != coord::Space::Phase::kServing) continue;
    led.emplace_back(&space, report);
    load += static_cast<double>(report->load);
    bytes += static_cast<double>(report->size_bytes);
  }
  std::vector<Weighed> all;
  for (const auto& [space, report] : led) {
    const double as_leader =
        1 / static_cast<double>(led.size()) + static_cast<double>(report->load) / std::max(load, kLoadMin);
    all.push_back({*space, report->replica, as_leader,
                   as_leader + static_cast<double>(report->size_bytes) / std::max(bytes, kBytesMin)});
  }
  return all;
}

// Takes `weight` from `from` to the lightest node that `may` have it, if that is worth it. Null: it stays.
const NodeFacts* Shift(double weight, ReplicaId from, const Nodes& nodes, Burdens& burdens,
                       const std::function<bool(const NodeFacts&)>& may) {
  const NodeFacts* to = nullptr;
  double below = burdens[coord::NodeTagOf(from)] - kWorthIt * weight;
  for (const NodeFacts& node : nodes) {
    if (burdens[coord::NodeTagOf(node.id)] >= below || !may(node)) continue;
    below = burdens[coord::NodeTagOf(node.id)];
    to = &node;
  }
  if (to == nullptr) return nullptr;
  burdens[coord::NodeTagOf(from)] -= weight;
  burdens[coord::NodeTagOf(to->id)] += weight;
  return to;
}

bool CrowdsAZone(const coord::Space& space, const NodeFacts& from, const NodeFacts& to, const Nodes& nodes) {
  return !to.zone.empty() && to.zone != from.zone && std::ranges::any_of(nodes, [&](const NodeFacts& other) {
    return other.zone == to.zone && coord::ReplicaOnNode(other.id, space.wanted);
  });
}

void SpreadReplicas(std::vector<Weighed>& all, const Nodes& nodes, std::vector<PlannedMove>* moves) {
  Burdens burdens;
  for (const Weighed& one : all) {
    for (const ReplicaId replica : one.space.wanted) burdens[coord::NodeTagOf(replica)] += one.replica_weight;
  }
  std::ranges::stable_sort(all, std::greater(), &Weighed::replica_weight);
  for (Weighed& one : all) {
    if (one.space.moving()) continue;
    std::vector<ReplicaId> replicas = one.space.wanted;
    std::ranges::stable_sort(replicas, std::greater(), [&](ReplicaId replica) { return burdens[coord::NodeTagOf(replica)]; });
    for (const ReplicaId replica : replicas) {
      const NodeFacts* from = FindNode(nodes, replica);
      if (from == nullptr) continue;
      const NodeFacts* to = Shift(one.replica_weight, replica, nodes, burdens, [&](const NodeFacts& node) {
        return Fits(one.space, node, replica, nodes).ok() && !CrowdsAZone(one.space, *from, node, nodes);
      });
      if (to == nullptr) continue;
      moves->push_back({one.space.group, from->id, to->id});
      MoveReplica(one.space, replica, to->id);
      if (one.leader == replica) one.leader = one.space.wanted.front();  // as members::Reconfiguration tries first
    }
  }
}

void SpreadLeaders(std::vector<Weighed>& all, const Nodes& nodes, std::vector<PlannedMove>* moves) {
  Burdens burdens;
  for (const Weighed& one : all) burdens[coord::NodeTagOf(one.leader)] += one.as_leader;
  std::ranges::stable_sort(all, std::greater(), &Weighed::as_leader);
  std::map<GroupId, PlannedMove> planned;
  for (bool moved = true; std::exchange(moved, false);) {  // one that has moved makes room for those before it
    for (Weighed& one : all) {
      const NodeFacts* from = FindNode(nodes, one.leader);
      if (from == nullptr) continue;
      const NodeFacts* to = Shift(one.as_leader, one.leader, nodes, burdens, [&](const NodeFacts& node) {
        return node.reachable && !node.draining && coord::ReplicaOnNode(node.id, one.space.wanted);
      });
      if (to == nullptr) continue;
      moved = true;
      one.leader = coord::ReplicaOnNode(to->id, one.space.wanted);
      planned.try_emplace(one.space.group, PlannedMove{one.space.group, from->id, {}, true}).first->second.to = to->id;
    }
  }
  for (const auto& [group, move] : planned) {
    if (move.from != move.to) moves->push_back(move);
  }
}

}  // namespace

std::vector<PlannedMove> PlanBalance(const std::map<GroupId, coord::Space>& spaces, const Nodes& nodes,
                                     const Reports& reports) {
  std::vector<Weighed> all = Weigh(spaces, reports);
  std::vector<PlannedMove> moves;
  SpreadReplicas(all, nodes, &moves);
  SpreadLeaders(all, nodes, &moves);
  return moves;
}

}  // namespace quorate::fleet
