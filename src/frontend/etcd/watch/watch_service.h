// WatchService implements etcdserverpb.Watch. It creates one WatchStream per RPC, and each stream carries many watches.
//
// Not thread-safe: runs on the thread of its frontend.
#pragma once

#include <memory>

#include "frontend/etcd/calls/leader_monitor.h"
#include "frontend/etcd/common/call_auth.h"
#include "frontend/etcd/common/wiring.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::etcd {

class WatchService {
 public:
  WatchService(const Wiring& wiring, LeaderMonitor& leader_monitor)
      : wiring_(wiring), leader_monitor_(leader_monitor) {}
  std::unique_ptr<net::CallHandler> Open(net::ServerCall& call, std::shared_ptr<CallAuth> auth);

 private:
  const Wiring& wiring_;
  LeaderMonitor& leader_monitor_;
};

}  // namespace quorate::frontend::etcd
