#include "server/ports/http_policy.h"

#include <algorithm>
#include <utility>

#include "frontend/etcd/gateway.h"
#include "frontend/etcd/http/gateway_call.h"
#include "node/config/admin_access.h"

namespace quorate::server {
namespace {

using frontend::etcd::PlainText;

std::string HeaderOrEmpty(const net::HttpRequest& request, std::string_view name) {
  const std::string* value = net::FindHeader(request.headers, name);
  return value == nullptr ? std::string() : *value;
}

// Turns "example.com:2379" into "example.com", and "[::1]:2379" into "::1".
std::string HostWithoutPort(const std::string& host) {
  if (host.starts_with('[')) return host.substr(1, host.find(']') - 1);
  return host.substr(0, host.find(':'));
}

// The frontend allows every origin. This narrows its headers to `origin`, or removes them.
net::HttpHeaderEdit RestrictOrigin(std::string origin, bool allowed) {
  return [origin = std::move(origin), allowed](net::HttpHeaders* headers) {
    if (!allowed)
      std::erase_if(*headers, [](const auto& header) { return header.first.starts_with("Access-Control-"); });
    for (auto& [name, value] : *headers) {
      if (name == "Access-Control-Allow-Origin") value = origin;
    }
    headers->emplace_back("Vary", "Origin");
  };
}

// If `gateway_refusal` is set, it answers all requests for the JSON gateway.
net::HttpFilter MakeHttpFilter(const HttpAccess& http, std::optional<net::HttpResponse> gateway_refusal) {
  if (http.hosts.empty() && http.origins.empty() && !gateway_refusal) return nullptr;
  return [http, gateway_refusal = std::move(gateway_refusal)](const net::HttpRequest& request, bool encrypted) {
    net::HttpFilterResult result;
    // The whitelist prevents DNS rebinding. TLS prevents it too, because the browser checks the server's name.
    if (!encrypted && !http.hosts.empty() && !http.hosts.contains(HostWithoutPort(HeaderOrEmpty(request, "host")))) {
      result.refusal = PlainText(421, "the Host header was unrecognized: add it to --host-whitelist, or use TLS\n");
    } else if (gateway_refusal && frontend::etcd::Gateway::IsPath(request.target)) {
      result.refusal = gateway_refusal;
      // As in etcd, a browser's preflight request succeeds on every path.
      if (request.method == "OPTIONS") result.refusal = net::HttpResponse{200, "", "", gateway_refusal->headers};
    }
    if (!http.origins.empty()) {
      const std::string origin = HeaderOrEmpty(request, "origin");
      result.edit_headers = RestrictOrigin(origin, http.origins.contains(origin));
    }
    return result;
  };
}

}  // namespace

net::HttpFilter EtcdPortFilter(const ServeConfig& config) {
  if (config.http.gateway) return MakeHttpFilter(config.http, std::nullopt);
  net::HttpResponse not_found = PlainText(404, "404 page not found\n");
  frontend::etcd::AddCrossOriginHeaders(&not_found);
  return MakeHttpFilter(config.http, std::move(not_found));
}

net::HttpFilter AdminPortFilter(const ServeConfig& config) {
  if (!config.http.gateway || AdminServesGateway(config)) return EtcdPortFilter(config);
  const Status refusal(StatusCode::kPermissionDenied,
                       "quorate: the admin port serves no data, because clients need certificates: use the client "
                       "port, or start the member with --insecure-admin-gateway");
  return MakeHttpFilter(config.http, frontend::etcd::ErrorResponse(refusal));
}

}  // namespace quorate::server
