// The figures of `mntr` and of ZooKeeper's Prometheus provider, under its names. Only those that have a true value
// here: what belongs to the JVM or to ZooKeeper's own queues is left out.
//
// Thread rule: that of Facts.
#pragma once

#include <string>

#include "server/zookeeper/server_info.h"

namespace quorate::server::zookeeper {

Fields MonitorStrings(const ServerInfo& info);
Fields MonitorNumbers(const ServerInfo& info);
std::string PrometheusText(const ServerInfo& info);

}  // namespace quorate::server::zookeeper
