// CheckRunner runs this member's share of the HTTP, TCP and gRPC health checks of one group, and proposes their
// results. On the leader, it also evaluates the alias checks. TTL checks and the deregistration of critical services
// are timers in the state machine (coord/consul).
//
// It runs on the main thread, and may be destroyed at any time before the objects in its context.
//
// Invariants:
// 1. A result is proposed only if it differs from the catalogue, and is proposed again until the catalogue has it.
// 2. At most one proposal is in flight.
// 3. Heartbeats (checks/check_assigner.h) are proposed only while there are checks to probe, so an idle space can
//    quiesce.
// 4. If no member sends heartbeats, the leader writes the cause into the checks' output. A check that was registered
//    through /v1/agent becomes critical later, unless a restart is likely. One that has no definition does so at once.
// 5. A Consul server runs only the checks that its own node had before it had an agent, and sends no heartbeats.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "env/scoped_timer.h"
#include "frontend/consul/options.h"
#include "server/consul/checks/check_assigner.h"
#include "server/consul/checks/probe_scheduler.h"
#include "server/consul/checks/selected_checks.h"
#include "server/consul/port.h"

namespace quorate::server::consul {

class CheckRunner {
 public:
  CheckRunner(const Port::Context& context, const frontend::consul::Options& options,
              const std::vector<net::IpNetwork>& networks, std::size_t connections_max);

  std::string Metrics() const;
  const health::BlockedChecks& blocked() const { return blocked_; }
  const health::ConsulHosts& hosts() const { return hosts_; }  // Without the conflicts of ids.

 private:
  void Tick();
  bool NoMemberProbes();
  bool HaveProbesLapsed() const;
  void ScanChecks(const coord::consul::Store& store);
  void CountIfBlocked(const coord::consul::Check& check);
  void NoteHost(const coord::consul::Check& serf_check);
  void AddReports(const coord::consul::Store& store, coord::consul::Operations* operations);

  host::GroupHost& host_;
  coord::Backend& backend_;
  const frontend::consul::Options& options_;
  const bool probes_enabled_, redact_output_;
  SelectedChecks relevant_;
  CheckAssigner assigner_;
  ProbeScheduler scheduler_;
  std::set<std::string> unreported_;                    // Keys of checks whose results the catalogue may lack.
  std::map<std::string, CheckResult> derived_results_;  // Results that are computed without a probe.
  // As of the last ScanChecks().
  coord::consul::Index scanned_index_ = 0;
  bool is_leader_ = false, has_targets_ = false, no_member_probes_ = false, probes_lapsed_ = false;
  health::BlockedChecks blocked_;
  health::ConsulHosts hosts_;

  int ticks_to_heartbeat_ = 0;
  std::uint64_t ticks_without_heartbeat_ = 0;
  coord::consul::Index seen_heartbeat_ = 0;
  std::shared_ptr<bool> proposing_ = std::make_shared<bool>(false);
  env::ScopedTimer tick_timer_;
};

}  // namespace quorate::server::consul
