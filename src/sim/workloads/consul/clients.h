// Clients runs the scenario's simulated Consul clients against the members' Consul API. The clients write keys and
// catalog entries. session_clients.h and query_clients.h describe their other actions and the checks. If the scenario
// has no Consul clients, this class does nothing. Not thread-safe.
#pragma once

#include <cstdint>

#include "sim/faults/scenario.h"
#include "sim/workloads/consul/frontends.h"
#include "sim/workloads/consul/query_clients.h"
#include "sim/workloads/consul/session_clients.h"

namespace quorate::sim::consul {

class Clients {
 public:
  Clients(std::uint64_t seed, const Scenario& scenario, Cluster& cluster);

  void Start();
  void Stop() { stopped_ = true; }
  Accounts AccountsOf(ReplicaId member) const { return frontends_.AccountsOf(member); }
  // Returns whether the clients got enough responses and locks for the run to be meaningful.
  bool HasEnoughCoverage() const;
  void CheckAtEnd();  // Call long after Stop, in a healed cluster.

 private:
  void ScheduleNextStep(std::uint64_t client);
  void WriteKey();
  void WriteCatalog();

  Cluster& cluster_;
  SeededRandom random_;
  const std::uint64_t count_;
  Frontends frontends_;
  SessionClients lock_clients_{cluster_, frontends_, random_};
  QueryClients query_clients_{cluster_, frontends_, random_};
  bool stopped_ = false;
};

}  // namespace quorate::sim::consul
