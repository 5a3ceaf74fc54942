// Doors: one reactor's side of etcd's port. It finds out which space a call is for, and gives it to that one's room;
// a call that chooses none goes straight to default's frontend.
//
// Made by Node for home and by each Edge. Thread rule: that reactor's thread. Its timer runs while there are rooms.
// Invariant: address, server name and metadata never disagree in a call that is served, and what has chosen a space
// that is not there is refused.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "frontend/etcd/etcd_frontend.h"
#include "frontend/etcd/http/gateway.h"
#include "server/routing/space_registry.h"
#include "worker/pending_calls.h"

namespace quorate::server {

class SpaceFrontend;

class SpaceRouter final : public net::GrpcService, public net::HttpService {
 public:
  // `plain` is default's frontend, and `wiring` what that was made of. At home there is no `crossing`, and
  // `reactor` is 0.
  SpaceRouter(frontend::etcd::EtcdFrontend& default_frontend, frontend::etcd::Wiring wiring, SpaceRegistry& registry,
              worker::ThreadBridge* crossing, std::size_t reactor);
  ~SpaceRouter() override;

  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call) override;
  std::unique_ptr<net::HttpHandler> OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) override;
  bool HasService(std::string_view service) const override { return default_frontend_.HasService(service); }
  std::optional<bool> MayHaveRun(const Status& failed) const override { return default_frontend_.MayHaveRun(failed); }
  // Only what OpenHttp has left, which is default's.
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override {
    default_frontend_.Handle(request, std::move(done));
  }
  std::optional<net::HttpHeaders> AcceptWebSocket(const net::HttpRequest& request) override {
    return default_frontend_.AcceptWebSocket(request);
  }

 private:
  using FrontendMap = std::map<std::string, std::unique_ptr<SpaceFrontend>>;

  Result<SpaceFrontend*> Route(const net::ConnectionOrigin* entrance,
                               const std::optional<std::string>& requested);  // null: plain_
  Result<SpaceFrontend*> GetOrCreateFrontend(const std::string& name);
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
  frontend::etcd::Passwords passwords_;  // whose thread all rooms use
  frontend::etcd::Gateway gateway_;      // of all rooms: its calls come back to Open
  FrontendMap frontends_;
  std::list<std::unique_ptr<SpaceFrontend>> closed_;
  env::TimerId timer_ = 0;
};

}  // namespace quorate::server
