#include "server/ports/admin.h"

#include <utility>

#include "monitor/status/page.h"
#include "net/reactor.h"

namespace quorate::server {

Admin::Admin(MetricsSources sources, StatusSources status, const SpaceOverview& overview, net::HttpService& client_port)
    : sources_(std::move(sources)), status_(std::move(status)), overview_(overview), client_port_(client_port) {}

bool Admin::IsOwn(std::string_view target) {
  return target == "/" || target == "/metrics" || target == "/status.json";
}

void Admin::Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) {
  if (!IsOwn(request.target)) return client_port_.Handle(request, std::move(done));
  net::HttpResponse response;
  if (request.method != "GET") {
    response.status = 405;
    response.body = "use GET\n";
  } else if (request.target == "/metrics") {
    response.content_type = "text/plain; version=0.0.4; charset=utf-8";
    response.body = RenderMetrics(sources_) + overview_.Metrics(true);
  } else if (request.target == "/status.json") {
    response.content_type = "application/json";
    response.body = StatusJson(status_, sources_.reactors, net::Reactor::NowNs());
  } else {
    response.content_type = "text/html; charset=utf-8";
    response.body = kStatusPage;
  }
  done(std::move(response));
}

std::unique_ptr<net::HttpHandler> Admin::OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) {
  return IsOwn(request.target) ? nullptr : client_port_.OpenHttp(request, exchange);
}

}  // namespace quorate::server
