// LocalChecks runs the agent's HTTP, TCP and gRPC health checks, and reports their results to the servers. It runs on
// the agent's thread.
//
// Invariants:
// 1. It runs only checks that were registered on this host, so a server cannot make the agent connect to an address.
// 2. A changed result is sent until a server accepts it. An unchanged result is sent once a minute, so that the agent
//    notices a check that was deregistered elsewhere, and drops it.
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
bool IsUnknownCheckError(const std::string& message);  // Takes the error text of a rejected check update.

class LocalChecks {
 public:
  LocalChecks(net::Reactor& reactor, env::Executor& executor, std::vector<net::IpNetwork> networks, ServerPool& servers,
              AgentState& state);

  // Call these after the servers have accepted the change. They fail only if AgentState cannot be saved.
  Status Register(const AgentDefinition& definition, bool replaces_checks);
  Status Deregister(const std::string& kind, const std::string& id);
  void ReportAll();  // Sends the reports that are due. Call it about once a second.

 private:
  struct ReportState {
    server::consul::CheckResult verdict;  // The last result that a server accepted.
    std::uint64_t reported_ns = 0;
    ServerPool::Id in_flight = 0;
    std::string last_logged_error;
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
