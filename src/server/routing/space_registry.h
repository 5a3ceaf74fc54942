// SpaceRegistry resolves a space name to a Handle, which gives access to the space's backend. All threads of a node
// share one Handle per space.
//
// Runs on the main thread. Any thread may hold a Handle and use its `group`, `access`, `requests`, `protection` and
// `deleted` fields.
// The registry keeps the last reference, so a Handle is destroyed on the main thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "frontend/etcd/common/wiring.h"
#include "node/config/config.h"
#include "server/routing/console_request.h"
#include "server/routing/space_metrics_page.h"
#include "spaces/space_backends.h"

namespace quorate::spaces {
struct SpaceContext;
}  // namespace quorate::spaces

namespace quorate::server {

class SpaceRegistry {
 public:
  struct Handle {
    Handle(GroupId id, spaces::SpaceBackends::Handle space_access, std::shared_ptr<RequestCounters> counters)
        : group(id), access(std::move(space_access)), requests(std::move(counters)) {}

    const GroupId group;
    const spaces::SpaceBackends::Handle access;
    const std::shared_ptr<RequestCounters> requests;
    const frontend::etcd::SharedProtection protection =
        std::make_shared<std::atomic<frontend::etcd::SpaceProtection>>();
    std::atomic<bool> deleted = false;
    std::uint64_t last_resolved_ns = 0;
  };
  using ResolveResult = Result<std::shared_ptr<Handle>>;

  SpaceRegistry(spaces::SpaceContext& context, spaces::SpaceBackends& backends, TrafficMeter& traffic,
                SpaceMetricsPage& metrics_page, const ServeConfig& config)
      : context_(context), backends_(backends), traffic_(traffic), metrics_page_(metrics_page), config_(config) {}

  // Calls `done` with the space's Handle once a replica has been chosen to serve it, or the attempt to reach one has
  // failed. If the space is already being served, `done` runs before Resolve returns. `name` must not be `default`.
  void Resolve(const std::string& name, std::function<void(ResolveResult)> done);
  // Returns a backend that the main thread may call directly, unlike Handle::access. Calls to it pin the space.
  std::shared_ptr<coord::Backend> MainThreadBackend(GroupId group) { return backends_.Find(group); }
  // Updates the handles from the table, and drops unused handles that were last resolved more than 5 s ago.
  void Sweep();
  TrafficMeter& traffic() { return traffic_; }
  SpaceMetricsPage& metrics_page() { return metrics_page_; }
  std::size_t size() const { return handles_.size(); }
  const std::vector<std::string>& domains() const { return config_.space_domains; }  // From --space-domain. Any thread.

  ConsoleHandler console;  // Set before the first request arrives.

 private:
  spaces::SpaceContext& context_;
  spaces::SpaceBackends& backends_;
  TrafficMeter& traffic_;
  SpaceMetricsPage& metrics_page_;
  const ServeConfig& config_;
  std::map<GroupId, std::shared_ptr<Handle>> handles_;
};

}  // namespace quorate::server
