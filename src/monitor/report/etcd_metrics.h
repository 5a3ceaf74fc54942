// The numbers of a node under the names that etcd's dashboards and alerts ask for. Only those that have a true value
// here: what belongs to etcd's own engine or language is left out.
//
// Used by RenderMetrics and SpaceMetricsPage. Thread rule: the reactor's thread.
#pragma once

#include "host/group_host.h"
#include "monitor/metrics/exposition.h"
#include "monitor/metrics/traffic_meter.h"
#include "monitor/report/metrics.h"

namespace quorate::server {

void AddEtcdMetrics(const MetricsSources& sources, Exposition* out);

// The page of a space consists of AddEtcdSpaceMetrics and one of the two functions that describe a replica.
void AddEtcdSpaceMetrics(ReplicaId self, std::int64_t quota_bytes, const std::string& etcd_version,
                         const TrafficMeter::MethodTotals& methods, Exposition* out);
std::string EtcdReplicaMetrics(host::GroupHost& host);  // Call this on the space's strand.
// Describes a replica on another node. `status` is null if no replica has answered.
std::string EtcdRemoteMetrics(const coord::ClusterView& view, const coord::StatusInfo* status);

}  // namespace quorate::server
