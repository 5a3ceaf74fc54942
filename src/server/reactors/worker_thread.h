// WorkerThread serves a share of the etcd port's connections on its own thread. It handles sockets, TLS, HTTP and gRPC,
// and runs its own etcd frontend over a worker::WorkerBackend. It forwards plain HTTP requests about the node (/health,
// /metrics, /version) and the calls of the node's services to the main thread. Busy spaces are offloaded to it
// (spaces/offload/space_scheduler.h), and so are the sockets of the other ports (net/stream_offloader.h).
//
// Call the public methods on the main thread. Between Start and Stop, all other state belongs to the worker thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "env/posix/asio_executor.h"
#include "env/posix/os_random.h"
#include "frontend/etcd/common/node_backend.h"
#include "frontend/etcd/etcd_frontend.h"
#include "net/server/listener.h"
#include "net/stream_offloader.h"
#include "requests/request_gate.h"
#include "server/routing/space_router.h"
#include "worker/worker_backend.h"

namespace quorate::server {

class WorkerThread final : private net::HttpService, private frontend::etcd::NodeBackend {
 public:
  // `port` accepts the connections and passes some of them to this worker. `main_http` answers the forwarded HTTP
  // requests. Workers are numbered from 1.
  WorkerThread(std::size_t number, worker::MainThreadHub& hub, net::Listener& port, net::HttpService& main_http,
               SpaceRegistry& registry, const frontend::etcd::Options& options, requests::NodeContext& requests);

  std::thread::native_handle_type Start(const std::string& name);
  // Flushes the responses that the main thread has already produced, closes all connections, and joins the thread.
  void Stop();
  env::Executor& executor() { return executor_; }
  net::StreamOffloader::Worker OffloadTarget();
  bool HasEventBacklog() { return backend_.HasEventBacklog(); }
  // Reads the listener's metrics on the worker thread, and calls `done` with them on the main thread.
  void CollectMetrics(std::function<void(const net::ServerMetrics&)> done);

 private:
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override;
  std::unique_ptr<net::HttpHandler> OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) override;
  std::optional<net::HttpHeaders> AcceptWebSocket(const net::HttpRequest& request) override;
  void Call(frontend::etcd::NodeCall call, Done done) override;

  net::HttpService& main_http_;
  frontend::etcd::NodeBackend& main_node_;
  env::AsioExecutor executor_;
  env::OsRandom random_;
  requests::RequestGate gate_;
  net::Reactor reactor_{executor_.context(), net::Reactor::SystemCalls::kShared};
  bool serving_ = true;
  worker::WorkerBackend backend_;
  worker::PendingCalls<net::HttpRequest, net::HttpResponse> http_calls_{backend_.bridge()};
  worker::PendingCalls<frontend::etcd::NodeCall, Result<frontend::etcd::NodeResponse>> node_calls_{backend_.bridge()};
  frontend::etcd::EtcdFrontend frontend_;
  SpaceRouter space_router_;
  net::Listener listener_;
  // The offloaded sockets have their own window, so that a stalled space cannot hold back their pings.
  net::Reactor socket_reactor_{executor_.context(), net::Reactor::SystemCalls::kShared};
  std::uint64_t socket_bytes_read_ = 0;
  worker::SendWindow socket_window_{
      executor_, {[this] { return socket_bytes_read_; }, [this](bool paused) { socket_reactor_.HoldReading(paused); }}};
  worker::ThreadBridge socket_bridge_;
  std::thread thread_;
};

}  // namespace quorate::server
