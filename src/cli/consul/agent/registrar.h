// Registrar: makes the catalogue agree with what an agent has in files.
//
// Owned by the agent, in its thread; all calls await the servers, and may be repeated after a failure. Invariant: what
// came through the agent's port is never deregistered here.
#pragma once

#include <vector>

#include "cli/consul/agent/local_checks.h"

namespace quorate::cli::consul {

class Registrar {
 public:
  Registrar(Servers& servers, LocalChecks& checks, Memory& memory)
      : servers_(servers), checks_(checks), memory_(memory) {}

  // Also deregisters what has left the files. One that is refused does not hold up the others.
  Status Apply(const std::vector<Defined>& files);
  // The node's checks that nobody runs get their definitions from `inherited`, or become critical.
  Status Adopt(const std::string& node, const std::vector<Defined>& inherited);

 private:
  Status Register(const Defined& defined);
  Status Withdraw(const std::string& name);

  Servers& servers_;
  LocalChecks& checks_;
  Memory& memory_;
};

}  // namespace quorate::cli::consul
