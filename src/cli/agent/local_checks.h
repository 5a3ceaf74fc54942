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

#include "cli/agent/memory.h"
#include "cli/common/consul/definitions.h"
#include "cli/common/consul/servers.h"
#include "server/consul/checks/schedule.h"

namespace quorate::cli::consul {

Question ReportOf(const Servers& servers, const std::string& check, const server::consul::Verdict& verdict,
                  const std::string& token = {});
bool SaysNoSuchCheck(const std::string& words);  // of its refusal

class LocalChecks {
 public:
  LocalChecks(net::Reactor& reactor, env::Executor& executor, std::vector<net::IpNetwork> networks, Servers& servers,
              Memory& memory);

  // When the servers have done so. Not ok: the disk has refused.
  Status Register(const Defined& defined, bool replaces_checks);
  Status Deregister(const std::string& kind, const std::string& id);
  void ReportAll();  // that is due; about every second

 private:
  struct ReportState {
    server::consul::Verdict verdict;
    std::uint64_t at_ns = 0;
    Servers::Id in_flight = 0;
    std::string refusal;  // the last that was logged
  };

  void Forget(const std::string& key);
  void ForgetOfService(const std::string& id);
  void Reschedule();
  void Report(const std::string& key);
  void OnReported(const std::string& key, const server::consul::Verdict& verdict, Status status);

  Servers& servers_;
  Memory& memory_;
  server::consul::Schedule schedule_;
  std::map<std::string, ReportState> reports_;
};

}  // namespace quorate::cli::consul
