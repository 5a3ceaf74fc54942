// Reads service and check definitions from the configuration files of a Consul agent, and from its data directory.
// The data directory is the only source for checks that were registered through the API, because Consul does not return
// their definitions.
//
// The functions block on file I/O. An error names the file and, if possible, the line. Any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "coord/consul/records.h"
#include "frontend/consul/parse.h"
#include "toolkit/consul/config_tree.h"
#include "toolkit/consul/watch_definition.h"

namespace quorate::cli::consul {

// A service or check definition. `body` is the request body for /v1/agent/KIND/register.
struct AgentDefinition {
  std::string kind;  // "service" or "check"
  std::string body, token;
  std::string id = {};
  std::vector<coord::consul::Check> checks = {};
  std::string file = {};
  bool had_sidecar = false;  // The service's sidecar proxy was left out.
};
Result<AgentDefinition> ParseDefinition(const std::string& kind, std::string_view body, const std::string& token,
                                        frontend::consul::Scripts scripts = frontend::consul::Scripts::kRefuse);

// Returns "service" or "check" if a top-level key of a configuration file holds definitions, or else an empty string.
std::string DefinitionKindOf(std::string_view key);
// Adds the definitions in `source`, and keeps services before checks. If `warnings` is null, a repeated id or a sidecar
// proxy is an error. Otherwise the later definition replaces the earlier one but keeps its other checks, as in Consul,
// and sidecars are skipped.
Status AddDefinitions(const ConfigSource& source, std::vector<std::string>* warnings,
                      std::vector<AgentDefinition>* definitions);

Status AddWatches(const ConfigSource& source, std::vector<WatchDefinition>* watches);

// Reads the given files, and the *.hcl and *.json files in the given directories. Returns services before checks. Logs
// a warning for any other setting in a file, and skips it.
Result<std::vector<AgentDefinition>> ReadDefinitions(const std::vector<std::string>& paths,
                                                     std::vector<WatchDefinition>* watches);

Status RequireConsulDirectory(const std::string& directory);
// Returns the paths of the complete files in a folder of Consul's data directory. The folder need not exist.
Result<std::vector<std::string>> ListStoredFiles(const std::string& folder);
Result<AgentDefinition> ParseStoredCheck(frontend::consul::Value stored);  // Takes a file of the folder `checks`.

// Reads the checks in a Consul agent's data directory. Unlike those of ReadDefinitions, they have their node set.
// A check that Quorate cannot run is logged and left out, and its id is added to `skipped`.
Result<std::vector<AgentDefinition>> ReadConsulAgentChecks(const std::string& directory,
                                                           std::vector<std::string>* skipped);

}  // namespace quorate::cli::consul
