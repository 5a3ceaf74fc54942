// Front: what a client's or the admin port answers with. The ports are opened before the keyspace is, which may take
// seconds; until Become, the admin port tells that the member lives and is starting, and how far it is. The client port
// accepts nobody until then: a client that knows several members would send writes here, and not repeat them elsewhere.
//
// Made by Node, one for each port. Thread rule: the reactor's thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "net/http/grpc_server.h"

namespace quorate::server {

class Front final : public net::GrpcService, public net::HttpService {
 public:
  // Brings the numbers of all reactors up to date, for the pages that show them, and says when it has.
  using Count = std::function<void(std::function<void()>)>;

  // How far it is: "opening the keyspace: 35 %".
  void Say(std::string what) { what_ = std::move(what); }
  // Until Become, also passes /health?serializable=true, which older installers use as their liveness probe.
  void PassSerializableHealth() { passes_serializable_ = true; }
  // What a GET of /vitals gets from now on.
  void ServeVitals(std::function<std::string()> json) { vitals_ = std::move(json); }
  // From now on, /metrics omits the series that name a space or a database, unless the caller has a certificate.
  void HideNamesInMetrics() { hides_names_ = true; }
  void Become(net::GrpcService* grpc, net::HttpService& http, Count count = nullptr);

  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call) override;
  bool HasService(std::string_view service) const override;
  std::optional<bool> MayHaveRun(const Status& failed) const override;
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override;
  std::unique_ptr<net::HttpHandler> OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) override;
  std::optional<net::HttpHeaders> AcceptWebSocket(const net::HttpRequest& request) override;

 private:
  std::string what_ = "starting";
  net::GrpcService* grpc_ = nullptr;
  net::HttpService* http_ = nullptr;
  Count count_;
  bool hides_names_ = false;
  bool passes_serializable_ = false;
  std::function<std::string()> vitals_;
};

}  // namespace quorate::server
