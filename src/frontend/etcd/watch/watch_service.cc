#include "frontend/etcd/watch/watch_service.h"

#include <utility>

#include "frontend/etcd/watch/watch_stream.h"

namespace quorate::frontend::etcd {

std::unique_ptr<net::CallHandler> WatchService::Open(net::ServerCall& call, std::shared_ptr<CallAuth> auth) {
  return std::make_unique<WatchStream>(wiring_, leader_monitor_, call, std::move(auth));
}

}  // namespace quorate::frontend::etcd
