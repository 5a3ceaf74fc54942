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
#include "sim/workloads/spaces/tenant.h"

namespace quorate::sim {

class Tenants {
 public:
  Tenants(std::uint64_t seed, const Scenario& scenario, Cluster& cluster);
  void Start();
  void Stop(std::vector<ReplicaId> leaving);  // See Operator::Stop.
  bool AwaitConvergence();                              // false: a violation
  void CheckAtEnd();

 private:
  using Watched = SpaceMonitors::Watched;
  void Turn();
  // Runs until `lacks` says nothing of any listed space; if it goes on to, that is a violation.
  bool Await(const char* checker, std::uint64_t within_ns, const std::function<std::string(const Watched&)>& lacks);
  std::string Unplaced(const Watched& space) const;
  std::string Restless(const Watched& space) const;
  bool AllServe();
  void RetryUntilSuccess(GroupId group, ReplicaId member, OperationKind kind);
  bool SleepersElect();
  bool ShrinkSleepers();
  void CheckNothingIsLeft();
  std::string DescribeReplicas(const Watched& space) const;

  const std::uint64_t seed_;
  const std::uint64_t count_;
  Cluster& cluster_;
  Operator operator_;
  std::map<GroupId, std::unique_ptr<Tenant>> tenants_;
  std::map<GroupId, std::uint64_t> unserved_;
  bool stopped_ = false;
  bool watching_ = true;
};

}  // namespace quorate::sim
