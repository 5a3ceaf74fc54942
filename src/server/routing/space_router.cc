#include "server/routing/space_router.h"

#include <algorithm>
#include <utility>

#include "base/lifetime_guard.h"
#include "base/time_units.h"
#include "coord/space/errors.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/http/gateway_call.h"
#include "frontend/etcd/http/query.h"
#include "net/connection_origin.h"
#include "node/config/space_flags.h"
#include "server/routing/space_frontend.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kSweepIntervalNs = 500 * kMillisecond;
// An idle frontend stays for this many sweeps, so that it can clean up the locks of clients that have disconnected.
constexpr int kIdleSweepsMax = 20;
constexpr std::size_t kSpaceNameMax = 63;
constexpr std::size_t kConsoleDataResponseBytes = 2 << 20;  // Holds a znode of 1 MiB in base64, or a page of paths.

bool IsConsoleDataPath(std::string_view target) {
  const std::string_view path = target.substr(0, target.find('?'));
  return path == "/console/api/znodes/get" || path == "/console/api/znodes/list" || path == "/console/api/consul";
}

// Metrics count each call that gets a handler under its path, so an unknown path must not get a handler.
bool IsKnownMethod(std::string_view path) {
  static const std::vector<std::string>& all = *new std::vector(frontend::etcd::EtcdFrontend::Methods());
  return std::binary_search(all.begin(), all.end(), path);
}

Status ConflictingSpaceError(const std::string& chosen_by, const std::string& other) {
  return {StatusCode::kPermissionDenied,
          "quorate: " + chosen_by + " has chosen a space, and " + other + " names another"};
}

struct PlainHttpHandler final : net::HttpHandler {
  void OnDone() override { lifetime.End(); }
  LifetimeGuard lifetime;
};

}  // namespace

SpaceRouter::SpaceRouter(frontend::etcd::EtcdFrontend& default_frontend, frontend::etcd::Wiring wiring,
                         SpaceRegistry& registry, worker::ThreadBridge* bridge, std::size_t reactor)
    : default_frontend_(default_frontend),
      wiring_(std::move(wiring)),
      registry_(registry),
      window_(bridge == nullptr ? nullptr : bridge->window()),
      reactor_(reactor),
      passwords_(wiring_.executor, wiring_.random, wiring_.options.auth.bcrypt_cost, true),
      gateway_(
          wiring_.executor, [this](std::string_view path, net::ServerCall& call) { return Open(path, call); },
          /*uses_certificates=*/true) {
  if (bridge == nullptr) return;
  resolve_calls_.emplace(*bridge);
  metrics_calls_.emplace(*bridge);
  console_calls_.emplace(*bridge);
}

SpaceRouter::~SpaceRouter() {
  if (timer_ != 0) wiring_.executor.Cancel(timer_);
}

std::unique_ptr<net::CallHandler> SpaceRouter::Open(std::string_view path, net::ServerCall& call) {
  const std::optional<std::string> requested = call.metadata(frontend::etcd::kSpaceMetadata);
  if (!requested && call.entrance() == nullptr) return default_frontend_.Open(path, call);
  const Result<SpaceFrontend*> space = Route(call.entrance(), requested);
  if (space.ok() && *space == nullptr) return default_frontend_.Open(path, call);
  if (space.ok()) return (*space)->initialized() || IsKnownMethod(path) ? (*space)->Open(path, call) : nullptr;
  if (!IsKnownMethod(path)) return nullptr;
  auto refusal = std::make_unique<frontend::etcd::RefusingHandler>(space.status(), call);
  refusal->Soon(wiring_.executor);
  return refusal;
}

std::unique_ptr<net::HttpHandler> SpaceRouter::OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) {
  namespace etcd = frontend::etcd;
  if (IsConsolePath(request.target)) return OpenConsole(request, exchange);
  const Result<SpaceFrontend*> space =
      Route(exchange.entrance(), etcd::OwnMetadata(request.headers, etcd::kSpaceMetadata));
  if (space.ok() && *space == nullptr) return default_frontend_.OpenHttp(request, exchange);
  const std::string_view path = std::string_view(request.target).substr(0, request.target.find('?'));
  auto handler = std::make_unique<PlainHttpHandler>();
  auto respond =
      handler->lifetime.Guard([&exchange](net::HttpResponse response) { exchange.Respond(std::move(response)); });
  if (!space.ok()) {
    exchange.Respond(etcd::ErrorResponse(space.status()));
  } else if (request.method != "OPTIONS" && etcd::Gateway::IsPath(path) && etcd::CleanPath(path) == path) {
    return gateway_.OpenHttp(request, exchange);
  } else if (path == "/metrics" && exchange.entrance() != nullptr && exchange.entrance()->address != nullptr) {
    // Only the space's own port serves its metrics. On a shared port, any client could choose the space.
    ServeMetrics(exchange.entrance()->address->label, std::move(respond));
  } else {
    (*space)->Handle(request, std::move(respond));
  }
  return handler;
}

void SpaceRouter::ServeMetrics(const std::string& space, std::function<void(net::HttpResponse)> done) {
  auto respond = [done = std::move(done)](Result<std::string> page) {
    if (!page.ok()) return done(frontend::etcd::ErrorResponse(page.status()));
    done({.content_type = "text/plain; version=0.0.4; charset=utf-8", .body = *std::move(page)});
  };
  if (!metrics_calls_) return registry_.metrics_page().Render(space, std::move(respond));
  metrics_calls_->Start(std::string(space), std::move(respond),
                        [this](auto& call) { registry_.metrics_page().Render(call.request, call.ReplyCallback()); });
}

std::unique_ptr<net::HttpHandler> SpaceRouter::OpenConsole(net::HttpRequest& request, net::HttpExchange& exchange) {
  auto handler = std::make_unique<PlainHttpHandler>();
  auto respond =
      handler->lifetime.Guard([&exchange](net::HttpResponse response) { exchange.Respond(std::move(response)); });
  const Result<std::optional<std::string>> bound = BoundSpace(exchange.entrance(), std::nullopt);
  if (!bound.ok()) {
    exchange.Respond(frontend::etcd::ErrorResponse(bound.status()));
    return handler;
  }
  ConsoleRequest call{request, exchange.peer(), *bound};
  if (requests::Request* description = exchange.request(); description != nullptr && description->active()) {
    call.http.headers.emplace_back("user-agent", description->client().user_agent);
    description->Discard();  // The console accounts for the request on the main thread, where it learns the caller.
  }
  if (IsConsoleDataPath(request.target)) {
    ServeConsoleData(call, kConsoleDataResponseBytes, exchange, handler->lifetime.token());
  } else {
    CallConsole(std::move(call), std::move(respond));
  }
  return handler;
}

void SpaceRouter::CallConsole(ConsoleRequest request, std::function<void(net::HttpResponse)> done) {
  if (!console_calls_) return registry_.console(std::move(request), std::move(done));
  console_calls_->Start(std::move(request), std::move(done), [this](auto& pending) {
    registry_.console(std::move(pending.request), pending.ReplyCallback());
  });
}

// The response is built later, so it must count against the output limits before it exists. If it outgrows its
// reservation and the limit, it is discarded and built again. Only a read has such a large response.
void SpaceRouter::ServeConsoleData(const ConsoleRequest& request, std::size_t bytes, net::HttpExchange& exchange,
                                   const LifetimeGuard::Token& alive) {
  const auto respond = [this, request, bytes, &exchange, alive](net::HttpResponse response) {
    if (alive.expired()) return;
    if (response.body.size() > bytes && !exchange.HasRoom(net::AnswerSize::kLarge)) {
      ServeConsoleData(request, response.body.size() + kConsoleDataResponseBytes, exchange, alive);
    } else {
      exchange.Respond(std::move(response));
    }
  };
  exchange.WhenRoom(net::AnswerSize::kLarge, [this, request, bytes, &exchange, respond] {
    exchange.Reserve(bytes);
    CallConsole(request, respond);
  });
}

Result<std::optional<std::string>> SpaceRouter::BoundSpace(const net::ConnectionOrigin* entrance,
                                                           const std::optional<std::string>& requested) const {
  const net::ListenAddress* address = entrance == nullptr ? nullptr : entrance->address.get();
  const std::optional<std::string> host_space =
      entrance == nullptr ? std::nullopt : SpaceOfHost(entrance->server_name, registry_.domains());
  if (address != nullptr) {
    if (address->removed) return Status::Unavailable("quorate: this port was closed");
    if (host_space && *host_space != address->label) return ConflictingSpaceError("this port", "the server name");
    if (requested && *requested != address->label) return ConflictingSpaceError("this port", "quorate-space");
    return std::optional(address->label);
  }
  if (host_space && requested && *requested != *host_space)
    return ConflictingSpaceError("the server name", "quorate-space");
  return host_space;
}

Result<SpaceFrontend*> SpaceRouter::Route(const net::ConnectionOrigin* entrance,
                                          const std::optional<std::string>& requested) {
  ASSIGN_OR_RETURN(const std::optional<std::string> bound, BoundSpace(entrance, requested));
  if (bound) return GetOrCreateFrontend(*bound);
  if (requested && *requested != coord::kDefaultSpace) return GetOrCreateFrontend(*requested);
  return {nullptr};
}

Result<SpaceFrontend*> SpaceRouter::GetOrCreateFrontend(const std::string& name) {
  if (const auto found = frontends_.find(name); found != frontends_.end()) {
    if (!found->second->deleted()) return found->second.get();
    Close(found);  // The name may belong to a new space by now.
  }
  if (name.empty() || name.size() > kSpaceNameMax) return coord::errors::NoSuchSpace(name);
  if (frontends_.size() >= 2 * coord::kSpacesMax) return coord::errors::TooManyRequests();
  SpaceFrontend* const space = (frontends_[name] = std::make_unique<SpaceFrontend>(window_, reactor_)).get();
  auto on_resolved = [this, name](SpaceRegistry::ResolveResult handle) { OnResolved(name, std::move(handle)); };
  if (name == coord::kDefaultSpace) {
    on_resolved({nullptr});
  } else if (resolve_calls_) {
    resolve_calls_->Start(std::string(name), on_resolved,
                          [this](auto& call) { registry_.Resolve(call.request, call.ReplyCallback()); });
  } else {
    registry_.Resolve(name, on_resolved);  // Fails only asynchronously, after a read barrier, so `space` stays valid.
  }
  ScheduleSweep();
  return space;
}

void SpaceRouter::OnResolved(const std::string& name, SpaceRegistry::ResolveResult resolved) {
  if (!resolved.ok()) return frontends_.extract(name).mapped()->CancelCalls(resolved.status());
  frontend::etcd::Wiring wiring = wiring_;
  wiring.options.space_name = name;
  wiring.options.bound = true;
  wiring.options.auth.hash_with = &passwords_;
  wiring.options.auth.default_backend = &wiring_.backend;
  wiring.options.auth.default_login = &default_frontend_.auth_service();
  frontends_.at(name)->Init(std::move(wiring), *std::move(resolved));
}

SpaceRouter::FrontendMap::iterator SpaceRouter::Close(FrontendMap::iterator space) {
  // If the space is merely idle, there are no calls to cancel.
  closed_.emplace_back(std::move(space->second))->CancelCalls(coord::errors::SpaceDeleted());
  return frontends_.erase(space);
}

void SpaceRouter::ScheduleSweep() {
  if (timer_ != 0 || (frontends_.empty() && closed_.empty())) return;
  timer_ = wiring_.executor.After(kSweepIntervalNs, [this] { Sweep(); });
}

void SpaceRouter::Sweep() {
  timer_ = 0;
  for (const auto& space : closed_) space->EndOverdueCalls();
  std::erase_if(closed_,
                [](const auto& space) { return space->UpdateIdleSweeps() >= kIdleSweepsMax && space->TryShutDown(); });
  for (auto at = frontends_.begin(); at != frontends_.end();) {
    SpaceFrontend& space = *at->second;
    at = space.initialized() && (space.deleted() || space.UpdateIdleSweeps() >= kIdleSweepsMax) ? Close(at)
                                                                                                : std::next(at);
  }
  ScheduleSweep();
}

}  // namespace quorate::server
