#include "server/reactors/edge.h"

#include <pthread.h>

#include <utility>

#include "server/reactors/arena.h"

namespace quorate::server {
namespace {

frontend::etcd::Options WithShortcuts(frontend::etcd::Options options, edge::Shortcuts& shortcuts) {
  options.shortcuts = &shortcuts;
  return options;
}

}  // namespace

Edge::Edge(std::size_t number, edge::Home& home, net::Listener& port, net::HttpService& at_home, spaces::Lobby& lobby,
           const frontend::etcd::Options& options)
    : at_home_(at_home),
      // The frontend outlives the listener, and cancels its own watches when it ends.
      backend_(home, executor_,
               {[this] { return serving_ ? listener_.metrics().bytes.received : 0; },
                [this](bool held) { reactor_.HoldReading(held); }}),
      frontend_(backend_, executor_, random_, WithShortcuts(options, backend_)),
      doors_(frontend_, {backend_, executor_, random_, WithShortcuts(options, backend_)}, lobby, &backend_.crossing(),
             number),
      listener_(reactor_, port.limits(), &doors_, this) {
  port.ShareWith(listener_);
}

std::thread::native_handle_type Edge::Start(const std::string& name) {
  thread_ = std::thread([this, name] {
    ::pthread_setname_np(::pthread_self(), name.c_str());
    TakeOwnArena(executor_);
    executor_.Run();
  });
  return thread_.native_handle();
}

void Edge::Stop() {
  backend_.crossing().ToEdge([this] {
    executor_.Post([this] {  // behind the flush that the last answers have asked for
      listener_.Close();
      serving_ = false;
      executor_.Stop();
    });
  });
  backend_.crossing().to_edge().Send();
  thread_.join();
}

void Edge::Count(std::function<void(const net::ServerMetrics&)> done) {
  backend_.crossing().ToEdge([this, done = std::move(done)]() mutable {
    backend_.crossing().ToHome([done = std::move(done), metrics = listener_.metrics()] { done(metrics); });
  });
}

void Edge::Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) {
  pages_.Begin({request.method, request.target, {}}, std::move(done),
               [this](auto& trip) { at_home_.Handle(trip.question, trip.Answerer()); });
}

std::unique_ptr<net::HttpHandler> Edge::OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) {
  return doors_.OpenHttp(request, exchange);
}

std::optional<net::HttpHeaders> Edge::AcceptWebSocket(const net::HttpRequest& request) {
  return frontend_.AcceptWebSocket(request);
}

}  // namespace quorate::server
