#include "server/consul/ui_redirect.h"

#include <algorithm>
#include <cctype>
#include <optional>
#include <utility>

#include "net/http/browser_request.h"
#include "net/http/host_header.h"
#include "node/config/admin_access.h"
#include "node/config/reserved_ports.h"

namespace quorate::server::consul {
namespace {

// Prefers the space's own etcd port, because its users may be unable to reach the shared ports.
std::optional<ClientAddress> ConsoleAddress(const ServeConfig& config, const std::string& space,
                                            const std::vector<coord::SpacePort>& ports) {
  constexpr auto kEtcd = coord::SpacePort::Wire::kEtcd;
  std::vector<ClientAddress> all;
  for (const coord::SpacePort& port : ports) {
    if (port.wire != kEtcd) continue;
    all.push_back({{ListenHosts(config, port).front(), static_cast<std::uint16_t>(port.port)}, UsesTls(config, port)});
  }
  for (const SpaceAddress& own : config.listen_spaces) {
    if (own.space == space && own.protocol == kEtcd) all.push_back(own.address);
  }
  all.insert(all.end(), config.listen_etcd.begin(), config.listen_etcd.end());
  if (AdminServesGateway(config)) all.push_back({config.listen_admin});
  const auto tcp = std::ranges::find_if(all, [](const ClientAddress& one) { return one.host_port.port != 0; });
  return config.http.gateway && tcp != all.end() ? std::optional(*tcp) : std::nullopt;
}

// Returns the host that the browser used, or localhost if the header is not a plain name or address.
std::string BrowserHost(const net::HttpRequest& request) {
  const std::string* header = net::FindHeader(request.headers, "host");
  const std::string host = header == nullptr ? "" : net::HostWithoutPort(*header);
  const auto is_plain = [](unsigned char c) { return std::isalnum(c) != 0 || c == '.' || c == '-' || c == ':'; };
  return !host.empty() && std::ranges::all_of(host, is_plain) ? host : "localhost";
}

}  // namespace

net::HttpFilter UiRedirectFilter(const ServeConfig& config, std::string space,
                                 std::function<std::vector<coord::SpacePort>()> space_ports) {
  return [&config, space = std::move(space), space_ports = std::move(space_ports)](const net::HttpRequest& request,
                                                                                   bool) -> net::HttpFilterResult {
    if (request.method != std::string_view("GET")) return {};
    const bool wants_ui =
        request.target == "/ui" || request.target.starts_with("/ui/") || net::IsBrowserAtRoot(request);
    if (!wants_ui) return {};
    std::optional<ClientAddress> address =
        ConsoleAddress(config, space, space_ports ? space_ports() : std::vector<coord::SpacePort>());
    if (!address) {
      return {net::HttpResponse{.status = 404,
                                .body = "The console needs --listen-etcd or --listen-admin, and the JSON gateway.\n"}};
    }
    if (IsWildcard(address->host_port.host)) address->host_port.host = BrowserHost(request);
    const std::string url = address->ToUrl() + "/console/#/services?space=" + space;
    return {net::HttpResponse{.status = 307, .body = url + "\n", .headers = {{"Location", url}}}};
  };
}

}  // namespace quorate::server::consul
