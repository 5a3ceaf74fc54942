#include "server/reactors/worker_thread.h"

#include <pthread.h>

#include <utility>

#include "base/crash/crash_report.h"
#include "server/reactors/arena.h"

namespace quorate::server {
namespace {

frontend::etcd::Options OptionsOfWorker(frontend::etcd::Options options, worker::FastPath& shortcuts,
                                        frontend::etcd::NodeBackend& node) {
  options.node = &node;
  options.shortcuts = &shortcuts;
  return options;
}

}  // namespace

WorkerThread::WorkerThread(std::size_t number, worker::MainThreadHub& hub, net::Listener& port,
                           net::HttpService& main_http, SpaceRegistry& registry, const frontend::etcd::Options& options,
                           requests::NodeContext& requests)
    : main_http_(main_http),
      main_node_(*options.node),
      gate_(requests, executor_),
      // The listener is destroyed before the frontend, so this hook must not use it after Stop.
      backend_(hub, executor_,
               {[this] { return serving_ ? listener_.metrics().bytes.received : 0; },
                [this](bool paused) { reactor_.HoldReading(paused); }}),
      frontend_(backend_, executor_, random_, OptionsOfWorker(options, backend_, *this)),
      space_router_(frontend_, {backend_, executor_, random_, OptionsOfWorker(options, backend_, *this)}, registry,
                    &backend_.bridge(), number),
      listener_(reactor_, port.limits(), &space_router_, this),
      socket_bridge_(hub, executor_, &socket_window_) {
  reactor_.gate = &gate_;
  port.ShareWith(listener_);
}

std::thread::native_handle_type WorkerThread::Start(const std::string& name) {
  thread_ = std::thread([this, name] {
    ::pthread_setname_np(::pthread_self(), name.c_str());
    ReportStackOverflowsOfThisThread();
    UseDedicatedArena(executor_);
    executor_.Run();
  });
  return thread_.native_handle();
}

void WorkerThread::Stop() {
  socket_bridge_.to_worker().Send();
  backend_.bridge().PostToWorker([this] {
    executor_.Post([this] {  // Runs after the flush that the last responses scheduled.
      listener_.Close();
      serving_ = false;
      executor_.Stop();
    });
  });
  backend_.bridge().to_worker().Send();
  thread_.join();
}

net::StreamOffloader::Worker WorkerThread::OffloadTarget() {
  return {.reactor = socket_reactor_,
          .post_to_worker = [this](std::function<void()> task) { socket_bridge_.PostToWorker(std::move(task)); },
          .post_to_main =
              [this](std::function<void()> task, std::size_t bytes_read) {
                socket_bytes_read_ += bytes_read;
                socket_bridge_.PostToMain(std::move(task));
              }};
}

void WorkerThread::CollectMetrics(std::function<void(const net::ServerMetrics&)> done) {
  backend_.bridge().PostToWorker([this, done = std::move(done)]() mutable {
    backend_.bridge().PostToMain([done = std::move(done), metrics = listener_.metrics()] { done(metrics); });
  });
}

void WorkerThread::Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) {
  http_calls_.Start(
      {.method = request.method, .target = request.target, .body = {}, .certificate_name = request.certificate_name},
      std::move(done), [this](auto& call) { main_http_.Handle(call.request, call.ReplyCallback()); });
}

void WorkerThread::Call(frontend::etcd::NodeCall call, Done done) {
  node_calls_.Start(std::move(call), std::move(done),
                    [this](auto& pending) { main_node_.Call(std::move(pending.request), pending.ReplyCallback()); });
}

std::unique_ptr<net::HttpHandler> WorkerThread::OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) {
  return space_router_.OpenHttp(request, exchange);
}

std::optional<net::HttpHeaders> WorkerThread::AcceptWebSocket(const net::HttpRequest& request) {
  return frontend_.AcceptWebSocket(request);
}

}  // namespace quorate::server
