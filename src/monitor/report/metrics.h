// Metrics: the numbers of one node in Prometheus's text format, read from the parts at each scrape (nothing is counted
// twice).
//
// Rendered for Node, whose ports all serve it. Thread rule: the reactor's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/ids.h"
#include "coord/machine.h"
#include "env/posix/tcp_transport.h"
#include "frontend/etcd/etcd_frontend.h"
#include "host/feature_level.h"
#include "monitor/health/health_report.h"
#include "monitor/metrics/peer_times.h"
#include "monitor/metrics/recovery_report.h"
#include "monitor/metrics/thread_counters.h"
#include "replica/group.h"
#include "wal/log.h"

namespace quorate::server {

struct MetricsSources {
  ReplicaId self;
  const replica::Group& group;
  const host::FeatureLevelRaiser& feature_level;
  const env::TcpTransport& transport;
  const wal::Log& log;
  coord::Machine& machine;
  std::int64_t quota_bytes = 0;            // 0: none
  std::function<std::uint64_t()> leaders;  // that this member has seen come
  const PeerTimes& peer_times;
  const frontend::etcd::EtcdFrontend& frontend;
  RecoveryReport& recovery;
  const ThreadCounters& reactors;
  std::function<health::HealthReport()> vitals = nullptr;
  std::function<std::string()> others = nullptr;  // the text of the other ports, and of transactions
};

std::string RenderMetrics(const MetricsSources& sources);
std::uint64_t ResidentBytes();  // of this process

}  // namespace quorate::server
