// SessionClients simulates Consul clients that create sessions, acquire locks, renew at the last moment or never, and
// release locks that they may not hold. Model checks every command. Two checkers verify the responses against real
// time:
// - `consul-lock`: No two clients rely on the same lock at once. A holder relies on its lock for twice the TTL after a
//   renewal, plus the lock delay.
// - `consul-session`: A session that is reported as not found has ended.
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "sim/workloads/consul/frontends.h"

namespace quorate::sim::consul {

class SessionClients {
 public:
  SessionClients(Cluster& cluster, Frontends& frontends, SeededRandom& random)
      : cluster_(cluster), frontends_(frontends), random_(random) {}

  void DoRandomAction(std::uint64_t client);
  std::uint64_t grants() const { return grants_; }

 private:
  struct Claim;
  void CreateSession(std::uint64_t client);
  void Renew(Claim& claim);
  void Acquire(Claim& claim);
  bool AssumesLockHeld(const Claim& claim) const;
  std::uint64_t now() const { return cluster_.scheduler().now(); }

  Cluster& cluster_;
  Frontends& frontends_;
  SeededRandom& random_;
  std::vector<std::shared_ptr<Claim>> claims_;  // All claims of the run.
  std::map<std::uint64_t, Claim*> current_;     // Keyed by client.
  std::uint64_t grants_ = 0;
};

}  // namespace quorate::sim::consul
