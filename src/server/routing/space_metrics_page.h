// SpaceMetricsPage renders /metrics for a port that is bound to a space. The page describes only that space, under
// etcd's names. It omits the process, the disk and the network, whose figures would reveal the load of other spaces.
//
// Runs on the main thread. It reads an offloaded replica on the replica's strand, so a scrape does not reclaim the
// space.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "monitor/metrics/traffic_meter.h"
#include "node/config/config.h"
#include "spaces/space_backends.h"

namespace quorate::server {

class SpaceMetricsPage {
 public:
  using Done = std::function<void(Result<std::string>)>;

  SpaceMetricsPage(spaces::SpaceManager& manager, spaces::SpaceBackends& backends, TrafficMeter& traffic,
                   const ServeConfig& config)
      : manager_(manager), backends_(backends), traffic_(traffic), config_(config) {}

  // Calls `done` once, possibly before it returns. Fails if the space does not exist.
  void Render(const std::string& name, Done done);

 private:
  struct Scrape;

  void ReadLocalReplica(const std::shared_ptr<Scrape>& scrape);
  void ReadRemoteReplica(const std::shared_ptr<Scrape>& scrape);
  void Finish(Scrape& scrape, const std::string& replica_series);

  spaces::SpaceManager& manager_;
  spaces::SpaceBackends& backends_;
  TrafficMeter& traffic_;
  const ServeConfig& config_;
};

}  // namespace quorate::server
