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
  double as_copy = 0;
};
using Burdens = std::map<coord::Seat, double>;

std::vector<Weighed> Weigh(const std::map<GroupId, coord::Space>& spaces, const Reports& reports) {
  std::vector<std::pair<const coord::Space*, const CopyReport*>> led;
  double load = 0, bytes = 0;
  for (const auto& [group, space] : spaces) {
    const CopyReport* report = Foremost(reports, group);
    if (report == nullptr || !report->leads || space.phase != coord::Space::Phase::kServing) continue;
    led.emplace_back(&space, report);
    load += static_cast<double>(report->load);
    bytes += static_cast<double>(report->size_bytes);
  }
  std::vector<Weighed> all;
  for (const auto& [space, report] : led) {
    const double as_leader =
        1 / static_cast<double>(led.size()) + static_cast<double>(report->load) / std::max(load, kLoadMin);
    all.push_back({*space, report->copy, as_leader,
                   as_leader + static_cast<double>(report->size_bytes) / std::max(bytes, kBytesMin)});
  }
  return all;
}

// Takes `weight` from `from` to the lightest node that `may` have it, if that is worth it. Null: it stays.
const NodeFacts* Shift(double weight, ReplicaId from, const Nodes& nodes, Burdens& burdens,
                       const std::function<bool(const NodeFacts&)>& may) {
  const NodeFacts* to = nullptr;
  double below = burdens[coord::SeatOf(from)] - kWorthIt * weight;
  for (const NodeFacts& node : nodes) {
    if (burdens[coord::SeatOf(node.id)] >= below || !may(node)) continue;
    below = burdens[coord::SeatOf(node.id)];
    to = &node;
  }
  if (to == nullptr) return nullptr;
  burdens[coord::SeatOf(from)] -= weight;
  burdens[coord::SeatOf(to->id)] += weight;
  return to;
}

bool CrowdsAZone(const coord::Space& space, const NodeFacts& from, const NodeFacts& to, const Nodes& nodes) {
  return !to.zone.empty() && to.zone != from.zone && std::ranges::any_of(nodes, [&](const NodeFacts& other) {
    return other.zone == to.zone && coord::CopyOn(other.id, space.wanted);
  });
}

void SpreadCopies(std::vector<Weighed>& all, const Nodes& nodes, std::vector<PlannedMove>* moves) {
  Burdens burdens;
  for (const Weighed& one : all) {
    for (const ReplicaId copy : one.space.wanted) burdens[coord::SeatOf(copy)] += one.as_copy;
  }
  std::ranges::stable_sort(all, std::greater(), &Weighed::as_copy);
  for (Weighed& one : all) {
    if (one.space.moving()) continue;
    std::vector<ReplicaId> copies = one.space.wanted;
    std::ranges::stable_sort(copies, std::greater(), [&](ReplicaId copy) { return burdens[coord::SeatOf(copy)]; });
    for (const ReplicaId copy : copies) {
      const NodeFacts* from = FindNode(nodes, copy);
      if (from == nullptr) continue;
      const NodeFacts* to = Shift(one.as_copy, copy, nodes, burdens, [&](const NodeFacts& node) {
        return Fits(one.space, node, copy, nodes).ok() && !CrowdsAZone(one.space, *from, node, nodes);
      });
      if (to == nullptr) continue;
      moves->push_back({one.space.group, from->id, to->id});
      MoveCopy(one.space, copy, to->id);
      if (one.leader == copy) one.leader = one.space.wanted.front();  // as members::Reconfiguration tries first
    }
  }
}

void SpreadLeaders(std::vector<Weighed>& all, const Nodes& nodes, std::vector<PlannedMove>* moves) {
  Burdens burdens;
  for (const Weighed& one : all) burdens[coord::SeatOf(one.leader)] += one.as_leader;
  std::ranges::stable_sort(all, std::greater(), &Weighed::as_leader);
  std::map<GroupId, PlannedMove> planned;
  for (bool moved = true; std::exchange(moved, false);) {  // one that has moved makes room for those before it
    for (Weighed& one : all) {
      const NodeFacts* from = FindNode(nodes, one.leader);
      if (from == nullptr) continue;
      const NodeFacts* to = Shift(one.as_leader, one.leader, nodes, burdens, [&](const NodeFacts& node) {
        return node.heard && !node.draining && coord::CopyOn(node.id, one.space.wanted);
      });
      if (to == nullptr) continue;
      moved = true;
      one.leader = coord::CopyOn(to->id, one.space.wanted);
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
  SpreadCopies(all, nodes, &moves);
  SpreadLeaders(all, nodes, &moves);
  return moves;
}

}  // namespace quorate::fleet
