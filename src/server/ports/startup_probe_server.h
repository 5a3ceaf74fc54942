// EarlyPort: answers probes while the member's own thread blocks at the start: it reads its log, or waits to be let
// into a cluster that has no leader. Without it a probe of /livez would have the member killed for that.
//
// Made by Node, and ended before that takes the same addresses. Thread rule: it has a thread of its own; the methods
// are its maker's. If an address cannot be had it does nothing: Node says why when it tries.
#pragma once

#include <string>
#include <thread>

#include "env/posix/asio_executor.h"
#include "node/config/config.h"
#include "server/ports/front.h"

namespace quorate::server {

class StartupProbeServer {
 public:
  // On the admin port, and on those for probes that are in the clear.
  explicit StartupProbeServer(const ServeConfig& config);
  ~StartupProbeServer();
  void SetStatus(const std::string& status);  // as Front's

 private:
  env::AsioExecutor executor_;
  Front front_;
  std::thread thread_;
};

}  // namespace quorate::server
