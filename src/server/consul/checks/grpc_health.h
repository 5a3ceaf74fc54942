// GrpcHealth: one call of grpc.health.v1.Health/Check, on a connection of its own.
//
// Made by probe.cc. Thread rule: the reactor's thread. `done` is called once, from the loop, unless this was destroyed,
// which it may do. The time limit is the caller's.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "env/posix/host_port.h"
#include "env/scoped_timer.h"
#include "net/client/grpc_client.h"

namespace quorate::server::consul {

class GrpcHealthCheck final : private net::ClientCallHandler {
 public:
  // Ok: it serves. FAILED_PRECONDITION: there was no connection.
  using Done = std::function<void(const Status&)>;

  GrpcHealthCheck(net::Reactor& reactor, env::Executor& executor, const std::string& service, Done done);
  void Start(const env::HostPort& address, std::shared_ptr<env::TlsContext> tls);

 private:
  void OnState(net::ChannelState state, const Status& reason);
  void OnMessage(std::string_view message) override;
  void OnDone(const net::CallEnd& end) override;
  void Finish(const Status& status);

  std::string request_;
  Done done_;                    // empty once it is known what to tell
  env::ScopedTimer done_timer_;  // a channel is not destroyed from its handlers
  net::GrpcChannel channel_;
};

}  // namespace quorate::server::consul
