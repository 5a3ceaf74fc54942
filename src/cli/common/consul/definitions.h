// Definitions of services and checks in files: as people write them for Consul's agent, and as that keeps the checks
// which came through its API, whose definitions it tells nobody.
//
// Read by the agent and by the import. Thread rule: blocks. A failure names the file, and the line where it can.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "coord/consul/records.h"

namespace quorate::cli::consul {

// What /v1/agent/KIND/register is sent.
struct AgentDefinition {
  std::string kind;  // "service" or "check"
  std::string body, token;
  std::string id = {};
  std::vector<coord::consul::Check> checks = {};
  std::string file = {};
};
Result<AgentDefinition> ParseDefinition(const std::string& kind, std::string_view body, const std::string& token);

// Of files, and of the *.json in folders; services first. What else they have is logged as passed over.
Result<std::vector<AgentDefinition>> ReadDefinitions(const std::vector<std::string>& paths);

// Of a data directory of Consul. These checks know their node.
Result<std::vector<AgentDefinition>> ReadConsulAgentChecks(const std::string& directory);

}  // namespace quorate::cli::consul
