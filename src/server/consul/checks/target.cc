#include "server/consul/checks/target.h"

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

Result<ProbeTarget> ParseHttpTarget(const coord::consul::CheckDefinition& definition) {
  const std::string& url = definition.http;
  const bool tls = net::LowerCase(url).starts_with("https://");
  const std::string scheme = tls ? "https://" : "http://";
  if (!net::LowerCase(url).starts_with(scheme)) return Status::InvalidArgument("a URL begins with http:// or https://");
  std::string host = url.substr(scheme.size(), url.find_first_of("/?#", scheme.size()) - scheme.size());
  const std::string rest = url.substr(scheme.size() + host.size());

  net::HttpRequest request{definition.method.empty() ? "GET" : definition.method, PathAndQuery(rest), definition.body};
  for (const auto& [name, value] : frontend::consul::HeaderOf(definition))
    request.headers.emplace_back(net::LowerCase(name), value);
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
  if (host.ends_with(']') || host.find(':') == std::string::npos) host += tls ? ":443" : ":80";
  return WithEndpoint(
      host, {.protocol = ProbeTarget::Protocol::kHttp, .title = title, .tls = tls, .request = std::move(request)});
}

}  // namespace

Result<ProbeTarget> ParseTarget(const coord::consul::CheckDefinition& definition) {
  if (!definition.http.empty()) return ParseHttpTarget(definition);
  if (!definition.tcp.empty()) return WithEndpoint(definition.tcp, {.title = "TCP connect " + definition.tcp});
  const std::size_t slash = definition.grpc.find('/');
  return WithEndpoint(definition.grpc.substr(0, slash),
                      {.protocol = ProbeTarget::Protocol::kGrpc,
                       .title = "gRPC check " + definition.grpc,
                       .tls = definition.grpc_tls,
                       .grpc_service = slash == std::string::npos ? "" : definition.grpc.substr(slash + 1)});
}

}  // namespace quorate::server::consul
