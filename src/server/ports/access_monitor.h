// AccessMonitor keeps this member's AccessReport current, and logs the findings of the `access` check when they first
// appear or change.
//
// Runs on the main thread. A refresh wakes no quiesced space, and refreshes become rarer as the number of replicas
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

// Returns an error if a cluster that this node founds could be changed from other machines without credentials, unless
// it runs with --insecure. The replacements for etcd, ZooKeeper and Consul found open clusters, as those do. Any
// thread.
Status CheckMayFound(const ServeConfig& config);

class AccessMonitor {
 public:
  AccessMonitor(const ServeConfig& config, host::GroupHost& system_group, spaces::SpaceManager& manager)
      : config_(config), system_group_(system_group), manager_(manager) {}

  // Refreshes the report if a refresh is due. Until the member has caught up, its tables show an old state, so the
  // report stays empty.
  void Poll(std::uint64_t now_ns);
  // Refreshes the report early, so that `quorate doctor` sees a change that was just made. A minimum interval of 2 ms
  // per local replica still applies, which bounds the work that callers can cause.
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
  std::set<std::vector<std::string>> logged_;  // The details of the previous refresh's findings.
  std::uint64_t earliest_refresh_ns_ = 0;
};

}  // namespace quorate::server
