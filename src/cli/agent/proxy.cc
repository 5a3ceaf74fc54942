#include "cli/agent/proxy.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "cli/common/json.h"
#include "net/http/grpc.h"
#include "net/http/header_fields.h"

namespace quorate::cli::consul {
namespace {

constexpr std::uint64_t kPassedOnNs = 60 * kNsPerSecond;
constexpr std::uint64_t kBlockedNs = 660 * kNsPerSecond;  // the longest wait, and its jitter
constexpr std::string_view kOfOneHop[] = {"connection", "content-length",    "expect",  "host",          "keep-alive",
                                          "te",         "transfer-encoding", "upgrade", "x-quorate-node"};
// Writes that do no harm twice, and much harm when they are lost.
constexpr std::string_view kRenewals[] = {"/v1/session/renew/", "/v1/agent/check/pass/", "/v1/agent/check/warn/",
                                          "/v1/agent/check/fail/", "/v1/agent/check/update/"};

bool IsOfOneHop(std::string_view header) {
  return std::ranges::find(kOfOneHop, header) != std::end(kOfOneHop);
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

std::string TokenOf(const net::HttpRequest& request, const std::string& otherwise) {
  constexpr std::string_view kBearer = "bearer ";
  if (const auto token = ParameterOf(request, "token"); token && !token->empty()) return *token;
  if (const auto* token = net::FindHeader(request.headers, "x-consul-token"); token && !token->empty()) return *token;
  const std::string* authorization = net::FindHeader(request.headers, "authorization");
  if (authorization == nullptr || !net::LowerCase(*authorization).starts_with(kBearer)) return otherwise;
  return std::string(Trim(std::string_view(*authorization).substr(kBearer.size())));
}

net::HttpResponse Homeward(Result<net::HttpReply> reply) {
  if (!reply.ok()) return {.status = 500, .body = "rpc error making call: " + reply.status().message()};
  net::HttpResponse response{reply->status, "", std::move(reply->body)};
  for (std::size_t i = 0; i < reply->headers.size(); ++i) {
    if (!IsOfOneHop(reply->headers[i].first))
      response.headers.emplace_back(reply->spellings[i], reply->headers[i].second);
  }
  return response;
}

class PassedOnRead final : public net::HttpHandler {
 public:
  PassedOnRead(Servers& servers, Servers::Id id) : servers_(servers), id_(id) {}
  void OnDone() override { servers_.Cancel(id_); }

 private:
  Servers& servers_;
  const Servers::Id id_;
};

}  // namespace

Proxy::Proxy(Servers& servers, LocalChecks& checks, Host host)
    : servers_(servers), checks_(checks), host_(std::move(host)) {}

Question Proxy::Onward(net::HttpRequest request) const {
  const std::string token = TokenOf(request, host_.default_token);
  std::erase_if(request.headers,
                [](const auto& header) { return IsOfOneHop(header.first) || header.first == "x-consul-token"; });
  request.headers.emplace_back("x-consul-token", token);
  const bool reads = request.method == "GET";
  const bool blocks = reads && (ParameterOf(request, "index") || ParameterOf(request, "hash"));
  const bool renews =
      std::ranges::any_of(kRenewals, [&](std::string_view path) { return request.target.starts_with(path); });
  return {std::move(request), blocks ? kBlockedNs : kPassedOnNs, reads || renews};
}

std::unique_ptr<net::HttpHandler> Proxy::OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) {
  if (request.method != "GET") return nullptr;
  const auto respond = [&exchange](Result<net::HttpReply> reply) { exchange.Respond(Homeward(std::move(reply))); };
  return std::make_unique<PassedOnRead>(servers_, servers_.Send(Onward(request), respond));
}

void Proxy::Handle(const net::HttpRequest& request, ResponseCallback done) {
  const std::string put = request.method == "PUT" ? PathOf(request) : "";
  if (put.starts_with("/v1/agent/token/")) {
    return done({.status = 400, .body = "quorate agent has its tokens from --token-file and --default-token-file"});
  }
  Question question = Onward(request);
  if (put == "/v1/agent/leave") {
    question.request.target = "/v1/catalog/deregister";
    question.request.body = JsonObject().Add("Node", host_.node).Line();
  }
  const auto ours = put.starts_with("/v1/agent/") ? std::optional(request) : std::nullopt;
  servers_.Send(std::move(question), [this, ours, done = std::move(done)](Result<net::HttpReply> reply) {
    const bool accepted = ours && reply.ok() && reply->status == 200;
    if (accepted && PathOf(*ours) == "/v1/agent/reload")
      return host_.reload(done);  // The member has only authorized it.
    const Status status = accepted ? OnAccepted(*ours) : Status::Ok();
    done(status.ok() ? Homeward(std::move(reply)) : net::HttpResponse{.status = 500, .body = status.message()});
  });
}

Status Proxy::OnAccepted(const net::HttpRequest& request) {
  const std::string path = PathOf(request);
  if (path == "/v1/agent/leave") host_.left();
  for (const std::string kind : {"service", "check"}) {
    const std::string deregister = "/v1/agent/" + kind + "/deregister/";
    if (path.starts_with(deregister)) return checks_.Deregister(kind, path.substr(deregister.size()));
    if (path != "/v1/agent/" + kind + "/register") continue;
    const Result<Defined> defined = Define(kind, request.body, TokenOf(request, host_.default_token));
    RETURN_IF_ERROR(defined.status());
    const std::optional<std::string> replace = ParameterOf(request, "replace-existing-checks");
    return checks_.Register(*defined, replace == "" || replace == "true");
  }
  return Status::Ok();
}

}  // namespace quorate::cli::consul
