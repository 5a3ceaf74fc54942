// SpaceRouter determines the space of each request on the etcd port, and passes the request to that space's
// SpaceFrontend. A request can select a space by its port, by its TLS server name, or by `quorate-space` metadata. A
// request that selects no space goes directly to the frontend of `default`.
//
// A request is refused if these three sources disagree, or if the selected space does not exist.
//
// Not thread-safe: the main thread and each worker thread have their own router. A SpaceFrontend is created on first
// use and destroyed after about 10 s without requests. The sweep timer runs only while there are such frontends.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/lifetime_guard.h"
#include "frontend/etcd/etcd_frontend.h"
#include "frontend/etcd/gateway.h"
#include "server/routing/space_registry.h"
#include "worker/pending_calls.h"

namespace quorate::server {

class SpaceFrontend;

class SpaceRouter final : public net::GrpcService, public net::HttpService {
 public:
  // `wiring` is the wiring of `default_frontend`. On the main thread, `bridge` is null and `reactor` is 0.
  SpaceRouter(frontend::etcd::EtcdFrontend& default_frontend, frontend::etcd::Wiring wiring, SpaceRegistry& registry,
              worker::ThreadBridge* bridge, std::size_t reactor);
  ~SpaceRouter() override;

  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call) override;
  std::unique_ptr<net::HttpHandler> OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) override;
  bool HasService(std::string_view service) const override { return default_frontend_.HasService(service); }
  std::optional<bool> MayHaveRun(const Status& failed) const override { return default_frontend_.MayHaveRun(failed); }
  // Receives only the requests that OpenHttp declined, all of which are for `default`.
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override {
    default_frontend_.Handle(request, std::move(done));
  }
  std::optional<net::HttpHeaders> AcceptWebSocket(const net::HttpRequest& request) override {
    return default_frontend_.AcceptWebSocket(request);
  }

 private:
  using FrontendMap = std::map<std::string, std::unique_ptr<SpaceFrontend>>;

  // Returns the space that the port or the TLS server name selects, if any. Fails if they or `requested` disagree.
  Result<std::optional<std::string>> BoundSpace(const net::ConnectionOrigin* entrance,
                                                const std::optional<std::string>& requested) const;
  // Returns null if the request is for default_frontend_.
  Result<SpaceFrontend*> Route(const net::ConnectionOrigin* entrance, const std::optional<std::string>& requested);
  Result<SpaceFrontend*> GetOrCreateFrontend(const std::string& name);
  void ServeMetrics(const std::string& space, std::function<void(net::HttpResponse)> done);
  void CallConsole(ConsoleRequest request, std::function<void(net::HttpResponse)> done);
  // Waits for output capacity, and then answers a request whose response is expected to have at most `bytes`.
  void ServeConsoleData(const ConsoleRequest& request, std::size_t bytes, net::HttpExchange& exchange,
                        const LifetimeGuard::Token& alive);
  std::unique_ptr<net::HttpHandler> OpenConsole(net::HttpRequest& request, net::HttpExchange& exchange);
  void OnResolved(const std::string& name, SpaceRegistry::ResolveResult resolved);
  FrontendMap::iterator Close(FrontendMap::iterator space);
  void ScheduleSweep();
  void Sweep();

  frontend::etcd::EtcdFrontend& default_frontend_;
  const frontend::etcd::Wiring wiring_;
  SpaceRegistry& registry_;
  worker::SendWindow* const window_;
  const std::size_t reactor_;
  std::optional<worker::PendingCalls<std::string, SpaceRegistry::ResolveResult>> resolve_calls_;
  std::optional<worker::PendingCalls<std::string, Result<std::string>>> metrics_calls_;
  std::optional<worker::PendingCalls<ConsoleRequest, net::HttpResponse>> console_calls_;
  frontend::etcd::Passwords passwords_;  // All spaces share this hashing thread.
  frontend::etcd::Gateway gateway_;      // Shared by all spaces. It routes its calls through Open.
  FrontendMap frontends_;
  std::list<std::unique_ptr<SpaceFrontend>> closed_;
  env::TimerId timer_ = 0;
};

}  // namespace quorate::server
