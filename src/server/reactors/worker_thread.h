// Edge: a thread that serves some of the client port's connections: sockets, TLS, HTTP, gRPC and a frontend of its own,
// over an worker::EdgeBackend. What plain HTTP asks about the member (/health, /metrics, /version) home answers.
// Busy spaces are lent to it (spaces/offload/space_scheduler.h).
//
// Made by Reactors. Thread rule: its methods are called on home's thread, which touches nothing else of it between
// Start and Stop.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "env/posix/asio_executor.h"
#include "env/posix/os_random.h"
#include "frontend/etcd/etcd_frontend.h"
#include "net/server/listener.h"
#include "server/routing/space_router.h"
#include "worker/worker_backend.h"

namespace quorate::server {

class WorkerThread final : private net::HttpService {
 public:
  // `port` accepts for it, and `at_home` is what that answers with. `number` is 1 for the first that is made for it.
  WorkerThread(std::size_t number, worker::MainThreadHub& hub, net::Listener& port, net::HttpService& main_http,
               SpaceRegistry& registry, const frontend::etcd::Options& options);

  std::thread::native_handle_type Start(const std::string& name);
  // What home has answered goes to the sockets, the connections are closed, the thread ends. Waits for that.
  void Stop();
  env::Executor& executor() { return executor_; }
  bool HasEventBacklog() { return backend_.HasEventBacklog(); }
  // `done` is called on home's thread.
  void CollectMetrics(std::function<void(const net::ServerMetrics&)> done);

 private:
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override;
  std::unique_ptr<net::HttpHandler> OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) override;
  std::optional<net::HttpHeaders> AcceptWebSocket(const net::HttpRequest& request) override;

  net::HttpService& main_http_;
  env::AsioExecutor executor_;
  env::OsRandom random_;
  net::Reactor reactor_{executor_.context(), net::Reactor::SystemCalls::kShared};
  bool serving_ = true;
  worker::WorkerBackend backend_;
  worker::PendingCalls<net::HttpRequest, net::HttpResponse> http_calls_{backend_.bridge()};
  frontend::etcd::EtcdFrontend frontend_;
  SpaceRouter space_router_;
  net::Listener listener_;
  std::thread thread_;
};

}  // namespace quorate::server
