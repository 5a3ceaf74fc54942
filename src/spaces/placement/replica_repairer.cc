#include "spaces/placement/replica_repairer.h"

#include <algorithm>
#include <utility>

#include "base/limits/log_topics.h"
#include "base/log.h"
#include "base/time_units.h"

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kRestoreTimeoutMs = 30'000;  // How long the node of a restore may be silent.

std::string JoinNodeNames(const std::vector<ReplicaId>& replicas, const Nodes& nodes) {
  std::string names;
  for (const ReplicaId replica : replicas) {
    if (const NodeInfo* node = FindNode(nodes, replica)) names.append(names.empty() ? "" : ", ").append(node->name);
  }
  return names;
}

std::uint64_t SilentMs(const NodeInfo& node, const host::PeerTable& peers) {
  return node.reachable ? 0 : peers.SilenceNs(node.id) / kMillisecond;
}

}  // namespace

Nodes ReplicaRepairer::Members() const {
  const coord::PlacementPolicy& policy = context_.table().policy();
  Nodes nodes;
  for (const coord::MemberInfo& member : context_.system_group.machine().members()) {
    NodeInfo& node =
        nodes.emplace_back(NodeInfo{NodeIdOf(member.id), member.name, {}, context_.IsReachable(member.id)});
    node.zone = policy.ZoneOf(member.name);
    node.role = policy.RoleOf(member.name, member.learner);
    node.is_learner = member.learner;
    node.draining = std::ranges::count(policy.draining, node.id) != 0;
    node.quarantined = context_.quarantined_nodes.contains(node.id);
    node.degraded = context_.IsDegraded(node.id) || context_.IsFull(member.id);
    node.dead = policy.replace_after_ms != 0 && SilentMs(node, context_.peers()) >= policy.replace_after_ms;
  }
  return nodes;
}

Nodes ReplicaRepairer::nodes() const {
  Nodes nodes = Members();
  for (const auto& [group, space] : context_.table().all()) {
    for (NodeInfo& node : nodes) node.replica_count += coord::ReplicaOnNode(node.id, space.desired) ? 1 : 0;
  }
  return nodes;
}

std::size_t ReplicaRepairer::CountActiveMoves(const Nodes& nodes) const {
  return std::ranges::count_if(context_.table().all(), [&](const auto& entry) {
    const coord::Space& space = entry.second;
    return space.phase == coord::Space::Phase::kServing && space.moving() && CanMakeProgress(space, nodes);
  });
}

bool ReplicaRepairer::CanMakeProgress(const coord::Space& space, const Nodes& nodes) const {
  const auto can_join = [&](ReplicaId replica) {
    return context_.IsReachable(replica) || std::ranges::binary_search(space.voters, replica);
  };
  return IsMajorityReachable(space.voters, nodes) && std::ranges::all_of(space.desired, can_join);
}

void ReplicaRepairer::Tick() {
  if (context_.table().all().empty()) return;
  Nodes members = Members();
  host::GroupHost& system_group = context_.system_group;
  if (pending_proposals_ != 0 || NodeIdOf(system_group.backend().cluster().leader) != context_.self ||
      !system_group.catch_up_state().caught_up())
    return;
  if (members.empty() || (members == last_pass_members_ && context_.table().change_count() == last_pass_changes_))
    return;
  last_pass_members_ = std::move(members);
  last_pass_changes_ = context_.table().change_count();
  RunRepairPass();
}

void ReplicaRepairer::RunRepairPass() {
  Nodes all_nodes = nodes();
  std::size_t moving = CountActiveMoves(all_nodes);
  for (const auto& [group, row] : context_.table().all()) {
    if (row.phase == coord::Space::Phase::kForceDeleting) DropRemovedNodes(row, all_nodes);
    if (row.phase == coord::Space::Phase::kRestoring) {
      const auto lost = [&](ReplicaId replica) {
        const NodeInfo* node = FindNode(all_nodes, replica);
        return node == nullptr || node->dead || SilentMs(*node, context_.peers()) >= kRestoreTimeoutMs;
      };
      // The space has served no client. It must not replace another space when its node returns much later.
      if (std::ranges::all_of(row.desired, lost)) context_.Erase(row, TrackProposal());
      if (!IsMajorityReachable(row.desired, all_nodes)) last_pass_changes_ = 0;  // Check again as time passes.
    }
    if (row.phase != coord::Space::Phase::kServing || moving >= context_.table().policy().moves_at_once) continue;
    if (!row.moving() && !IsMajorityReachable(row.voters, all_nodes)) {
      LogDecision("space " + row.name + " cannot get a new replica, because most of its voters are unreachable");
      continue;
    }
    coord::Space space = row;
    if (!FixPlacement(space, all_nodes)) continue;
    ++moving;
    LogInfo("the replicas of space " + space.name + " will be placed on " + JoinNodeNames(space.desired, all_nodes) +
            (space.readers.empty() ? "" : ", and its read replicas on " + JoinNodeNames(space.readers, all_nodes)));
    context_.Put(std::move(space), TrackProposal());
  }
}

// A removed node will never confirm that it has dropped its replica, so its replica is taken out of the row here.
void ReplicaRepairer::DropRemovedNodes(coord::Space space, const Nodes& nodes) {
  const auto removed = [&](ReplicaId replica) { return FindNode(nodes, replica) == nullptr; };
  const std::size_t erased = std::erase_if(space.desired, removed) + std::erase_if(space.leaving, removed) +
                             std::erase_if(space.readers, removed);
  if (erased == 0) return;
  space.placed().empty() ? context_.Erase(space, TrackProposal()) : context_.Put(std::move(space), TrackProposal());
}

Done ReplicaRepairer::TrackProposal() {
  ++pending_proposals_;
  return lifetime_.Guard([this](const Status&) {
    --pending_proposals_;
    last_pass_changes_ = 0;
  });
}

}  // namespace quorate::spaces
