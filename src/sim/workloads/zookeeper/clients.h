// Clients runs the scenario's simulated ZooKeeper clients against the members' ZooKeeper service. session_checker.h and
// watch_checker.h describe the checks. If the scenario has no ZooKeeper clients, this class does nothing. Not
// thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "base/accounts.h"
#include "sim/faults/scenario.h"
#include "sim/world/cluster.h"

namespace quorate::sim::zookeeper {

class Client;
class Frontends;

class Clients {
 public:
  Clients(std::uint64_t seed, const Scenario& scenario, Cluster& cluster);
  ~Clients();

  void Start();
  void Stop();
  Accounts AccountsOf(ReplicaId member) const;  // The accounts of the member's ZooKeeper service.
  // Returns whether the clients got enough responses and events for the run to be meaningful.
  bool HasEnoughCoverage() const;
  void CheckAtEnd();  // Call long after Stop, in a healed cluster.

 private:
  std::uint64_t FramesReceived() const;

  Cluster& cluster_;
  std::unique_ptr<Frontends> frontends_;
  std::vector<std::unique_ptr<Client>> clients_;
};

}  // namespace quorate::sim::zookeeper
