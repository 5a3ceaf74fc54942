#include "sim/workloads/spaces/operator.h"

#include <algorithm>
#include <optional>

#include "base/time_units.h"
#include "sim/world/space_runtime.h"

namespace quorate::sim {
namespace {

// How long a space must lack a majority because of damaged voters before it counts as lost. A damaged voter may already
// be loading a snapshot, or another voter's commit index may be stale. Both conditions clear within this time.
constexpr std::uint64_t kStuckNs = 15 * kSecond;

void IgnoreStatus(const Status&) {}  // Admin requests may fail. The space table shows what took effect.

std::string NodeName(coord::NodeTag node) {
  return Numbered("n", coord::NodeTag(node).value);
}

Member& NodeOf(Cluster& cluster, ReplicaId replica) {
  return cluster.member(ReplicaId(coord::NodeTag(replica).value));
}

bool IsRemoved(Cluster& cluster, ReplicaId replica) {
  return NodeOf(cluster, replica).standing() >= Standing::kRemoved;
}

std::optional<replica::GroupStatus> StatusOf(Cluster& cluster, GroupId group, ReplicaId replica_id) {
  Member& node = NodeOf(cluster, replica_id);
  const spaces::Replica* local_replica = node.running() ? node.spaces().manager().replicas().Find(group) : nullptr;
  if (local_replica == nullptr || local_replica->spec().self != replica_id) return std::nullopt;
  return local_replica->HostUnchecked().group().status();
}

// Returns whether `voter` has a damaged keyspace, and all remaining voters seem to be behind the start of its log.
bool CannotBeRebuilt(Cluster& cluster, GroupId group, ReplicaId voter, const std::vector<ReplicaId>& voters) {
  const std::optional<replica::GroupStatus> damaged = StatusOf(cluster, group, voter);
  if (!damaged || !damaged->installing || !NodeOf(cluster, voter).damaged()) return false;
  return std::ranges::all_of(voters, [&](ReplicaId other) {
    if (other == voter || IsRemoved(cluster, other)) return true;
    const std::optional<replica::GroupStatus> status = StatusOf(cluster, group, other);
    return status && status->commit.Next() < damaged->log_first;
  });
}

}  // namespace

void Operator::ScheduleNextStep() {
  Member& member = *random_.Pick(cluster_.WithStanding(Standing::kMember));
  if (member.running()) member.executor().Post([this, &member] { DoRandomAction(member.spaces().manager().admin()); });
  cluster_.scheduler().After(random_.Chance(300) ? 0 : random_.Below(2 * kSecond), kSimulator,
                             [this] { ScheduleNextStep(); });
}

bool Operator::IsLost(const SpaceMonitors::MonitoredSpace& space) const {
  const auto stuck = stuck_since_ns_.find(space.row.group);
  if (stuck != stuck_since_ns_.end() && cluster_.scheduler().now() - stuck->second >= kStuckNs) return true;
  return LacksMajority(space, /*count_damaged=*/false);
}

// Checks both the committed membership and the membership in effect on each running voter.
bool Operator::LacksMajority(const SpaceMonitors::MonitoredSpace& space, bool count_damaged) const {
  const auto lacks_majority = [&](const std::vector<ReplicaId>& voters) {
    const auto is_removed = [this](ReplicaId voter) { return IsRemoved(cluster_, voter); };
    const auto lost_voters = std::ranges::count_if(voters, [&](ReplicaId voter) {
      return is_removed(voter) || (count_damaged && CannotBeRebuilt(cluster_, space.row.group, voter, voters));
    });
    return std::ranges::any_of(voters, is_removed) && 2 * lost_voters >= std::ssize(voters);
  };
  std::vector<consensus::Membership> views{space.monitor->members()};
  for (Member* member : cluster_.WithStanding(Standing::kMember)) {
    const spaces::Replica* replica =
        member->running() ? member->spaces().manager().replicas().Find(space.row.group) : nullptr;
    if (replica != nullptr && replica->is_voter()) views.push_back(replica->HostUnchecked().group().membership());
  }
  return std::ranges::any_of(
      views, [&](const auto& view) { return lacks_majority(view.voters) || lacks_majority(view.outgoing); });
}

std::uint32_t Operator::DrawReplicaCount() {
  return random_.Pick(std::vector<std::uint32_t>{1, 2, 3, 3, 3, 3, 3, 4});
}

void Operator::DoRandomAction(spaces::SpaceAdmin& admin) {
  std::map<std::string, const coord::Space*> listed;
  for (const auto& [group, space] : cluster_.monitor().spaces().all()) {
    if (!space.listed) continue;
    listed[space.row.name] = &space.row;
    if (LacksMajority(space, /*count_damaged=*/true)) {
      stuck_since_ns_.try_emplace(group, cluster_.scheduler().now());
    } else {
      stuck_since_ns_.erase(group);
    }
    if (space.row.phase != coord::Space::Phase::kForceDeleting && IsLost(space))
      admin.Delete(space.row.name, true, IgnoreStatus);
    MoveOffLeavingNodes(admin, space.row);
  }
  if (stopped_) return;
  for (std::uint64_t number = 1; number <= options_.spaces; ++number) {
    coord::Space request;
    request.name = Numbered("s", number);
    if (listed.contains(request.name)) continue;
    request.protocol = consensus::kProtocols[random_.Below(std::size(consensus::kProtocols))];
    request.replica_count = DrawReplicaCount();
    admin.Create(std::move(request), [](const Result<GroupId>&) {});
  }
  const auto chosen = listed.find(Numbered("s", random_.Between(1, options_.spaces)));
  if (chosen != listed.end()) ChangeSpace(admin, *chosen->second);
}

void Operator::MoveOffLeavingNodes(spaces::SpaceAdmin& admin, const coord::Space& space) {
  if (space.desired.size() >= 3) return;  // It keeps a majority without any one node.
  for (const ReplicaId node : leaving_) {
    if (IsRemoved(cluster_, node) || !coord::ReplicaOnNode(node, space.desired)) continue;
    const ReplicaId target = random_.Pick(cluster_.WithStanding(Standing::kMember))->id();
    admin.MoveReplica(space.name, NodeName(node), NodeName(target), IgnoreStatus);
  }
}

void Operator::ChangeSpace(spaces::SpaceAdmin& admin, const coord::Space& space) {
  if (space.desired.empty()) return;
  const std::string source = NodeName(random_.Pick(space.desired));
  const ReplicaId node = random_.Pick(cluster_.WithStanding(Standing::kMember))->id();
  const std::uint64_t draw = random_.Below(100);
  if (draw < 55) return admin.MoveReplica(space.name, source, NodeName(node), IgnoreStatus);
  if (draw < 70) return admin.MoveLeader(space.name, source, IgnoreStatus);
  if (draw < 80) {
    const auto resize = [replica_count = DrawReplicaCount()](coord::Space& row) {
      row.replica_count = replica_count;
      return Status();
    };
    return admin.Update(space.name, resize, IgnoreStatus);
  }
  if (draw < 85) return admin.Drain(NodeIdOf(node), true, IgnoreStatus);
  if (draw < 95) {
    const auto set = [after_ms = random_.Between(500, 5'000)](coord::PlacementPolicy& policy, const spaces::Nodes&) {
      policy.replace_after_ms = after_ms;
      policy.draining.clear();
      return Status();
    };
    return admin.SetPolicy(set, IgnoreStatus);
  }
  if (options_.deletes) admin.Delete(space.name, random_.Chance(250), IgnoreStatus);
}

}  // namespace quorate::sim
