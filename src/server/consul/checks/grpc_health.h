// GrpcHealthCheck makes one call to grpc.health.v1.Health/Check, on its own connection. It runs on the reactor's
// thread. The caller enforces the timeout.
//
// `done` is called once, from the event loop, unless the object is destroyed first. `done` may destroy the object.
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
  // The status is OK if the service is SERVING, FAILED_PRECONDITION if the connection failed, and UNAVAILABLE
  // otherwise.
  using Done = std::function<void(const Status&)>;

  GrpcHealthCheck(net::Reactor& reactor, env::Executor& executor, const std::string& service, Done done);
  void Start(const env::HostPort& address, std::shared_ptr<env::TlsContext> tls);

 private:
  void OnState(net::ChannelState state, const Status& reason);
  void OnMessage(std::string_view message) override;
  void OnDone(const net::CallEnd& end) override;
  void Finish(const Status& status);

  std::string request_;
  Done done_;                    // Empty once the result is known.
  env::ScopedTimer done_timer_;  // Defers `done`, because a channel's handler must not destroy it.
  net::GrpcChannel channel_;
};

}  // namespace quorate::server::consul
