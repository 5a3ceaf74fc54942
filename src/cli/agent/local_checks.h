// LocalChecks: the HTTP, TCP and gRPC checks that an agent runs, and its reports of them.
//
// Owned by the agent, in its thread. Invariants:
//  1. Only what was registered on this host is run: no server can make an agent call anybody.
//  2. A verdict is sent when it is new, until it has arrived, and again each minute. So the agent also learns of a
//  check that was deregistered elsewhere, and drops it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cli/agent/agent_state.h"
#include "cli/common/consul/definitions.h"
#include "cli/common/consul/server_pool.h"
#include "server/consul/checks/probe_scheduler.h"

namespace quorate::cli::consul {

ServerRequest MakeCheckUpdate(const ServerPool& servers, const std::string& check,
                              const server::consul::CheckResult& verdict, const std::string& token = {});
bool IsUnknownCheckError(const std::string& message);  // of its refusal

class LocalChecks {
 public:
  LocalChecks(net::Reactor& reactor, env::Executor& executor, std::vector<net::IpNetwork> networks, ServerPool& servers,
              AgentState& state);

  // When the servers have done so. Not ok: the disk has refused.
  Status Register(const AgentDefinition& definition, bool replaces_checks);
  Status Deregister(const std::string& kind, const std::string& id);
  void ReportAll();  // that is due; about every second

 private:
  struct ReportState {
    server::consul::CheckResult verdict;
    std::uint64_t reported_ns = 0;
    ServerPool::Id in_flight = 0;
    std::string last_logged_error;  // the last that was logged
  };

  void RemoveCheck(const std::string& key);
  void RemoveServiceChecks(const std::string& id);
  void Reschedule();
  void Report(const std::string& key);
  void OnReported(const std::string& key, const server::consul::CheckResult& verdict, Status status);

  ServerPool& servers_;
  AgentState& state_;
  server::consul::ProbeScheduler schedule_;
  std::map<std::string, ReportState> reports_;
};

}  // namespace quorate::cli::consul
