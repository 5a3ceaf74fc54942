// StatusJson: what a member says of itself to its status page, as one JSON object. 64-bit ids are strings.
//
// Called by Admin for each GET of /status.json. Thread rule: the reactor's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "host/group_backend.h"
#include "monitor/health/finding.h"
#include "monitor/health/health_reporter.h"
#include "monitor/metrics/meter.h"
#include "monitor/metrics/recovery_report.h"
#include "monitor/metrics/thread_counters.h"
#include "node/config/config.h"

namespace quorate::server {

struct StatusSources {
  const ServeConfig& config;
  host::GroupBackend& backend;
  Meter& meter;
  const health::HealthReporter& pulse;
  RecoveryReport& recovery;
  std::function<health::Findings()> space_findings;
  std::uint64_t began_ns = 0;  // monotonic, of the process
};

std::string StatusJson(const StatusSources& sources, const ThreadCounters& reactors, std::uint64_t now_ns);

}  // namespace quorate::server
