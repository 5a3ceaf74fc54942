// A member's vitals as numbers, so that alerts can ask what `quorate doctor` asks.
//
// Used by RenderMetrics. Thread rule: pure.
#pragma once

#include "monitor/health/health_report.h"
#include "monitor/metrics/exposition.h"

namespace quorate::server {

void AddHealthMetrics(const health::HealthReport& report, Exposition* out);

}  // namespace quorate::server
