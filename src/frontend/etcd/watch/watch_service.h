// etcdserverpb.Watch: one stream carries any number of watches.
//
// Used by EtcdFrontend. Thread rule: the reactor's thread.
#pragma once

#include <memory>

#include "frontend/etcd/auth/call_auth.h"
#include "frontend/etcd/calls/leader_monitor.h"
#include "frontend/etcd/wiring.h"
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
