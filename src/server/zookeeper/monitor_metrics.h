// Provides the metrics of `mntr` and of ZooKeeper's Prometheus provider, under ZooKeeper's names. Metrics that have no
// meaning here, such as those of garbage collection and of ZooKeeper's internal queues, are omitted. The functions run
// on the main thread.
#pragma once

#include <string>

#include "server/zookeeper/server_info.h"

namespace quorate::server::zookeeper {

Fields MonitorStrings(const ServerInfo& info);
Fields MonitorNumbers(const ServerInfo& info);
std::string PrometheusText(const ServerInfo& info);

}  // namespace quorate::server::zookeeper
