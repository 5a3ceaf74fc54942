// AccessSurvey keeps this member's AccessReport current, and logs the findings of the `access` check when they first
// appear or change.
//
// Owned by Serving. Main thread only. A survey wakes no space, and surveys become rarer as the number of replicas
// grows.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "host/group_host.h"
#include "monitor/health/access.h"
#include "node/config/config.h"
#include "spaces/manager/space_manager.h"

namespace quorate::server {

class AccessMonitor {
 public:
  AccessMonitor(const ServeConfig& config, host::GroupHost& system_group, spaces::SpaceManager& manager)
      : config_(config), system_group_(system_group), manager_(manager) {}

  // Runs a survey if one is due. Until the member has caught up, its tables show an old state, and the report is empty.
  void Poll(std::uint64_t now_ns);
  // Runs a survey ahead of time, so that the doctor sees a change that was just made. Only the interval for each
  // replica still applies, which bounds the work that callers can cause.
  void Refresh(std::uint64_t now_ns);

  const health::AccessReport& report() const { return report_; }
  std::size_t warnings() const { return warnings_; }

 private:
  void BuildReport();
  void LogNewFindings();

  const ServeConfig& config_;
  host::GroupHost& system_group_;
  spaces::SpaceManager& manager_;
  health::AccessReport report_;
  std::size_t warnings_ = 0;
  std::set<std::vector<std::string>> logged_;  // The details of the previous survey's findings.
  std::uint64_t earliest_refresh_ns_ = 0;      // Of the next survey.
};

}  // namespace quorate::server
