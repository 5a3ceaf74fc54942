// Clients runs the cross-space transaction workloads: list appends, bank transfers and backups. Meanwhile replicas
// move, and a space that the bank does not use is deleted repeatedly. Nodes are killed or paused right after a step of
// the commit protocol becomes durable.
//
// After the cluster has healed, Clients checks that:
// - a ledger decision that writes keys in `default` does not wait for a transaction that is waiting for that decision
//   (`deadlock`);
// - if a coordinator pauses after a Prepare, classic two-phase commit blocks and the one-round protocol does not
//   (`blocking`);
// - no attempt is left in any space, and stored outcomes are dropped after their retention time (`liveness`).
//
// If the scenario has no transaction clients, this class does nothing. Not thread-safe.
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
  // Stops killing and pausing nodes, and stops the operator's random changes.
  void StopKilling();
  bool StopAndCheck();  // Stops the clients and runs the final checks. Returns false after a violation.

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::sim::cross_space
