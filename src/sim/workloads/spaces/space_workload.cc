#include "sim/workloads/spaces/space_workload.h"

#include <algorithm>
#include <sstream>

#include "base/time_units.h"
#include "sim/world/space_runtime.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kSpaceHealTimeoutNs = 60 * kSecond;
constexpr std::uint64_t kQuiescedElectionTimeoutNs = 10 * kSecond;
constexpr std::uint64_t kSpacePollIntervalNs = 200 * kMillisecond;

std::vector<spaces::Replica*> ReplicasOf(GroupId group, const Cluster& cluster) {
  std::vector<spaces::Replica*> replicas;
  for (Member* member : cluster.WithStanding(Standing::kMember)) {
    if (!member->running()) continue;
    if (spaces::Replica* replica = member->spaces().manager().replicas().Find(group)) replicas.push_back(replica);
  }
  return replicas;
}

// Counts the spaces that `member` leads and that keep a quorum without it.
std::ptrdiff_t CountLedSpacesWithFailover(Member* member) {
  if (!member->running()) return 0;
  return std::ranges::count_if(member->spaces().manager().replicas().all(), [](const auto& entry) {
    return entry.second->is_leader() && entry.second->HostUnchecked().group().membership().voters.size() >= 3;
  });
}

// Formats each replica as "node.generation".
std::string ReplicaNames(const std::vector<ReplicaId>& replicas) {
  std::string names;
  for (const ReplicaId replica : replicas) {
    names += Numbered(" ", coord::NodeTag(replica).value) + Numbered(".", coord::GenerationOf(replica));
  }
  return names;
}

}  // namespace

SpaceWorkload::SpaceWorkload(std::uint64_t seed, const Scenario& scenario, Cluster& cluster)
    : seed_(seed),
      count_(scenario.transactions.high != 0
                 ? 0
                 : SeededRandom::ForPurpose(seed, "spaces").Between(scenario.spaces.low, scenario.spaces.high)),
      cluster_(cluster),
      operator_(seed, {.spaces = count_}, cluster) {}

void SpaceWorkload::Start() {
  if (count_ == 0) return;
  operator_.Start();
  Tick();
}

void SpaceWorkload::Stop(std::vector<ReplicaId> leaving) {
  stopped_ = true;
  operator_.Stop(std::move(leaving));
}

void SpaceWorkload::Tick() {
  for (const auto& [group, space] : cluster_.monitor().spaces().all()) {
    std::unique_ptr<SpaceClients>& clients = clients_[group];
    if (clients == nullptr) clients = std::make_unique<SpaceClients>(seed_, group, cluster_);
    if (stopped_ || !space.listed) clients->Stop();
    if (watching_ && space.serving()) clients->Tick();
  }
  cluster_.scheduler().After(kSecond, kSimulator, [this] { Tick(); });
}

bool SpaceWorkload::Await(const char* checker, std::uint64_t timeout_ns,
                          const std::function<std::string(const MonitoredSpace&)>& problem) {
  const std::uint64_t deadline_ns = cluster_.scheduler().now() + timeout_ns;
  while (cluster_.RunUntil(cluster_.scheduler().now() + kSpacePollIntervalNs)) {
    const auto& all = cluster_.monitor().spaces().all();
    const auto failing = std::ranges::find_if(
        all, [&](const auto& entry) { return entry.second.listed && !problem(entry.second).empty(); });
    if (failing == all.end()) return true;
    if (cluster_.scheduler().now() < deadline_ns) continue;
    failing->second.monitor->Report(checker, problem(failing->second) + DescribeReplicas(failing->second));
    break;
  }
  return false;
}

std::string SpaceWorkload::PlacementProblem(const MonitoredSpace& space) const {
  if (!space.serving() || operator_.IsLost(space)) return "its deletion does not finish";
  if (space.row.moving()) return "its move does not finish";
  return clients_.contains(space.row.group) ? "" : "it is new";
}

std::string SpaceWorkload::QuiescenceProblem(const MonitoredSpace& space) const {
  if (!space.monitor->model().leases().empty()) return "a lease does not expire";
  for (const spaces::Replica* replica : ReplicasOf(space.row.group, cluster_)) {
    if (replica->HostUnchecked().machine().applied().value < space.monitor->entries())
      return "a replica does not catch up";
    if (!replica->HostUnchecked().group().status().asleep) return "a replica does not quiesce";
  }
  return PlacementProblem(space);
}

bool SpaceWorkload::AwaitConvergence() {
  if (count_ == 0) return true;
  const auto placed = [this](const MonitoredSpace& space) { return PlacementProblem(space); };
  const auto quiesced = [this](const MonitoredSpace& space) { return QuiescenceProblem(space); };
  const bool converged = Await("liveness", kSpaceHealTimeoutNs, placed) && AwaitAllNodesServe() &&
                         Await("sleep", kSpaceHealTimeoutNs, quiesced) &&
                         cluster_.RunUntil(cluster_.scheduler().now() + 5 * kSecond);
  if (!converged) return false;
  watching_ = false;
  for (const auto& [group, clients] : clients_) clients->EndWatch(cluster_.monitor().spaces().all().at(group).listed);
  return CheckQuiescedSpacesElect() && Await("sleep", kSpaceHealTimeoutNs, quiesced) && ShrinkQuiescedSpace() &&
         Await("sleep", kSpaceHealTimeoutNs, quiesced);
}

// Lowers the replica count of a quiesced space. No client request wakes the space, so the table change must.
bool SpaceWorkload::ShrinkQuiescedSpace() {
  const auto shrink = [](coord::Space& row) {
    row.replica_count = std::min(row.replica_count, 2U);
    return Status();
  };
  if (Member* leader = cluster_.leader()) leader->spaces().manager().admin().Update("s1", shrink, [](const Status&) {});
  return cluster_.RunUntil(cluster_.scheduler().now() + 2 * kSecond);
}

bool SpaceWorkload::AwaitAllNodesServe() {
  for (const auto& [group, space] : cluster_.monitor().spaces().all()) {
    if (!space.listed) continue;
    for (const Member* member : cluster_.WithStanding(Standing::kMember)) {
      for (const OperationKind kind : {OperationKind::kPut, OperationKind::kGet}) {
        ++pending_probes_[group];
        RetryUntilSuccess(group, member->id(), kind);
      }
    }
  }
  return Await("liveness", kSpaceHealTimeoutNs, [this](const MonitoredSpace& space) {
    return pending_probes_[space.row.group] == 0 ? "" : "not every node serves it";
  });
}

void SpaceWorkload::RetryUntilSuccess(GroupId group, ReplicaId member, OperationKind kind) {
  clients_.at(group)->workload().Ask(member, kind, "key1", [=, this](const Operation& operation) {
    if (operation.fate == OperationFate::kGood) {
      --pending_probes_[group];
    } else if (cluster_.monitor().spaces().all().at(group).listed) {
      cluster_.scheduler().After(kSpacePollIntervalNs, kSimulator,
                                 [=, this] { RetryUntilSuccess(group, member, kind); });
    }
  });
}

// Pauses the node that leads the most spaces. Its links stay up and no client sends a request, so the followers must
// detect the silence on their own.
bool SpaceWorkload::CheckQuiescedSpacesElect() {
  Member& paused_node = *std::ranges::max(cluster_.WithStanding(Standing::kMember), {}, CountLedSpacesWithFailover);
  const std::uint64_t deadline_ns = cluster_.scheduler().now() + kQuiescedElectionTimeoutNs + kSecond;
  if (paused_node.running()) paused_node.Pause(deadline_ns);
  const auto election_problem = [&](const MonitoredSpace& space) {
    std::vector<spaces::Replica*> live_voters = ReplicasOf(space.row.group, cluster_);
    std::erase_if(live_voters, [&](const spaces::Replica* replica) {
      return coord::ReplicaOnNode(paused_node.id(), {replica->spec().self}) || !replica->is_voter();
    });
    const bool has_quorum = 2 * live_voters.size() > space.monitor->members().voters.size();
    return !has_quorum || std::ranges::any_of(live_voters, &spaces::Replica::is_leader)
               ? ""
               : "nobody notices that its leader is silent";
  };
  return Await("sleep", kQuiescedElectionTimeoutNs, election_problem) && cluster_.RunUntil(deadline_ns);
}

void SpaceWorkload::CheckNoLeftovers() {
  for (Member* member : cluster_.WithStanding(Standing::kMember)) {
    const std::map<GroupId, Bytes> logged = member->spaces().manager().context().node.log.groups();
    const std::vector<GroupId> stored = member->spaces().manager().context().store.groups();
    for (const auto& [group, space] : cluster_.monitor().spaces().all()) {
      const bool placed = space.listed && coord::ReplicaOnNode(member->id(), space.row.placed());
      if (placed ? logged.contains(group) : !logged.contains(group) && std::ranges::count(stored, group) == 0) continue;
      space.monitor->Report("placement",
                            Numbered("node ", member->id().value) +
                                (placed ? " lacks its replica" : " keeps data of a replica that is not placed there"));
    }
    for (const auto& [name, amount] : member->spaces().backends().accounts()) {
      if (amount != 0)
        cluster_.monitor().Report("accounts",
                                  Numbered("no request is pending, but a node counts ", amount) + " " + name);
    }
  }
}

void SpaceWorkload::CheckAtEnd() {
  if (count_ == 0) return;
  const auto quiesced = [this](const MonitoredSpace& space) { return QuiescenceProblem(space); };
  if (!Await("sleep", kSpaceHealTimeoutNs, quiesced) || !cluster_.RunUntil(cluster_.scheduler().now() + 5 * kSecond))
    return;
  CheckNoLeftovers();
  for (const auto& [group, clients] : clients_) {
    Monitor& monitor = cluster_.monitor().spaces().MonitorFor(group);
    const History& history = clients->workload().history();
    monitor.Report(CheckRevisions(history));
    monitor.Report(CheckLinearizability(history));
    for (const spaces::Replica* replica : ReplicasOf(group, cluster_)) {
      monitor.Report(CheckDurability(history, replica->spec().self, replica->HostUnchecked().machine()));
    }
  }
  if (clients_.empty()) cluster_.monitor().Report("effort", "no space was created");
}

std::string SpaceWorkload::DescribeReplicas(const MonitoredSpace& space) const {
  std::ostringstream out;
  out << "\n    table: phase " << static_cast<int>(space.row.phase) << " generation " << space.row.generation
      << " voters" << ReplicaNames(space.row.voters) << " wanted" << ReplicaNames(space.row.desired) << " leaving"
      << ReplicaNames(space.row.leaving);
  for (const spaces::Replica* local_replica : ReplicasOf(space.row.group, cluster_)) {
    const replica::GroupStatus status = local_replica->HostUnchecked().group().status();
    const consensus::Membership& members = local_replica->HostUnchecked().group().membership();
    out << "\n    copy" << ReplicaNames({local_replica->spec().self}) << " role "
        << static_cast<int>(status.leadership.role) << " term " << status.leadership.ballot.number << " leader"
        << ReplicaNames({status.leadership.leader.value_or(ReplicaId())}) << " applied " << status.applied.value
        << " desired generation " << local_replica->HostUnchecked().machine().spaces().desired_config().generation
        << (status.asleep ? " asleep" : "") << (status.installing ? " installing" : "") << "; voters"
        << ReplicaNames(members.voters) << " outgoing" << ReplicaNames(members.outgoing) << " learners"
        << ReplicaNames(members.learners);
  }
  return out.str();
}

}  // namespace quorate::sim
