// AdminHttpPorts serves ZooKeeper's two HTTP ports: the AdminServer and the Prometheus metrics provider. As in
// ZooKeeper, they require no authentication. They never return the data of a znode. It runs on the main thread.
#pragma once

#include <memory>
#include <vector>

#include "base/result.h"
#include "server/zookeeper/deferred_binder.h"
#include "server/zookeeper/server_info.h"

namespace quorate::server::zookeeper {

class AdminHttpPorts {
 public:
  AdminHttpPorts(const Port::Context& context, ServerInfo& info);
  ~AdminHttpPorts();

  // Opens the configured ports through `binder`. A bind fails if an explicitly configured port is not available, but
  // only warns for a default port.
  Status Open(DeferredBinder& binder);

 private:
  class Endpoint;

  const Port::Context& context_;
  ServerInfo& info_;
  std::vector<std::unique_ptr<Endpoint>> endpoints_;
};

}  // namespace quorate::server::zookeeper
