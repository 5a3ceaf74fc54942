// Holders: clients that make sessions, take locks with them, renew at the last moment or never, and release what is not
// theirs. The model judges each of their commands; they judge what they are told, in true time.
//
//  consul-lock     No two count on one lock. A holder does so for twice its TTL after a renewal, and its lock delay
//  besides. consul-session  A session that is called gone has ended.
//
// Owned by Clients. Thread rule: one thread.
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
  std::vector<std::shared_ptr<Claim>> claims_;  // all there ever were
  std::map<std::uint64_t, Claim*> current_;     // by client
  std::uint64_t grants_ = 0;
};

}  // namespace quorate::sim::consul
