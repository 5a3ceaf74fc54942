// Clients: Consul's API on the members, and as many clients of it as the scenario asks for. Without any it does nothing
// at all. They write keys and the catalogue; holders.h and readers.h say what else they do, and what is checked.
//
// Used by sim/run. Thread rule: one thread.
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
  bool HasEnoughCoverage() const;
  void CheckAtEnd();  // long after Stop, in a healed cluster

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
