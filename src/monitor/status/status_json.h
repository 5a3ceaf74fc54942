// StatusJson: what a member says of itself to its status page, as one JSON object. 64-bit ids are strings.
//
// Called by Admin for each GET of /status.json. Thread rule: the reactor's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "host/group_backend.h"
#include "monitor/health/finding.h"
#include "monitor/health/health_reporter.h"
#include "monitor/metrics/recovery_report.h"
#include "monitor/metrics/thread_counters.h"
#include "monitor/metrics/traffic_meter.h"
#include "node/config/config.h"

namespace quorate::server {

struct StatusSources {
  const ServeConfig& config;
  host::GroupBackend& backend;
  TrafficMeter& traffic;
  const health::HealthReporter& pulse;
  RecoveryReport& recovery;
  std::function<health::Findings()> space_findings;
  std::uint64_t began_ns = 0;  // monotonic, of the process
};

// The key "seconds" covers only `space` if that is given, and otherwise all spaces. Returns nothing if `space` does not
// exist.
std::optional<std::string> StatusJson(const StatusSources& sources, const ThreadCounters& reactors,
                                      std::uint64_t now_ns, const std::optional<std::string>& space = {});
// Returns only the value of "seconds", which says nothing about other spaces.
std::string TrafficJson(const TrafficMeter& traffic, std::optional<GroupId> space);

}  // namespace quorate::server
