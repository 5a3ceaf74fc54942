#include "server/ports/admin.h"

#include <utility>

#include "coord/space/errors.h"
#include "net/reactor.h"
#include "server/console/files.h"

namespace quorate::server {
namespace {

constexpr std::string_view kStatusOfSpace = "/status.json?space=";  // The name of a space never needs escaping.

}  // namespace

Admin::Admin(MetricsSources sources, StatusSources status, const SpaceOverview& overview, net::HttpService& client_port)
    : sources_(std::move(sources)), status_(std::move(status)), overview_(overview), client_port_(client_port) {}

bool Admin::IsOwn(std::string_view target) {
  return target == "/" || target == "/metrics" || target == "/status.json" || target.starts_with(kStatusOfSpace) ||
         target.starts_with(console::kFilesPath);
}

void Admin::Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) {
  if (!IsOwn(request.target)) return client_port_.Handle(request, std::move(done));
  net::HttpResponse response;
  if (request.method != "GET") {
    response.status = 405;
    response.body = "use GET\n";
  } else if (request.target == "/metrics") {
    response.content_type = "text/plain; version=0.0.4; charset=utf-8";
    const bool by_name = !status_.config.require_auth;
    response.body = RenderMetrics(sources_) + overview_.Metrics(by_name) + status_.traffic.Metrics(by_name);
  } else if (request.target.starts_with("/status.json")) {
    std::optional<std::string> space;
    if (request.target.starts_with(kStatusOfSpace)) space = request.target.substr(kStatusOfSpace.size());
    Result<std::string> status = StatusDocument(space);
    if (!status.ok()) return done({.status = 404, .body = "there is no such space\n"});
    response.content_type = "application/json";
    response.body = *std::move(status);
  } else {
    response =
        console::FileResponse(request.target == "/" ? "index.html" : request.target.substr(console::kFilesPath.size()));
  }
  done(std::move(response));
}

Result<std::string> Admin::StatusDocument(const std::optional<std::string>& space) const {
  std::optional<std::string> status = StatusJson(status_, sources_.reactors, net::Reactor::NowNs(), space);
  if (!status) return coord::errors::NoSuchSpace(space.value_or(""));
  return *std::move(status);
}

std::unique_ptr<net::HttpHandler> Admin::OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) {
  return IsOwn(request.target) ? nullptr : client_port_.OpenHttp(request, exchange);
}

}  // namespace quorate::server
