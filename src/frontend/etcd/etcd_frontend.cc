#include "frontend/etcd/etcd_frontend.h"

#include <algorithm>
#include <utility>

#include "frontend/etcd/auth/jwt.h"
#include "frontend/etcd/auth/simple_tokens.h"
#include "frontend/etcd/call_admission.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/errors.h"
#include "frontend/etcd/gateway.h"
#include "frontend/etcd/http/gateway_call.h"
#include "frontend/etcd/http/query.h"
#include "frontend/etcd/rpc_methods.h"
#include "frontend/etcd/services.h"

namespace quorate::frontend::etcd {
namespace {

bool IsOfGateway(const net::HttpRequest& request) {
  const std::string_view path = std::string_view(request.target).substr(0, request.target.find('?'));
  return Gateway::IsPath(path) && CleanPath(path) == path;  // another spelling is sent on by Handle
}

}  // namespace

std::unique_ptr<TokenProvider> MakeTokens(const Wiring& wiring) {
  if (wiring.options.auth.jwt == nullptr) return std::make_unique<SimpleTokens>(wiring);
  return std::make_unique<JwtTokens>(wiring.options.auth.jwt, wiring.executor, wiring.options.auth.wall_seconds,
                                     wiring.options.space);
}

EtcdFrontend::EtcdFrontend(coord::Backend& backend, env::Executor& executor, env::Random& random, Options options)
    : services_(std::make_unique<Services>(Wiring{backend, executor, random, std::move(options)})),
      gateway_(std::make_unique<Gateway>(
          executor, [this](std::string_view path, net::ServerCall& call) { return Open(path, call); },
          /*uses_certificates=*/true)) {
  const OpenCall open = [this](std::string_view path, net::ServerCall& call) { return Open(path, call); };
  services_->recipes = std::make_unique<RecipesService>(executor, open);
  services_->transactions = std::make_unique<TransactionsService>(executor, random, open);
}

EtcdFrontend::~EtcdFrontend() = default;

std::unique_ptr<net::CallHandler> EtcdFrontend::Open(std::string_view path, net::ServerCall& call) {
  if (latest_method_ == nullptr || latest_method_->path != path) latest_method_ = FindRpcMethod(path);
  const RpcMethod* const method = latest_method_;
  if (method == nullptr) return nullptr;
  DescribeCall(*method, services_->wiring.options, call);
  const auto refuse = [this, method, &call](Status status) {
    auto handler = std::make_unique<RefusingHandler>(std::move(status), call);
    if (std::holds_alternative<StreamMethod>(method->handler)) handler->Soon(services_->wiring.executor);
    return handler;
  };
  if (method->Has(RpcMethod::kOpenEnded) && !call.WhenDraining([&call] { call.Finish(ServerStopped()); }))
    return refuse(ServerStopped());
  const coord::ClusterView view = services_->wiring.backend.cluster();
  const bool is_joining = view.serving_state == coord::ServingState::kJoining;
  if (is_joining && !method->Has(RpcMethod::kOnLearner)) return refuse(NotSupportedForLearner(call));
  if (!view.leader && LeaderMonitor::Requires(call)) return refuse(WithoutEffect(NoLeader()));
  const bool awaits_changes = method->Has(RpcMethod::kOpenEnded) && !method->Has(RpcMethod::kOnLearner);
  if (awaits_changes && coord::HasSteppedAside(view.serving_state)) return refuse(WithoutEffect(MemberDegraded()));
  const Rule rule = method->RuleOf(call, services_->wiring.options.auth);
  return services_->gate.Pass(rule, method->Has(RpcMethod::kBackup), view.auth_enabled, call,
                              [this, method](net::ServerCall& open, std::shared_ptr<CallAuth> who) {
                                return OpenWithAdmission(*services_, *method, open, std::move(who));
                              });
}

bool EtcdFrontend::HasService(std::string_view service) const {
  const std::string prefix = "/" + std::string(service) + "/";
  return std::ranges::any_of(RpcMethods(),
                             [&prefix](const RpcMethod& method) { return method.path.starts_with(prefix); });
}

std::optional<bool> EtcdFrontend::MayHaveRun(const Status& failed) const {
  return etcd::MayHaveRun(failed);
}

void EtcdFrontend::ServeMetrics(std::function<std::string()> render) {
  services_->http.ServeMetrics(std::move(render));
}

const HealthAnswers& EtcdFrontend::health_answers() const {
  return services_->http.health_answers();
}

const Options& EtcdFrontend::options() const {
  return services_->wiring.options;
}

AuthService& EtcdFrontend::auth_service() {
  return services_->auth;
}

std::vector<std::string> EtcdFrontend::Methods() {
  std::vector<std::string> paths;
  for (const RpcMethod& method : RpcMethods()) paths.emplace_back(method.path);
  std::sort(paths.begin(), paths.end());
  return paths;
}

void EtcdFrontend::Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) {
  auto answer = [done = std::move(done)](net::HttpResponse response) {
    AddCrossOriginHeaders(&response);
    done(std::move(response));
  };
  if (request.method == "OPTIONS") return answer({.content_type = "", .body = ""});
  services_->http.Handle(request, std::move(answer));
}

std::unique_ptr<net::HttpHandler> EtcdFrontend::OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) {
  if (request.method == "OPTIONS" || !IsOfGateway(request)) return nullptr;
  return gateway_->OpenHttp(request, exchange);
}

std::optional<net::HttpHeaders> EtcdFrontend::AcceptWebSocket(const net::HttpRequest& request) {
  if (!IsOfGateway(request)) return std::nullopt;
  const std::string* protocols = net::FindHeader(request.headers, "sec-websocket-protocol");
  if (protocols == nullptr || !protocols->starts_with("Bearer")) return net::HttpHeaders();
  return net::HttpHeaders{{"Sec-WebSocket-Protocol", "Bearer"}};  // a browser wants one of those that it offered
}

}  // namespace quorate::frontend::etcd
