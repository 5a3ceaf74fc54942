#include "server/consul/checks/target.h"

#include <algorithm>
#include <utility>

#include "base/base64.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/text_util.h"
#include "net/http/grpc.h"
#include "net/http/header_fields.h"

namespace quorate::server::consul {
namespace {

Result<ProbeTarget> WithEndpoint(const std::string& address, ProbeTarget target) {
  Result<env::HostPort> endpoint = env::ParseHostPort(address.starts_with(':') ? "localhost" + address : address);
  if (!endpoint.ok()) return Status::InvalidArgument(target.title + ": " + endpoint.status().message());
  target.endpoint = *std::move(endpoint);
  return target;
}

// Builds the request target from `rest`, the part of a URL after the host.
std::string PathAndQuery(std::string_view rest) {
  std::string path = rest.starts_with('/') ? "" : "/";
  for (const char c : rest.substr(0, rest.find('#')))
    path += c > ' ' && c <= '~' ? std::string(1, c) : frontend::consul::EscapeUrl({&c, 1});
  return path;
}

// Returns the target that sends `request` to `url`. Adds the headers that `request` lacks.
Result<ProbeTarget> ParseUrl(const std::string& url, net::HttpRequest request) {
  const bool tls = net::LowerCase(url).starts_with("https://");
  const std::string scheme = tls ? "https://" : "http://";
  if (!net::LowerCase(url).starts_with(scheme)) return Status::InvalidArgument("a URL begins with http:// or https://");
  std::string host = url.substr(scheme.size(), url.find_first_of("/?#", scheme.size()) - scheme.size());
  const std::string rest = url.substr(scheme.size() + host.size());

  request.target = PathAndQuery(rest);
  const auto set_default_header = [&request](const char* name, const std::string& value) {
    if (net::FindHeader(request.headers, name) == nullptr) request.headers.emplace_back(name, value);
  };
  if (const std::size_t at = host.rfind('@'); at != std::string::npos) {
    std::string credential = "Basic ";
    AppendBase64(net::PercentDecode(host.substr(0, at)) + (host.find(':') < at ? "" : ":"), &credential);
    set_default_header("authorization", credential);
    host.erase(0, at + 1);
  }
  set_default_header("host", host);
  set_default_header("user-agent", "Consul Health Check");  // Services filter their logs by this value.
  set_default_header("accept", "text/plain, text/*, */*");
  set_default_header("connection", "close");

  const std::string title = "HTTP " + request.method + " " + scheme + host + rest;
  ProbeTarget target{.protocol = ProbeTarget::Protocol::kHttp,
                     .title = title,
                     .tls = tls,
                     .origin = scheme + host,
                     .request = std::move(request)};
  if (host.ends_with(']') || host.find(':') == std::string::npos) host += tls ? ":443" : ":80";
  return WithEndpoint(host, std::move(target));
}

Result<ProbeTarget> ParseHttpTarget(const coord::consul::CheckDefinition& definition) {
  net::HttpRequest request{definition.method.empty() ? "GET" : definition.method, "", definition.body};
  for (const auto& [name, value] : frontend::consul::HeaderOf(definition))
    request.headers.emplace_back(net::LowerCase(name), value);
  return ParseUrl(definition.http, std::move(request));
}

// Resolves the segments "." and ".." in the path of a request target.
std::string WithoutDotSegments(std::string_view target) {
  const std::string_view path = target.substr(0, target.find('?'));
  std::string result;
  for (std::size_t at = 0, end = 0; at < path.size(); at = end) {
    end = std::min(path.find('/', at + 1), path.size());
    const std::string_view segment = path.substr(at, end - at);
    if (segment != "/." && segment != "/..") {
      result += segment;
      continue;
    }
    if (segment == "/.." && !result.empty()) result.erase(result.rfind('/'));
    if (end == path.size()) result += '/';
  }
  return result.append(target.substr(path.size()));
}

bool NamesHost(const std::string& location) {
  const std::size_t first = location.find_first_of(":/?#");
  return location.starts_with("//") || (first != std::string::npos && location[first] == ':');
}

// Returns the URL that `location` means in a response from `base`, as in RFC 3986, section 5.2.
std::string ResolveLocation(const ProbeTarget& base, const std::string& location) {
  if (location.starts_with("//")) return (base.tls ? "https:" : "http:") + location;
  if (NamesHost(location)) return location;
  if (location.starts_with('/')) return base.origin + location;
  if (location.starts_with('#')) return base.origin + base.request.target;
  const std::string path = base.request.target.substr(0, base.request.target.find('?'));
  return base.origin + (location.starts_with('?') ? path : path.substr(0, path.rfind('/') + 1)) + location;
}

void EraseHeaders(std::initializer_list<std::string_view> names, net::HttpRequest* request) {
  std::erase_if(request->headers, [names](const auto& field) { return std::ranges::count(names, field.first) > 0; });
}

}  // namespace

Result<ProbeTarget> ParseTarget(const coord::consul::CheckDefinition& definition) {
  if (!definition.http.empty()) return ParseHttpTarget(definition);
  if (frontend::consul::IsUdp(definition))
    return WithEndpoint(definition.tcp,
                        {.protocol = ProbeTarget::Protocol::kUdp, .title = "UDP connect " + definition.tcp});
  if (!definition.tcp.empty()) {
    const bool tls = frontend::consul::UsesTcpWithTls(definition);
    return WithEndpoint(definition.tcp,
                        {.title = (tls ? "TCP+TLS connect " : "TCP connect ") + definition.tcp, .tls = tls});
  }

  const std::size_t slash = definition.grpc.find('/');
  return WithEndpoint(definition.grpc.substr(0, slash),
                      {.protocol = ProbeTarget::Protocol::kGrpc,
                       .title = "gRPC check " + definition.grpc,
                       .tls = definition.grpc_tls,
                       .grpc_service = slash == std::string::npos ? "" : definition.grpc.substr(slash + 1)});
}

Result<ProbeTarget> RedirectedTarget(const ProbeTarget& from, int status, const std::string& location) {
  constexpr int kTemporaryRedirect = 307;
  net::HttpRequest request = from.request;
  if (status < kTemporaryRedirect) {
    if (request.method != "HEAD") request.method = "GET";
    request.body.clear();
    EraseHeaders({"content-type", "content-encoding", "content-language", "content-location"}, &request);
  }
  if (NamesHost(location)) EraseHeaders({"host"}, &request);
  const std::string url = ResolveLocation(from, location);
  Result<ProbeTarget> target = ParseUrl(url, request);
  RETURN_IF_ERROR(target.status());
  if (net::LowerCase(target->endpoint.host) != net::LowerCase(from.endpoint.host) || (from.tls && !target->tls)) {
    EraseHeaders({"authorization", "proxy-authorization", "www-authenticate", "cookie", "cookie2", "x-consul-token",
                  "x-vault-token", "x-nomad-token"},
                 &request);
    target = ParseUrl(url, std::move(request));  // The location may have credentials of its own.
  }
  target->request.target = WithoutDotSegments(target->request.target);
  return target;
}

}  // namespace quorate::server::consul
