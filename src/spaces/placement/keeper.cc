#include "spaces/placement/keeper.h"

#include <algorithm>
#include <utility>

#include "base/log.h"

namespace quorate::fleet {
namespace {

constexpr std::uint64_t kNsAMillisecond = 1'000'000;
constexpr std::uint64_t kWiltsAfterMs = 30'000;  // a restore whose node is silent

std::string NamesOf(const std::vector<ReplicaId>& replicas, const Nodes& nodes) {
  std::string names;
  for (const ReplicaId replica : replicas) {
    if (const NodeFacts* node = FindNode(nodes, replica)) names.append(names.empty() ? "" : ", ").append(node->name);
  }
  return names;
}

std::uint64_t SilentMs(const NodeFacts& node, const std::map<ReplicaId, std::uint64_t>& last_contact_ns,
                       std::uint64_t now_ns) {
  const auto last_contact = last_contact_ns.find(node.id);
  return node.reachable || last_contact == last_contact_ns.end() ? 0 : (now_ns - last_contact->second) / kNsAMillisecond;
}

}  // namespace

Nodes ReplicaRepairer::Members() const {
  const coord::PlacementPolicy& policy = context_.table().policy();
  Nodes nodes;
  for (const coord::MemberInfo& member : context_.first_group.machine().members()) {
    NodeFacts& node = nodes.emplace_back(NodeFacts{member.id, member.name, {}, context_.Hears(member.id)});
    const auto zone = std::ranges::find(policy.zones, member.name, &coord::NodeZone::node);
    if (zone != policy.zones.end()) node.zone = zone->zone;
    node.draining = std::ranges::count(policy.draining, member.id) != 0;
    node.quarantined = context_.quarantined_nodes.contains(member.id);
    node.dead = policy.replace_after_ms != 0 && SilentMs(node, last_contact_ns_, context_.now_ns()) >= policy.replace_after_ms;
  }
  return nodes;
}

Nodes ReplicaRepairer::nodes() const {
  Nodes nodes = Members();
  for (const auto& [group, space] : context_.table().all()) {
    for (NodeFacts& node : nodes) node.replica_count += coord::ReplicaOnNode(node.id, space.wanted) ? 1 : 0;
  }
  return nodes;
}

std::size_t ReplicaRepairer::Moving(const Nodes& nodes) const {
  return std::ranges::count_if(context_.table().all(), [&](const auto& entry) {
    const coord::Space& space = entry.second;
    return space.phase == coord::Space::Phase::kServing && space.moving() && GetsOn(space, nodes);
  });
}

bool ReplicaRepairer::GetsOn(const coord::Space& space, const Nodes& nodes) const {
  const auto arrives = [&](ReplicaId replica) {
    return context_.Hears(replica) || std::ranges::binary_search(space.voters, replica);
  };
  return IsMajorityReachable(space.voters, nodes) && std::ranges::all_of(space.wanted, arrives);
}

void ReplicaRepairer::Tick() {
  if (context_.table().all().empty()) return last_contact_ns_.clear();
  Nodes members = Members();
  for (const NodeFacts& node : members) {
    if (node.reachable || !last_contact_ns_.contains(node.id)) last_contact_ns_[node.id] = context_.now_ns();
  }
  host::GroupHost& first = context_.first_group;
  if (awaited_ != 0 || first.backend().cluster().leader != context_.self || !first.catch_up_state().now()) return;
  if (members.empty() || (members == passed_members_ && context_.table().changes() == passed_changes_)) return;
  passed_members_ = std::move(members);
  passed_changes_ = context_.table().changes();
  Pass();
}

void ReplicaRepairer::Pass() {
  Nodes all = nodes();
  std::size_t moving = Moving(all);
  for (const auto& [group, row] : context_.table().all()) {
    if (row.phase == coord::Space::Phase::kForced) PassOverRemoved(row, all);
    if (row.phase == coord::Space::Phase::kRestoring) {
      const auto lost = [&](ReplicaId replica) {
        const NodeFacts* node = FindNode(all, replica);
        return node == nullptr || node->dead || SilentMs(*node, last_contact_ns_, context_.now_ns()) >= kWiltsAfterMs;
      };
      // It has served nobody, and must not replace a space when its node is back, long after the restore has failed.
      if (std::ranges::all_of(row.wanted, lost)) context_.Erase(row, Await());
      if (!IsMajorityReachable(row.wanted, all)) passed_changes_ = 0;  // time alone changes that
    }
    if (row.phase != coord::Space::Phase::kServing || moving >= context_.table().policy().moves_at_once) continue;
    if (!row.moving() && !IsMajorityReachable(row.voters, all)) continue;  // it could teach nobody
    coord::Space space = row;
    if (!FixPlacement(space, all)) continue;
    ++moving;
    LogInfo("the copies of space " + space.name + " are to be on " + NamesOf(space.wanted, all));
    context_.Put(std::move(space), Await());
  }
}

// They will never say that they have dropped their copies.
void ReplicaRepairer::PassOverRemoved(coord::Space space, const Nodes& nodes) {
  const auto removed = [&](ReplicaId replica) { return FindNode(nodes, replica) == nullptr; };
  if (std::erase_if(space.wanted, removed) + std::erase_if(space.leaving, removed) == 0) return;
  space.placed().empty() ? context_.Erase(space, Await()) : context_.Put(std::move(space), Await());
}

Done ReplicaRepairer::Await() {
  ++awaited_;
  return [this, alive = std::weak_ptr<const bool>(alive_)](const Status&) {
    if (alive.expired()) return;
    --awaited_;
    passed_changes_ = 0;
  };
}

}  // namespace quorate::fleet
