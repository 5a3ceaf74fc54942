// The parts of /v1/agent that both a member and an agent answer. They may be used on any thread.
#pragma once

#include <string>
#include <vector>

#include "coord/consul/instances.h"
#include "frontend/consul/output.h"
#include "net/http/http_server.h"

namespace quorate::frontend::consul {

// The response to /v1/agent/health/service. Its status is the worst health of the instances, for load balancers.
struct ServiceHealth {
  net::HttpResponse Summarize(bool as_text) const;  // Unless `as_text` is set, WriteDetails supplies the body.
  void WriteDetails(Output& out) const;

  std::string name_or_id;
  bool by_name = false;
  std::vector<Instance> instances = {};
};

// Returns the check that puts a service into maintenance mode, or the node if `service_id` is empty.
Check MaintenanceCheck(const std::string& node, const std::string& service_id, const std::string& reason);
std::string ContentHashOf(const Service& service);
std::string VersionJson(const std::string& version);
bool IsAgentTokenKind(const std::string& kind);  // `kind` follows /v1/agent/token/.
// Adds the fields of DebugConfig that describe ports. Each address is HOST:PORT.
void WritePorts(Output& out, const Strings& dns_addresses);

}  // namespace quorate::frontend::consul
