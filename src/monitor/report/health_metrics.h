// Exports a member's health report as Prometheus metrics, so that alerts can test the same conditions as `quorate
// doctor`.
#pragma once

#include "monitor/health/health_report.h"
#include "monitor/metrics/exposition.h"

namespace quorate::server {

void AddHealthMetrics(const health::HealthReport& report, Exposition* out);

}  // namespace quorate::server
