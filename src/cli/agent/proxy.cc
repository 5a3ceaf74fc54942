#include "cli/agent/proxy.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/time_units.h"
#include "cli/common/json.h"
#include "net/http/grpc.h"
#include "net/http/header_fields.h"

namespace quorate::cli::consul {
namespace {

constexpr std::uint64_t kForwardTimeoutNs = 60 * kSecond;
constexpr std::uint64_t kBlockingQueryTimeoutNs = 660 * kSecond;  // The longest blocking query, plus its jitter.
constexpr std::string_view kHopByHopHeaders[] = {
    "connection", "content-length",    "expect",  "host",          "keep-alive",
    "te",         "transfer-encoding", "upgrade", "x-quorate-node"};
// These writes are idempotent, and losing one can expire a session or check, so they are retried on another server.
constexpr std::string_view kRenewalPaths[] = {"/v1/session/renew/", "/v1/agent/check/pass/", "/v1/agent/check/warn/",
                                              "/v1/agent/check/fail/", "/v1/agent/check/update/"};

bool IsHopByHopHeader(std::string_view header) {
  return std::ranges::find(kHopByHopHeaders, header) != std::end(kHopByHopHeaders);
}

std::string PathOf(const net::HttpRequest& request) {
  return net::PercentDecode(std::string_view(request.target).substr(0, request.target.find('?')));
}

std::optional<std::string> ParameterOf(const net::HttpRequest& request, std::string_view name) {
  const std::string_view target = request.target;
  for (std::size_t at = target.find('?'); at != std::string_view::npos; at = target.find('&', at + 1)) {
    const std::string_view pair = target.substr(at + 1, target.find('&', at + 1) - at - 1);
    if (pair.substr(0, pair.find('=')) == name)
      return net::PercentDecode(pair.substr(std::min(pair.size(), name.size() + 1)));
  }
  return std::nullopt;
}

std::string TokenOf(const net::HttpRequest& request, const std::string& default_token) {
  constexpr std::string_view kBearer = "bearer ";
  if (const auto token = ParameterOf(request, "token"); token && !token->empty()) return *token;
  if (const auto* token = net::FindHeader(request.headers, "x-consul-token"); token && !token->empty()) return *token;
  const std::string* authorization = net::FindHeader(request.headers, "authorization");
  if (authorization == nullptr || !net::LowerCase(*authorization).starts_with(kBearer)) return default_token;
  return std::string(Trim(std::string_view(*authorization).substr(kBearer.size())));
}

net::HttpResponse ToClientResponse(Result<net::HttpReply> reply) {
  if (!reply.ok()) return {.status = 500, .body = "rpc error making call: " + reply.status().message()};
  net::HttpResponse response{reply->status, "", std::move(reply->body)};
  for (std::size_t i = 0; i < reply->headers.size(); ++i) {
    if (!IsHopByHopHeader(reply->headers[i].first))
      response.headers.emplace_back(reply->raw_header_names[i], reply->headers[i].second);
  }
  return response;
}

class ForwardedRead final : public net::HttpHandler {
 public:
  ForwardedRead(ServerPool& servers, ServerPool::Id id) : servers_(servers), id_(id) {}
  void OnDone() override { servers_.Cancel(id_); }

 private:
  ServerPool& servers_;
  const ServerPool::Id id_;
};

}  // namespace

Proxy::Proxy(ServerPool& servers, LocalChecks& checks, AgentContext context)
    : servers_(servers), checks_(checks), context_(std::move(context)) {}

ServerRequest Proxy::MakeUpstreamRequest(net::HttpRequest request) const {
  const std::string token = TokenOf(request, context_.default_token);
  std::erase_if(request.headers,
                [](const auto& header) { return IsHopByHopHeader(header.first) || header.first == "x-consul-token"; });
  request.headers.emplace_back("x-consul-token", token);
  const bool is_read = request.method == "GET";
  const bool is_blocking = is_read && (ParameterOf(request, "index") || ParameterOf(request, "hash"));
  const bool is_renewal =
      std::ranges::any_of(kRenewalPaths, [&](std::string_view path) { return request.target.starts_with(path); });
  return {std::move(request), is_blocking ? kBlockingQueryTimeoutNs : kForwardTimeoutNs, is_read || is_renewal};
}

std::unique_ptr<net::HttpHandler> Proxy::OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) {
  if (request.method != "GET") return nullptr;
  const auto respond = [&exchange](Result<net::HttpReply> reply) {
    exchange.Respond(ToClientResponse(std::move(reply)));
  };
  return std::make_unique<ForwardedRead>(servers_, servers_.Send(MakeUpstreamRequest(request), respond));
}

void Proxy::Handle(const net::HttpRequest& request, ResponseCallback done) {
  const std::string put_path = request.method == "PUT" ? PathOf(request) : "";
  if (put_path.starts_with("/v1/agent/token/")) {
    return done({.status = 400, .body = "quorate agent has its tokens from --token-file and --default-token-file"});
  }
  ServerRequest server_request = MakeUpstreamRequest(request);
  if (put_path == "/v1/agent/leave") {
    server_request.http.target = "/v1/catalog/deregister";
    server_request.http.body = JsonObject().Add("Node", context_.node).Line();
  }
  const auto agent_request = put_path.starts_with("/v1/agent/") ? std::optional(request) : std::nullopt;
  servers_.Send(std::move(server_request), [this, agent_request, done = std::move(done)](Result<net::HttpReply> reply) {
    const bool accepted = agent_request && reply.ok() && reply->status == 200;
    if (accepted && PathOf(*agent_request) == "/v1/agent/reload")
      return context_.reload(done);  // The member has only authorized it.
    const Status status = accepted ? OnAccepted(*agent_request) : Status::Ok();
    done(status.ok() ? ToClientResponse(std::move(reply)) : net::HttpResponse{.status = 500, .body = status.message()});
  });
}

Status Proxy::OnAccepted(const net::HttpRequest& request) {
  const std::string path = PathOf(request);
  if (path == "/v1/agent/leave") context_.on_leave();
  for (const std::string kind : {"service", "check"}) {
    const std::string deregister = "/v1/agent/" + kind + "/deregister/";
    if (path.starts_with(deregister)) return checks_.Deregister(kind, path.substr(deregister.size()));
    if (path != "/v1/agent/" + kind + "/register") continue;
    const Result<AgentDefinition> definition =
        ParseDefinition(kind, request.body, TokenOf(request, context_.default_token));
    RETURN_IF_ERROR(definition.status());
    const std::optional<std::string> replace = ParameterOf(request, "replace-existing-checks");
    return checks_.Register(*definition, replace == "" || replace == "true");
  }
  return Status::Ok();
}

}  // namespace quorate::cli::consul
