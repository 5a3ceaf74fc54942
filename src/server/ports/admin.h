// Admin: the admin port. The status page and what it asks for, /metrics, and what the client port answers over HTTP
// again, for a probe that must not reach the clients' port. AdminPortFilter decides whether that includes the gateway.
//
// Made by Node. Thread rule: the reactor's thread.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "monitor/report/metrics.h"
#include "monitor/status/status_json.h"
#include "net/http/grpc_server.h"
#include "server/services/space_overview.h"

namespace quorate::server {

class Admin final : public net::HttpService {
 public:
  Admin(MetricsSources sources, StatusSources status, const SpaceOverview& overview, net::HttpService& client_port);

  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override;
  std::unique_ptr<net::HttpHandler> OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) override;
  // Returns /status.json, with the traffic of `space` or of all spaces.
  Result<std::string> StatusDocument(const std::optional<std::string>& space) const;

 private:
  static bool IsOwn(std::string_view target);  // the rest is the client port's

  MetricsSources sources_;
  const StatusSources status_;
  const SpaceOverview& overview_;
  net::HttpService& client_port_;
};

}  // namespace quorate::server
