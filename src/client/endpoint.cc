#include "client/endpoint.h"

#include <algorithm>
#include <utility>

#include "base/quantities.h"
#include "env/posix/host_port.h"

namespace quorate::client {
namespace {

Result<Endpoint> ParseEndpoint(std::string_view text, const std::shared_ptr<env::TlsContext>& tls) {
  const std::string original(text);
  if (text.starts_with(env::kSocketFileScheme)) {
    Result<env::HostPort> file = env::ParseSocketFile(text);
    if (!file.ok()) return Status::InvalidArgument("endpoint " + file.status().message());
    return Endpoint{std::move(file->host)};
  }
  const bool plain = text.starts_with("http://");
  if (text.starts_with("https://")) {
    if (tls == nullptr) return Status::InvalidArgument("endpoint \"" + original + "\": TLS is not possible here");
    text.remove_prefix(8);
  }
  if (plain) text.remove_prefix(7);
  while (text.ends_with('/')) text.remove_suffix(1);
  const std::size_t colon = text.rfind(':');
  std::string_view host = text.substr(0, std::min(colon, text.size()));
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  Endpoint endpoint{std::string(host), 0, plain ? nullptr : tls};
  if (colon != std::string_view::npos) endpoint.port = ParseInteger<std::uint16_t>(text.substr(colon + 1)).value_or(0);
  if (host.empty() || endpoint.port == 0) {
    return Status::InvalidArgument("endpoint \"" + original + "\": expected host:port");
  }
  return endpoint;
}

}  // namespace

std::string Endpoint::ToString() const {
  return env::HostPort{host, port}.ToString();
}

std::string Endpoint::Url() const {
  if (host.starts_with(env::kSocketFileScheme)) return host;
  return (tls == nullptr ? "http://" : "https://") + ToString();
}

Result<std::vector<Endpoint>> ParseEndpoints(std::string_view list, const std::shared_ptr<env::TlsContext>& tls) {
  std::vector<Endpoint> endpoints;
  for (const std::string_view part : SplitList(list)) {
    ASSIGN_OR_RETURN(Endpoint endpoint, ParseEndpoint(part, tls));
    endpoints.push_back(std::move(endpoint));
  }
  if (endpoints.empty()) return Status::InvalidArgument("no endpoint given: expected host:port,...");
  return endpoints;
}

Result<std::vector<Endpoint>> InSpace(const std::string& space, Result<std::vector<Endpoint>> endpoints) {
  if (!endpoints.ok()) return endpoints;
  for (const char c : space) {
    if (c <= ' ' || c > '~') return Status::InvalidArgument("a space's name has small letters, digits and dashes");
  }
  for (Endpoint& endpoint : *endpoints) endpoint.space = space;
  return endpoints;
}

}  // namespace quorate::client
