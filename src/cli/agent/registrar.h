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
  Registrar(ServerPool& servers, LocalChecks& checks, AgentState& state)
      : servers_(servers), checks_(checks), state_(state) {}

  void SetDesired(const std::vector<AgentDefinition>& files);  // and no others of files
  // Does what is left of that. One that is refused holds up no other, and none is done twice: its TTL would begin anew.
  Status Apply();
  // The node's checks that nobody runs get their definitions from `inherited`, or become critical.
  Status AdoptExistingChecks(const std::string& node, const std::vector<AgentDefinition>& inherited);

 private:
  Status Register(const AgentDefinition& definition);
  Status Deregister(const std::string& name);

  ServerPool& servers_;
  LocalChecks& checks_;
  AgentState& state_;
  std::list<AgentDefinition> to_register_;
  std::set<std::string> to_deregister_;
};

}  // namespace quorate::cli::consul
