// CheckRunner: this member's part in the health checks of one group: its share of those that call somebody, and, while
// it leads, the aliases. TTLs and the end of what stays critical are the state's own timers (coord/consul).
//
// Made by Port. Thread rule: the home reactor's thread; it may be destroyed at any time before its surroundings.
// Invariants:
//  1. A verdict is proposed only if the catalogue says something else, and again until that has succeeded.
//  2. One command is under way at a time. While no check calls anybody there are no beats, so a space may sleep.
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
#include "server/consul/port.h"

namespace quorate::server::consul {

class CheckRunner {
 public:
  CheckRunner(const Port::Context& context, const frontend::consul::Options& options,
              const std::vector<net::IpNetwork>& networks, std::size_t connections_max);

  std::string Metrics() const;

 private:
  void Tick();
  void ScanChecks(const coord::consul::Store& store);
  void AddReports(const coord::consul::Store& store, coord::consul::Operations* operations);

  host::GroupHost& host_;
  coord::Backend& backend_;
  const bool probes_enabled_, redact_output_;
  CheckAssigner assigner_;
  ProbeScheduler scheduler_;
  std::set<std::string> unreported_;                    // checks, by key, whose verdicts the catalogue may lack
  std::map<std::string, CheckResult> derived_results_;  // without a probe
  // As of the last survey.
  coord::consul::Index scanned_index_ = 0;
  bool is_leader_ = false, has_targets_ = false;

  int ticks_to_heartbeat_ = 0;
  std::shared_ptr<bool> proposing_ = std::make_shared<bool>(false);
  env::ScopedTimer tick_timer_;
};

}  // namespace quorate::server::consul
