// Registrar keeps the catalog in sync with the agent's definition files. It deregisters only services and checks that
// came from a file, never those that were registered through the agent's port.
//
// Its calls block until the servers respond, and may be repeated after a failure. It runs on the agent's thread.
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

  void SetDesired(const std::vector<AgentDefinition>& files);  // Replaces the previous set of file definitions.
  // Performs the outstanding registrations and deregistrations. A rejected one does not block the others. A successful
  // one is not repeated, because that would restart its TTL.
  Status Apply();
  // Handles the node's checks that neither this agent nor the servers run. A check that is in `inherited` is registered
  // with that definition. Any other check that needs an agent to run it is marked critical.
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
