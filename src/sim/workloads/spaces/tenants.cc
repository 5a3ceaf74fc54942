#include "sim/workloads/spaces/tenants.h"

#include <algorithm>
#include <sstream>

#include "sim/world/fleet_life.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kSpaceHealTimeoutNs = 60 * kSecond;
constexpr std::uint64_t kSleepersElectWithinNs = 10 * kSecond;
constexpr std::uint64_t kSpacePollIntervalNs = 200 * kMillisecond;

std::vector<fleet::Replica*> ReplicasOf(GroupId group, const Cluster& cluster) {
  std::vector<fleet::Replica*> replicas;
  for (Member* member : cluster.WithStanding(Standing::kMember)) {
    if (!member->running()) continue;
    if (fleet::Replica* replica = member->spaces().manager().replicas().Find(group)) replicas.push_back(replica);
  }
  return replicas;
}

// Spaces that it leads, and that can do without it.
std::ptrdiff_t LedAmongThree(Member* member) {
  if (!member->running()) return 0;
  return std::ranges::count_if(member->spaces().manager().replicas().all(), [](const auto& one) {
    return one.second->leads() && one.second->HostOfAHaltedNode().group().membership().voters.size() >= 3;
  });
}

// Each as node.generation.
std::string ReplicaNames(const std::vector<ReplicaId>& replicas) {
  std::string names;
  for (const ReplicaId replica : replicas) {
    names += Numbered(" ", coord::NodeTagOf(replica).value) + Numbered(".", coord::GenerationOf(replica));
  }
  return names;
}

}  // namespace

Tenants::Tenants(std::uint64_t seed, const Scenario& scenario, Cluster& cluster)
    : seed_(seed),
      count_(scenario.transactions.high != 0
                 ? 0
                 : SeededRandom::ForPurpose(seed, "spaces").Between(scenario.spaces.low, scenario.spaces.high)),
      cluster_(cluster),
      operator_(seed, {.spaces = count_}, cluster) {}

void Tenants::Start() {
  if (count_ == 0) return;
  operator_.Start();
  Turn();
}

void Tenants::Stop(std::vector<ReplicaId> leaving) {
  stopped_ = true;
  operator_.Stop(std::move(leaving));
}

void Tenants::Turn() {
  for (const auto& [group, space] : cluster_.monitor().spaces().all()) {
    std::unique_ptr<Tenant>& tenant = tenants_[group];
    if (tenant == nullptr) tenant = std::make_unique<Tenant>(seed_, group, cluster_);
    if (stopped_ || !space.listed) tenant->Stop();
    if (watching_ && space.serves()) tenant->Turn();
  }
  cluster_.scheduler().After(kSecond, kSimulator, [this] { Turn(); });
}

bool Tenants::Await(const char* checker, std::uint64_t within_ns,
                    const std::function<std::string(const Watched&)>& lacks) {
  const std::uint64_t until = cluster_.scheduler().now() + within_ns;
  while (cluster_.RunUntil(cluster_.scheduler().now() + kSpacePollIntervalNs)) {
    const auto& all = cluster_.monitor().spaces().all();
    const auto lacking =
        std::ranges::find_if(all, [&](const auto& one) { return one.second.listed && !lacks(one.second).empty(); });
    if (lacking == all.end()) return true;
    if (cluster_.scheduler().now() < until) continue;
    lacking->second.monitor->Report(checker, lacks(lacking->second) + DescribeReplicas(lacking->second));
    break;
  }
  return false;
}

std::string Tenants::Unplaced(const Watched& space) const {
  if (!space.serves() || operator_.IsLost(space)) return "its deletion does not end";
  if (space.row.moving()) return "its move does not end";
  return tenants_.contains(space.row.group) ? "" : "it is new";
}

std::string Tenants::Restless(const Watched& space) const {
  if (!space.monitor->model().leases().empty()) return "a lease does not end";
  for (const fleet::Replica* replica : ReplicasOf(space.row.group, cluster_)) {
    if (replica->HostOfAHaltedNode().machine().applied().value < space.monitor->entries()) return "a copy stays behind";
    if (!replica->HostOfAHaltedNode().group().status().asleep) return "a copy does not sleep";
  }
  return Unplaced(space);
}

bool Tenants::AwaitConvergence() {
  if (count_ == 0) return true;
  const auto placed = [this](const Watched& space) { return Unplaced(space); };
  const auto at_rest = [this](const Watched& space) { return Restless(space); };
  const bool calm = Await("liveness", kSpaceHealTimeoutNs, placed) && AllServe() &&
                    Await("sleep", kSpaceHealTimeoutNs, at_rest) &&
                    cluster_.RunUntil(cluster_.scheduler().now() + 5 * kSecond);
  if (!calm) return false;
  watching_ = false;
  for (const auto& [group, tenant] : tenants_) tenant->EndWatch(cluster_.monitor().spaces().all().at(group).listed);
  return SleepersElect() && Await("sleep", kSpaceHealTimeoutNs, at_rest) && ShrinkSleepers() &&
         Await("sleep", kSpaceHealTimeoutNs, at_rest);
}

// No client wakes them for it.
bool Tenants::ShrinkSleepers() {
  const auto shrink = [](coord::Space& row) {
    row.replica_count = std::min(row.replica_count, 2U);
    return Status();
  };
  if (Member* leader = cluster_.leader()) leader->spaces().manager().admin().Update("s1", shrink, [](const Status&) {});
  return cluster_.RunUntil(cluster_.scheduler().now() + 2 * kSecond);
}

bool Tenants::AllServe() {
  for (const auto& [group, space] : cluster_.monitor().spaces().all()) {
    if (!space.listed) continue;
    for (const Member* member : cluster_.WithStanding(Standing::kMember)) {
      for (const OperationKind kind : {OperationKind::kPut, OperationKind::kGet}) {
        ++unserved_[group];
        RetryUntilSuccess(group, member->id(), kind);
      }
    }
  }
  return Await("liveness", kSpaceHealTimeoutNs, [this](const Watched& space) {
    return unserved_[space.row.group] == 0 ? "" : "not every node serves it";
  });
}

void Tenants::RetryUntilSuccess(GroupId group, ReplicaId member, OperationKind kind) {
  tenants_.at(group)->workload().Ask(member, kind, "key1", [=, this](const Operation& operation) {
    if (operation.fate == OperationFate::kGood) {
      --unserved_[group];
    } else if (cluster_.monitor().spaces().all().at(group).listed) {
      cluster_.scheduler().After(kSpacePollIntervalNs, kSimulator, [=, this] { RetryUntilSuccess(group, member, kind); });
    }
  });
}

// A process that is stopped keeps its links, and nobody asks for anything.
bool Tenants::SleepersElect() {
  Member& silent = *std::ranges::max(cluster_.WithStanding(Standing::kMember), {}, LedAmongThree);
  const std::uint64_t until = cluster_.scheduler().now() + kSleepersElectWithinNs + kSecond;
  if (silent.running()) silent.Pause(until);
  const auto unled = [&](const Watched& space) {
    std::vector<fleet::Replica*> others = ReplicasOf(space.row.group, cluster_);
    std::erase_if(others, [&](const fleet::Replica* replica) {
      return coord::ReplicaOnNode(silent.id(), {replica->spec().self}) || !replica->votes();
    });
    const bool can = 2 * others.size() > space.monitor->members().voters.size();
    return !can || std::ranges::any_of(others, &fleet::Replica::leads) ? "" : "nobody notices that its leader is silent";
  };
  return Await("sleep", kSleepersElectWithinNs, unled) && cluster_.RunUntil(until);
}

void Tenants::CheckNothingIsLeft() {
  for (Member* member : cluster_.WithStanding(Standing::kMember)) {
    const std::map<GroupId, Bytes> logged = member->spaces().manager().context().node.log.groups();
    const std::vector<GroupId> stored = member->spaces().manager().context().store.groups();
    for (const auto& [group, space] : cluster_.monitor().spaces().all()) {
      const bool placed = space.listed && coord::ReplicaOnNode(member->id(), space.row.placed());
      if (placed ? logged.contains(group) : !logged.contains(group) && std::ranges::count(stored, group) == 0) continue;
      space.monitor->Report("placement",
                            Numbered("node ", member->id().value) + (placed ? " lacks its copy" : " keeps some of it"));
    }
    for (const auto& [name, amount] : member->spaces().spaces().accounts()) {
      if (amount != 0)
        cluster_.monitor().Report("accounts", Numbered("nobody waits, and a node counts ", amount) + " " + name);
    }
  }
}

void Tenants::CheckAtEnd() {
  if (count_ == 0) return;
  const auto at_rest = [this](const Watched& space) { return Restless(space); };
  if (!Await("sleep", kSpaceHealTimeoutNs, at_rest) || !cluster_.RunUntil(cluster_.scheduler().now() + 5 * kSecond))
    return;
  CheckNothingIsLeft();
  for (const auto& [group, tenant] : tenants_) {
    Monitor& monitor = cluster_.monitor().spaces().Of(group);
    const History& history = tenant->workload().history();
    monitor.Report(CheckRevisions(history));
    monitor.Report(CheckLinearizability(history));
    for (const fleet::Replica* replica : ReplicasOf(group, cluster_)) {
      monitor.Report(CheckDurability(history, replica->spec().self, replica->HostOfAHaltedNode().machine()));
    }
  }
  if (tenants_.empty()) cluster_.monitor().Report("effort", "no space was made");
}

std::string Tenants::DescribeReplicas(const Watched& space) const {
  std::ostringstream out;
  out << "\n    table: phase " << static_cast<int>(space.row.phase) << " generation " << space.row.generation
      << " voters" << ReplicaNames(space.row.voters) << " wanted" << ReplicaNames(space.row.wanted) << " leaving"
      << ReplicaNames(space.row.leaving);
  for (const fleet::Replica* local_replica : ReplicasOf(space.row.group, cluster_)) {
    const replica::GroupStatus status = local_replica->HostOfAHaltedNode().group().status();
    const consensus::Membership& members = local_replica->HostOfAHaltedNode().group().membership();
    out << "\n    copy" << ReplicaNames({local_replica->spec().self}) << " role " << static_cast<int>(status.leadership.role)
        << " term " << status.leadership.ballot.number << " leader"
        << ReplicaNames({status.leadership.leader.value_or(ReplicaId())}) << " applied " << status.applied.value
        << " charter " << local_replica->HostOfAHaltedNode().machine().spaces().desired_config().generation
        << (status.asleep ? " asleep" : "") << (status.installing ? " installing" : "") << "; voters"
        << ReplicaNames(members.voters) << " outgoing" << ReplicaNames(members.outgoing) << " learners"
        << ReplicaNames(members.learners);
  }
  return out.str();
}

}  // namespace quorate::sim
