// Clients: a run's transactions across spaces: lists, a bank and its backups, while spaces move and one beyond the
// bank's is deleted again and again. Nodes are killed or stopped at the moment when a step has become durable.
//
// When all has healed, a node is stopped between its Prepares and their end, once for each way to commit: the classic
// one must block, the other must not (`blocking`). A decision with keys in `default` must not wait for a transaction
// that waits for the decision's other keys (`deadlock`). At last nothing may be left, and two hours later no outcome.
//
// Owned by sim/run; without such clients in the scenario it does nothing. Thread rule: one thread.
#pragma once

#include <cstdint>
#include <memory>

#include "sim/faults/scenario.h"
#include "sim/world/cluster.h"

namespace quorate::sim::cross_space {

class Clients {
 public:
  Clients(std::uint64_t seed, const Scenario& scenario, Cluster& cluster);
  ~Clients();
  void Start();
  void StopKilling();
  bool StopAndCheck();  // stops them, and judges; false: a violation

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::sim::cross_space
