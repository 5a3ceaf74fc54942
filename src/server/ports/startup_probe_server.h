// StartupProbeServer answers health probes while the main thread is blocked during startup, for example while it reads
// the log or waits to join a cluster that has no leader. Otherwise a failing /livez probe could get the process killed.
//
// The server runs its own thread. Call its methods from the main thread, and destroy it before ClientEndpoints binds
// the same addresses. If an address cannot be bound, the server stays silent, and ClientEndpoints reports the error
// later.
#pragma once

#include <string>
#include <thread>

#include "env/posix/asio_executor.h"
#include "node/config/config.h"
#include "server/ports/front.h"

namespace quorate::server {

// Returns an error if one of the etcd, ZooKeeper, metrics and admin addresses cannot be bound now.
Status CheckPortsAreFree(const ServeConfig& config);

class StartupProbeServer {
 public:
  // Listens on the admin port and on the metrics ports that do not use TLS. A member that is `switching` from etcd may
  // wait for hours, so it also listens on the client ports and with TLS. It refuses gRPC connections there.
  explicit StartupProbeServer(const ServeConfig& config, bool switching = false);
  ~StartupProbeServer();
  void SetStatus(const std::string& status);  // Sets the progress text that probes receive.

 private:
  env::AsioExecutor executor_;
  Front front_;
  std::thread thread_;
};

}  // namespace quorate::server
