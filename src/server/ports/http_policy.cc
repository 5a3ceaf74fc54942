#include "server/ports/http_policy.h"

#include <algorithm>
#include <utility>

#include "coord/auth/certificate_scope.h"
#include "frontend/etcd/gateway.h"
#include "frontend/etcd/http/gateway_call.h"
#include "net/http/browser_request.h"
#include "net/http/host_header.h"
#include "node/config/admin_access.h"
#include "node/config/exposure.h"
#include "server/console/files.h"
#include "server/routing/console_request.h"

namespace quorate::server {
namespace {

using frontend::etcd::PlainText;

std::string HeaderOrEmpty(const net::HttpRequest& request, std::string_view name) {
  const std::string* value = net::FindHeader(request.headers, name);
  return value == nullptr ? std::string() : *value;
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

// Removes the CORS headers, forbids framing, and allows scripts only from this server.
void EditConsoleHeaders(net::HttpHeaders* headers) {
  std::erase_if(*headers, [](const auto& header) { return header.first.starts_with("Access-Control-"); });
  headers->emplace_back("Content-Security-Policy",
                        "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; "
                        "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
                        "require-trusted-types-for 'script'");
  headers->emplace_back("X-Frame-Options", "DENY");
  headers->emplace_back("X-Content-Type-Options", "nosniff");
  headers->emplace_back("Cross-Origin-Resource-Policy", "same-origin");
  headers->emplace_back("Referrer-Policy", "same-origin");
  headers->emplace_back("Cache-Control", "no-store");
}

// Returns true if --require-auth lets anyone request `target`. These pages either contain no names, or check the
// caller's credentials themselves. Any other page is closed, including one that is added later.
bool IsOpenPage(std::string_view target) {
  const std::string_view path = target.substr(0, target.find('?'));
  return path == "/" || path == "/health" || path == "/version" || path == "/metrics" || path.starts_with("/livez") ||
         path.starts_with("/readyz") || IsConsolePath(path) || frontend::etcd::Gateway::IsPath(path);
}

// If `gateway_refusal` is set, it answers all requests for the JSON gateway and the console. The admin port's status
// page is an exception: it is the console's overview, and works without the gateway.
net::HttpFilter MakeHttpFilter(const ServeConfig& config, bool has_status_page,
                               std::optional<net::HttpResponse> gateway_refusal) {
  return
      [http = config.http, require_auth = config.require_auth, browser_policy = BrowserPolicyOf(config),
       has_status_page, gateway_refusal = std::move(gateway_refusal)](const net::HttpRequest& request, bool encrypted) {
        const bool status_page =
            has_status_page && (request.target == "/" || request.target.starts_with(console::kFilesPath));
        const bool for_console = !status_page && IsConsolePath(request.target);
        net::HttpFilterResult result;
        // The whitelist prevents DNS rebinding. TLS prevents it too, because the browser checks the server's name.
        if (!encrypted && !http.hosts.empty() &&
            !http.hosts.contains(net::HostWithoutPort(HeaderOrEmpty(request, "host")))) {
          result.refusal = PlainText(421, "the Host header was unrecognized: add it to --host-whitelist, or use TLS\n");
        } else if (!has_status_page && !gateway_refusal && net::IsBrowserAtRoot(request)) {
          result.refusal = net::HttpResponse{.status = 307, .headers = {{"Location", "/console/"}}};
        } else if (for_console) {
          result.refusal = gateway_refusal ? gateway_refusal : browser_policy.CheckSameOrigin(request, encrypted);
        } else if (gateway_refusal && frontend::etcd::Gateway::IsPath(request.target)) {
          result.refusal = gateway_refusal;
          // As in etcd, a browser's preflight request succeeds on every path.
          if (request.method == "OPTIONS") result.refusal = net::HttpResponse{200, "", "", gateway_refusal->headers};
        } else if (require_auth && !IsOpenPage(request.target) &&
                   !coord::CertificateBelongsTo(request.certificate_name, "default")) {
          result.refusal = PlainText(403,
                                     "permission denied (--require-auth): use an etcd port, with a client certificate "
                                     "or with the console at /console/\n");
        }
        if (for_console || status_page) {
          result.edit_headers = EditConsoleHeaders;
        } else if (!http.origins.empty() && !http.origins.contains("*")) {
          const std::string origin = HeaderOrEmpty(request, "origin");
          result.edit_headers = RestrictOrigin(origin, http.origins.contains(origin));
        }
        return result;
      };
}

std::optional<net::HttpResponse> RefusalIfGatewayIsOff(const ServeConfig& config) {
  if (config.http.gateway) return std::nullopt;
  net::HttpResponse not_found = PlainText(404, "404 page not found\n");
  frontend::etcd::AddCrossOriginHeaders(&not_found);
  return not_found;
}

}  // namespace

net::HttpFilter EtcdPortFilter(const ServeConfig& config) {
  return MakeHttpFilter(config, /*has_status_page=*/false, RefusalIfGatewayIsOff(config));
}

net::HttpFilter AdminPortFilter(const ServeConfig& config) {
  if (!config.http.gateway || AdminServesGateway(config))
    return MakeHttpFilter(config, /*has_status_page=*/true, RefusalIfGatewayIsOff(config));
  const Status refusal(
      StatusCode::kPermissionDenied,
      config.require_auth ? "quorate: the admin port serves no data with --require-auth: use the client port"
                          : "quorate: the admin port serves no data, because clients need certificates: use the client "
                            "port, or start the member with --insecure-admin-gateway");
  return MakeHttpFilter(config, /*has_status_page=*/true, frontend::etcd::ErrorResponse(refusal));
}

}  // namespace quorate::server
