// Tenants: what a run with spaces has besides: their operator, the clients of each, and what must hold of a healed
// fleet. Moves and deletions end; every node serves every space; each node has exactly the copies that the table
// names; all sleep (`sleep`); and they elect by themselves when their leaders' node falls silent.
//
// Owned by sim/run; without spaces in the scenario it does nothing. Thread rule: one thread.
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
  bool AwaitConvergence();                    // false: a violation
  void CheckAtEnd();

 private:
  using MonitoredSpace = SpaceMonitors::MonitoredSpace;
  void Tick();
  // Runs until `lacks` says nothing of any listed space; if it goes on to, that is a violation.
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
