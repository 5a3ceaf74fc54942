// LocksService implements quorate.v1.Locks, the locks whose fencing tokens the store enforces. etcd's own key-based
// locks are in recipes/. The RPCs that wait for a ticket are subclasses of TicketCall.
//
// Not thread-safe: runs on the thread of its frontend.
#pragma once

#include <memory>
#include <string_view>

#include "frontend/etcd/calls/leader_monitor.h"
#include "frontend/etcd/calls/unary_call.h"

namespace quorate::frontend::etcd {

class LocksService {
 public:
  // The dependencies of a TicketCall. A call holds them weakly, because it may outlive its client and the service.
  struct Context {
    const Wiring& wiring;
    LeaderMonitor& leader_monitor;
  };

  LocksService(const Wiring& wiring, LeaderMonitor& leader_monitor)
      : context_(std::make_shared<Context>(Context{wiring, leader_monitor})) {}

  std::unique_ptr<net::CallHandler> OpenAcquire(net::ServerCall& call, const std::shared_ptr<CallAuth>& auth);
  std::unique_ptr<net::CallHandler> OpenHold(net::ServerCall& call, const std::shared_ptr<CallAuth>& auth);
  std::unique_ptr<net::CallHandler> OpenAwaitEnd(net::ServerCall& call, const std::shared_ptr<CallAuth>& auth);
  std::unique_ptr<net::CallHandler> OpenFollowPartitions(net::ServerCall& call, const std::shared_ptr<CallAuth>& auth);
  void Renew(std::string_view message, const Reply& reply);
  void Release(std::string_view message, const Reply& reply);
  void ReleasePartitions(std::string_view message, const Reply& reply);
  void Check(std::string_view message, const Reply& reply);
  void Guard(std::string_view message, const Reply& reply);
  void Unguard(std::string_view message, const Reply& reply);
  void Break(std::string_view message, const Reply& reply);
  void List(std::string_view message, const Reply& reply);

 private:
  coord::Backend& backend() const { return context_->wiring.backend; }

  const std::shared_ptr<const Context> context_;
};

}  // namespace quorate::frontend::etcd
