// The numbers of a node under the names that etcd's dashboards and alerts ask for. Only those that have a true value
// here: what belongs to etcd's own engine or language is left out.
//
// Used by RenderMetrics. Thread rule: the reactor's thread.
#pragma once

#include "monitor/metrics/exposition.h"
#include "monitor/report/metrics.h"

namespace quorate::server {

void AddEtcdMetrics(const MetricsSources& sources, Exposition* out);

}  // namespace quorate::server
