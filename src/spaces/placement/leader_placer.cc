#include "spaces/placement/leader_placer.h"

#include <algorithm>

#include "base/bug.h"
#include "base/limits/log_topics.h"
#include "base/log.h"
#include "base/probe.h"
#include "base/time_units.h"
#include "host/peers/reachability.h"

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kStableNs = 2 * kSecond;
// Even a tie-breaker waits this long for a new contact, because a restarted node finds out only then if its disk is
// full.
constexpr std::uint64_t kContactMinNs = kSecond;
constexpr unsigned kDoublingsMax = 4;
// A transfer stops counting as recent this long after the wait that it caused has ended.
constexpr std::uint64_t kRecentNs = 20 * kSecond;
constexpr std::uint64_t kRetryNs = 500 * kMillisecond;
constexpr std::uint64_t kTransferTimeoutNs = 2 * kSecond;
constexpr std::size_t kAttemptsPerTickMax = 64;

}  // namespace

void LeaderPlacer::Tick() {
  ReadTables();
  TrackContacts();
  misplaced_ = 0;
  std::size_t attempts = 0;
  const std::uint64_t now_ns = context_.now_ns();
  for (auto& [group, state] : groups_) {
    const std::optional<LogIndex> applied = AppliedIfLeading(group);
    state.leading_since_ns = applied ? std::optional(state.leading_since_ns.value_or(now_ns)) : std::nullopt;
    if (!applied) continue;
    ++misplaced_;
    if (now_ns < state.next_attempt_ns || attempts == kAttemptsPerTickMax || replicas_.stopped()) continue;
    const std::vector<NodeId> targets = StableTargets(state);
    if (targets.empty()) continue;
    ++attempts;
    const std::optional<LogIndex> earlier = std::exchange(state.applied_at_last_attempt, applied);
    const LogIndex required = now_ns < state.next_attempt_ns + kRetryNs ? earlier.value_or(*applied) : *applied;
    state.next_attempt_ns = now_ns + kRetryNs;
    context_.collect_status(group, lifetime_.Guard([this, id = group, targets, required](Reports reports) {
      TransferToFirstReady(id, targets, required, reports[id]);
    }));
  }
}

void LeaderPlacer::ReadTables() {
  const coord::SpaceTable& table = context_.table();
  const std::pair changes(table.change_count(), context_.system_group.machine().member_changes());
  if (std::exchange(tables_read_at_, changes) == changes) return;
  const Nodes nodes = repairer_.Members();
  const NodeInfo* self = FindNode(nodes, context_.self);
  is_tie_breaker_ = self != nullptr && self->role == coord::NodeRole::kTieBreaker;
  for (auto& [group, state] : groups_) state.better_nodes.clear();
  std::vector<ReplicaId> system_voters;
  for (const NodeInfo& node : nodes) {
    if (!node.is_learner) system_voters.push_back(MemberIdOf(node.id));
  }
  RankNodes(coord::kSystemGroup, system_voters, table.policy().leader_zones, nodes);
  for (const auto& [group, space] : table.all()) RankNodes(group, space.desired, space.leader_zones, nodes);
  std::erase_if(groups_, [](const auto& entry) { return entry.second.better_nodes.empty(); });
}

void LeaderPlacer::RankNodes(GroupId group, const std::vector<ReplicaId>& voters,
                             const std::vector<std::string>& leader_zones, const Nodes& nodes) {
  if ((leader_zones.empty() && !is_tie_breaker_) || !coord::ReplicaOnNode(context_.self, voters)) return;
  const NodeInfo* self = FindNode(nodes, context_.self);
  if (self == nullptr) return;
  std::vector<const NodeInfo*> better;
  for (std::size_t i = 0; i < voters.size(); ++i) {
    // Each group starts at another voter, so that the leaders spread over the nodes of a zone.
    const NodeInfo* node = FindNode(nodes, voters[(i + group.value) % voters.size()]);
    if (node != nullptr && !node->draining && LeaderRank(*node, leader_zones) < LeaderRank(*self, leader_zones))
      better.push_back(node);
  }
  std::ranges::stable_sort(better, {}, [&](const NodeInfo* node) { return LeaderRank(*node, leader_zones); });
  for (const NodeInfo* node : better) groups_[group].better_nodes.push_back(node->id);
  if (!better.empty()) groups_[group].voters = voters;
}

void LeaderPlacer::TrackContacts() {
  for (const auto& [tag, peer] : context_.router.peers()) {
    const bool degraded = context_.IsDegraded(peer.node) && !QUORATE_BUG(degraded_node_gets_leadership_back);
    if (!context_.router.IsReachable(tag) || context_.quarantined_nodes.contains(peer.node) || degraded) {
      contacts_.erase(peer.node);
    } else if (Contact& contact = contacts_[peer.node]; contact.link != peer.link) {
      contact = {peer.link, context_.now_ns()};
    }
  }
}

std::optional<LogIndex> LeaderPlacer::AppliedIfLeading(GroupId group) const {
  if (group == coord::kSystemGroup) {
    host::GroupHost& host = context_.system_group;
    return host.backend().IsLeader() ? std::optional(host.machine().applied()) : std::nullopt;
  }
  const Replica* replica = replicas_.Find(group);
  if (replica == nullptr || (!replica->strand().offloaded() && !replica->is_leader())) return std::nullopt;
  const Replica::Stats stats = replica->stats();
  return stats.is_leader ? std::optional(stats.applied) : std::nullopt;
}

// A preference for a zone is not worth the loss of a follower. A tie-breaker should not lead at all, so it accepts any
// node that the guard accepts.
bool LeaderPlacer::IsWellConnected(NodeId node, const GroupState& state) const {
  const auto reachability = host::Reachability::Current(context_.peers());
  if (!reachability.MayTransferTo(MemberIdOf(node), state.voters)) return false;
  return is_tie_breaker_ || reachability.ReachesAllThatThisNodeDoes(MemberIdOf(node), state.voters);
}

std::vector<NodeId> LeaderPlacer::StableTargets(GroupState& state) const {
  const std::uint64_t now_ns = context_.now_ns();
  const std::uint64_t leading_since_ns = state.leading_since_ns.value_or(now_ns);
  if (leading_since_ns > state.last_transfer_ns + (kStableNs << state.recent_transfers) + kRecentNs)
    state.recent_transfers = 0;
  const std::uint64_t wait_ns = is_tie_breaker_ ? 0 : kStableNs << state.recent_transfers;
  std::vector<NodeId> targets = state.better_nodes;
  std::erase_if(targets, [&](NodeId node) {
    if (!IsWellConnected(node, state)) return true;
    const auto contact = contacts_.find(node);
    if (contact == contacts_.end() || now_ns < contact->second.since_ns + kContactMinNs) return true;
    return now_ns < std::max(contact->second.since_ns, leading_since_ns) + wait_ns;
  });
  return targets;
}

void LeaderPlacer::TransferToFirstReady(GroupId group, const std::vector<NodeId>& targets, LogIndex applied,
                                        const std::vector<ReplicaReport>& reports) {
  const auto target = std::ranges::find_if(targets, [&](NodeId node) {
    return std::ranges::any_of(reports, [&](const ReplicaReport& report) {
      return coord::IsSameNode(report.replica, node) && report.is_serving && report.applied >= applied;
    });
  });
  LogDecision("group " + std::to_string(group.value) + " should be led by a preferred node, and " +
              (target == targets.end() ? "none" : "one") + " has caught up");
  const auto found = groups_.find(group);
  if (target == targets.end() || found == groups_.end() || !AppliedIfLeading(group)) return;
  GroupState& state = found->second;
  if (!IsWellConnected(*target, state)) return;  // A link has changed during the collection.
  const std::uint64_t now_ns = context_.now_ns();
  if (state.last_transfer_ns != 0 && now_ns < state.last_transfer_ns + kRetryNs) return;  // Two collections overlapped.
  state.last_transfer_ns = now_ns;
  state.leading_since_ns = now_ns;  // If the transfer fails, the wait starts again.
  state.next_attempt_ns = now_ns + kTransferTimeoutNs;
  state.recent_transfers = std::min(state.recent_transfers + 1, kDoublingsMax);
  ++transfers_;
  QUORATE_PROBE(spaces_leader_moves_to_a_better_node);
  if (group == coord::kSystemGroup) {
    const Nodes nodes = repairer_.Members();
    const NodeInfo* node = FindNode(nodes, *target);
    LogInfo("transferring leadership to " + (node == nullptr ? "another voter" : node->name) +
            (is_tie_breaker_ ? ", because this node is a tie-breaker" : ", which is in a preferred zone"));
    return context_.system_group.group().TransferLeadership(MemberIdOf(*target), now_ns + kTransferTimeoutNs,
                                                            [](replica::Fate) {});
  }
  Replica& replica = *replicas_.Find(group);
  replica.strand().Reclaim();
  replica.MoveLeader(*target, now_ns + kTransferTimeoutNs, [](const Status&) {});
}

}  // namespace quorate::spaces
