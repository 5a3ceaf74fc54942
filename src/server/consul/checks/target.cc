#include "server/consul/checks/target.h"

#include <utility>

#include "base/base64.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/texts.h"
#include "net/http/grpc.h"
#include "net/http/header_fields.h"

namespace quorate::server::consul {
namespace {

Result<Target> TargetAt(const std::string& address, Target target) {
  Result<env::HostPort> where = env::ParseHostPort(address.starts_with(':') ? "localhost" + address : address);
  if (!where.ok()) return Status::InvalidArgument(target.title + ": " + where.status().message());
  target.where = *std::move(where);
  return target;
}

// Of what follows a URL's host.
std::string PathAndQuery(std::string_view rest) {
  std::string path = rest.starts_with('/') ? "" : "/";
  for (const char c : rest.substr(0, rest.find('#')))
    path += c > ' ' && c <= '~' ? std::string(1, c) : frontend::consul::EscapeUrl({&c, 1});
  return path;
}

Result<Target> HttpTarget(const coord::consul::Definition& definition) {
  const std::string& url = definition.http;
  const bool tls = net::LowerCase(url).starts_with("https://");
  const std::string scheme = tls ? "https://" : "http://";
  if (!net::LowerCase(url).starts_with(scheme)) return Status::InvalidArgument("a URL begins with http:// or https://");
  std::string host = url.substr(scheme.size(), url.find_first_of("/?#", scheme.size()) - scheme.size());
  const std::string rest = url.substr(scheme.size() + host.size());

  net::HttpRequest request{definition.method.empty() ? "GET" : definition.method, PathAndQuery(rest), definition.body};
  for (const auto& [name, value] : frontend::consul::HeaderOf(definition))
    request.headers.emplace_back(net::LowerCase(name), value);
  const auto unless_given = [&request](const char* name, const std::string& value) {
    if (net::FindHeader(request.headers, name) == nullptr) request.headers.emplace_back(name, value);
  };
  if (const std::size_t at = host.rfind('@'); at != std::string::npos) {
    std::string credential = "Basic ";
    AppendBase64(net::PercentDecode(host.substr(0, at)) + (host.find(':') < at ? "" : ":"), &credential);
    unless_given("authorization", credential);
    host.erase(0, at + 1);
  }
  unless_given("host", host);
  unless_given("user-agent", "Consul Health Check");  // by which services leave it out of their logs
  unless_given("accept", "text/plain, text/*, */*");
  unless_given("connection", "close");

  const std::string title = "HTTP " + request.method + " " + scheme + host + rest;
  if (host.ends_with(']') || host.find(':') == std::string::npos) host += tls ? ":443" : ":80";
  return TargetAt(host,
                  {.protocol = Target::Protocol::kHttp, .title = title, .tls = tls, .request = std::move(request)});
}

}  // namespace

Result<Target> TargetOf(const coord::consul::Definition& definition) {
  if (!definition.http.empty()) return HttpTarget(definition);
  if (!definition.tcp.empty()) return TargetAt(definition.tcp, {.title = "TCP connect " + definition.tcp});
  const std::size_t slash = definition.grpc.find('/');
  return TargetAt(definition.grpc.substr(0, slash),
                  {.protocol = Target::Protocol::kGrpc,
                   .title = "gRPC check " + definition.grpc,
                   .tls = definition.grpc_tls,
                   .grpc_service = slash == std::string::npos ? "" : definition.grpc.substr(slash + 1)});
}

}  // namespace quorate::server::consul
