// Clients: ZooKeeper's port on the members, and as many clients of it as the scenario asks for. Without any it does
// nothing at all. session_checker.h and watch_checker.h say what is checked as they go.
//
// Used by sim/run. Thread rule: one thread.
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
  Accounts AccountsOf(ReplicaId member) const;  // of its port
  bool HasEnoughCoverage() const;
  void CheckAtEnd();  // long after Stop, in a healed cluster

 private:
  std::uint64_t FramesReceived() const;

  Cluster& cluster_;
  std::unique_ptr<Frontends> frontends_;
  std::vector<std::unique_ptr<Client>> clients_;
};

}  // namespace quorate::sim::zookeeper
