// SpaceWorkload runs an Operator and the clients of each space. After the cluster has healed, it checks that:
// - all moves and deletions finish, and every node serves every space (`liveness`);
// - each node stores exactly the replicas that the space table assigns to it (`placement`);
// - all spaces quiesce, and elect a new leader without client traffic when their leader's node stops responding
//   (`sleep`).
//
// It does nothing if the scenario has no spaces or runs the cross-space transaction workload. Not thread-safe.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "sim/faults/scenario.h"
#include "sim/workloads/spaces/operator.h"
#include "sim/workloads/spaces/space_clients.h"

namespace quorate::sim {

class SpaceWorkload {
 public:
  SpaceWorkload(std::uint64_t seed, const Scenario& scenario, Cluster& cluster);
  void Start();
  void Stop(std::vector<ReplicaId> leaving);  // See Operator::Stop.
  bool AwaitConvergence();                    // Returns false after a violation.
  void CheckAtEnd();

 private:
  using MonitoredSpace = SpaceMonitors::MonitoredSpace;
  void Tick();
  // Runs the simulation until `problem` returns an empty string for every space in the table. On timeout, reports the
  // problem under `checker`. Returns false after any violation.
  bool Await(const char* checker, std::uint64_t timeout_ns,
             const std::function<std::string(const MonitoredSpace&)>& problem);
  std::string PlacementProblem(const MonitoredSpace& space) const;
  std::string QuiescenceProblem(const MonitoredSpace& space) const;
  bool AwaitAllNodesServe();
  void RetryUntilSuccess(GroupId group, ReplicaId member, OperationKind kind);
  bool CheckQuiescedSpacesElect();
  bool ShrinkQuiescedSpace();
  void CheckNoLeftovers();
  std::string DescribeReplicas(const MonitoredSpace& space) const;

  const std::uint64_t seed_;
  const std::uint64_t count_;
  Cluster& cluster_;
  Operator operator_;
  std::map<GroupId, std::unique_ptr<SpaceClients>> clients_;
  std::map<GroupId, std::uint64_t> pending_probes_;
  bool stopped_ = false;
  bool watching_ = true;
};

}  // namespace quorate::sim
