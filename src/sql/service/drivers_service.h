// DriversService implements `quorate serve --databases`. It keeps quorate-drivers running next to this node, and serves
// the etcd API to it on a Unix socket in the data directory. It runs on the main thread.
//
// Only the server's own OS user can open the socket. Calls on it therefore run with the server's identity, and need no
// certificate or login.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "env/posix/asio_executor.h"
#include "frontend/etcd/etcd_frontend.h"
#include "net/http/grpc_server.h"
#include "net/reactor.h"
#include "net/server/listener.h"
#include "node/config/config.h"
#include "sql/service/drivers_process.h"

namespace quorate::server {

class DriversService final : public net::GrpcService {
 public:
  DriversService(frontend::etcd::EtcdFrontend& frontend, net::Reactor& reactor)
      : frontend_(frontend), reactor_(reactor) {}

  Status Start(const ServeConfig& config, env::AsioExecutor& executor);
  void Stop();  // Stops the child. The socket stays open so that the child can release its lock.
  std::string problem() const { return process_ ? process_->problem() : ""; }

  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call) override {
    return frontend_.OpenAsServer(path, call);
  }

 private:
  frontend::etcd::EtcdFrontend& frontend_;
  net::Reactor& reactor_;
  std::unique_ptr<net::Listener> listener_;
  std::unique_ptr<DriversProcess> process_;
};

}  // namespace quorate::server
