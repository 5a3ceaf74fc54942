// LocalReads answers the reads of services, checks and their health from the agent's own entries.
// It runs on the agent's thread.
#pragma once

#include <optional>
#include <string>

#include "agent/local_checks.h"
#include "frontend/consul/output.h"
#include "frontend/consul/request.h"
#include "frontend/consul/rights.h"

namespace quorate::cli::consul {

class LocalReads {
 public:
  LocalReads(const AgentState& state, const LocalChecks& checks, std::string node)
      : state_(state), checks_(checks), node_(std::move(node)) {}

  static bool Serves(const std::string& path);
  static bool IsHealthPath(const std::string& path);
  // Returns true if the node has a check whose current result only the servers know.
  bool DependsOnServers() const;
  // REQUIRES Serves(path).
  Result<net::HttpResponse> Read(const std::string& path, const frontend::consul::Request& request,
                                 const frontend::consul::Rights& rights) const;
  // Takes a server's response to /v1/agent/checks, and replaces the result of each check with that of its last probe.
  std::string WithLatestProbes(const std::string& json) const;

 private:
  coord::consul::Check CurrentCheck(const EntryKey& key) const;
  std::string StatusOfAliasTo(const EntryKey& service) const;
  Result<net::HttpResponse> ReadHealth(const std::string& path, bool as_text, const frontend::consul::Rights& rights,
                                       frontend::consul::Output& out) const;
  Status ListServices(const std::string& filter_text, const frontend::consul::Rights& rights,
                      frontend::consul::Output& out) const;
  Status ListChecks(const std::string& filter_text, const frontend::consul::Rights& rights,
                    frontend::consul::Output& out) const;

  const AgentState& state_;
  const LocalChecks& checks_;
  const std::string node_;
};

}  // namespace quorate::cli::consul
