// Registrar: makes the catalogue agree with what an agent has in files.
//
// Owned by the agent, in its thread; its calls await the servers, and may be repeated after a failure. Invariant: what
// came through the agent's port is never deregistered here.
#pragma once

#include <list>
#include <set>
#include <string>
#include <vector>

#include "cli/agent/local_checks.h"

namespace quorate::cli::consul {

class Registrar {
 public:
  Registrar(Servers& servers, LocalChecks& checks, Memory& memory)
      : servers_(servers), checks_(checks), memory_(memory) {}

  void Want(const std::vector<Defined>& files);  // and no others of files
  // Does what is left of that. One that is refused holds up no other, and none is done twice: its TTL would begin anew.
  Status Apply();
  // The node's checks that nobody runs get their definitions from `inherited`, or become critical.
  Status Adopt(const std::string& node, const std::vector<Defined>& inherited);

 private:
  Status Register(const Defined& defined);
  Status Withdraw(const std::string& name);

  Servers& servers_;
  LocalChecks& checks_;
  Memory& memory_;
  std::list<Defined> to_register_;
  std::set<std::string> to_withdraw_;
};

}  // namespace quorate::cli::consul
