#include "server/console/browser_policy.h"

#include <absl/strings/ascii.h>

#include "net/http/host_header.h"
#include "net/ip_address.h"

namespace quorate::server::console {

BrowserPolicy::BrowserPolicy(const ServeConfig& config) {
  const auto add = [this](const std::string& host) { host_names_.insert(absl::AsciiStrToLower(host)); };
  add("localhost");
  add(config.listen_admin.host);
  add(config.advertise_peer.host);
  for (const std::string& host : config.http.hosts) add(host);
  for (const ClientAddress& address : config.listen_etcd) add(address.host_port.host);
  for (const SpaceAddress& own : config.listen_spaces) add(own.address.host_port.host);
  for (const std::string& url : config.advertise_etcd) {
    if (const Result<HostPort> address = ParseAddress(url); address.ok()) add(address->host);
  }
  host_names_.erase("");
}

std::optional<net::HttpResponse> BrowserPolicy::Check(const net::HttpRequest& request, bool encrypted) const {
  const std::string* header = net::FindHeader(request.headers, "host");
  const std::string authority = header == nullptr ? "" : absl::AsciiStrToLower(*header);
  const std::string host = net::HostWithoutPort(authority);
  if (!encrypted && !host_names_.contains(host) && !net::IpAddress::Parse(host)) {
    return net::HttpResponse{.status = 421,
                             .body =
                                 "the console does not know this host name: add it to --host-whitelist, or use "
                                 "an IP address or TLS\n"};
  }
  // A proxy may have ended TLS, so an unencrypted request may come from an https page.
  const std::string* origin = net::FindHeader(request.headers, "origin");
  if (origin == nullptr || *origin == "https://" + authority || (!encrypted && *origin == "http://" + authority))
    return std::nullopt;
  return net::HttpResponse{.status = 403, .body = "the console refuses requests from pages of another origin\n"};
}

void BrowserPolicy::EditHeaders(net::HttpHeaders* headers) {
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

}  // namespace quorate::server::console
