// Drivers: `serve --databases`. Keeps quorate-drivers running beside this member, and is the port by which that speaks
// to it: a socket file in the data directory, which belongs to whoever runs the server. Who comes in there is the
// server itself, so it needs neither a certificate nor a user.
//
// Made by Node. Thread rule: the reactor's thread.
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
  void Stop();  // the process; the port stays open for its last words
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
