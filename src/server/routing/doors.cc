#include "server/routing/doors.h"

#include <algorithm>
#include <utility>

#include "coord/space/texts.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/http/gateway_call.h"
#include "frontend/etcd/http/query.h"
#include "net/entrance.h"
#include "node/config/space_flags.h"
#include "server/routing/room.h"

namespace quorate::server::spaces {
namespace {

constexpr std::uint64_t kSweepNs = 500'000'000;
constexpr int kSweepsUnused = 20;  // meanwhile a frontend cleans up behind clients that have left their locks
constexpr std::size_t kSpaceNameMax = 63;

// A call that has a handler is counted under its path.
bool IsMethod(std::string_view path) {
  static const std::vector<std::string>& all = *new std::vector(frontend::etcd::EtcdFrontend::Methods());
  return std::binary_search(all.begin(), all.end(), path);
}

Status Contradicted(const std::string& by, const std::string& other) {
  return {StatusCode::kPermissionDenied, "quorate: " + by + " has chosen a space, and " + other + " names another"};
}

struct PageHandler final : net::HttpHandler {
  void OnDone() override { open.reset(); }
  std::shared_ptr<const bool> open = std::make_shared<const bool>(true);
};

}  // namespace

SpaceRouter::SpaceRouter(frontend::etcd::EtcdFrontend& plain, frontend::etcd::Wiring wiring, SpaceRegistry& registry, edge::ThreadBridge* crossing,
             std::size_t reactor)
    : plain_(plain),
      wiring_(std::move(wiring)),
      registry_(registry),
      window_(crossing == nullptr ? nullptr : crossing->window()),
      reactor_(reactor),
      passwords_(wiring_.executor, wiring_.random, wiring_.options.auth.bcrypt_cost, true),
      gateway_(wiring_.executor, [this](std::string_view path, net::ServerCall& call) { return Open(path, call); }) {
  if (crossing != nullptr) entries_.emplace(*crossing);
}

SpaceRouter::~SpaceRouter() {
  if (timer_ != 0) wiring_.executor.Cancel(timer_);
}

std::unique_ptr<net::CallHandler> SpaceRouter::Open(std::string_view path, net::ServerCall& call) {
  const std::optional<std::string> named = call.metadata(frontend::etcd::kSpaceMetadata);
  if (!named && call.entrance() == nullptr) return plain_.Open(path, call);
  const Result<SpaceFrontend*> space = Choose(call.entrance(), named);
  if (space.ok() && *space == nullptr) return plain_.Open(path, call);
  if (space.ok()) return (*space)->furnished() || IsMethod(path) ? (*space)->Open(path, call) : nullptr;
  if (!IsMethod(path)) return nullptr;
  auto refusal = std::make_unique<frontend::etcd::RefusingHandler>(space.status(), call);
  refusal->Soon(wiring_.executor);
  return refusal;
}

std::unique_ptr<net::HttpHandler> SpaceRouter::OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) {
  namespace etcd = frontend::etcd;
  const Result<SpaceFrontend*> space = Choose(exchange.entrance(), etcd::OwnMetadata(request.headers, etcd::kSpaceMetadata));
  if (space.ok() && *space == nullptr) return plain_.OpenHttp(request, exchange);
  const std::string_view path = std::string_view(request.target).substr(0, request.target.find('?'));
  auto page = std::make_unique<PageHandler>();
  if (!space.ok()) {
    exchange.Respond(etcd::ErrorResponse(space.status()));
  } else if (request.method != "OPTIONS" && etcd::Gateway::IsPath(path) && etcd::CleanPath(path) == path) {
    return gateway_.OpenHttp(request, exchange);
  } else {
    (*space)->Handle(request, [&exchange, open = std::weak_ptr(page->open)](net::HttpResponse response) {
      if (!open.expired()) exchange.Respond(std::move(response));
    });
  }
  return page;
}

Result<SpaceFrontend*> SpaceRouter::Choose(const net::ConnectionOrigin* entrance, const std::optional<std::string>& named) {
  const net::Address* address = entrance == nullptr ? nullptr : entrance->address.get();
  const std::optional<std::string> of_host =
      entrance == nullptr ? std::nullopt : SpaceOfHost(entrance->server_name, registry_.domains());
  if (address != nullptr) {
    if (address->removed) return Status::Unavailable("quorate: this port was closed");
    if (of_host && *of_host != address->label) return Contradicted("this port", "the server name");
    if (named && *named != address->label) return Contradicted("this port", "quorate-space");
    return GetOrCreateFrontend(address->label);
  }
  if (of_host && named && *named != *of_host) return Contradicted("the server name", "quorate-space");
  if (of_host) return GetOrCreateFrontend(*of_host);
  if (named && *named != coord::kDefaultSpace) return GetOrCreateFrontend(*named);
  return {nullptr};
}

Result<SpaceFrontend*> SpaceRouter::GetOrCreateFrontend(const std::string& name) {
  if (const auto found = frontends_.find(name); found != frontends_.end()) {
    if (!found->second->deleted()) return found->second.get();
    Close(found);  // the name may be another space's by now
  }
  if (name.empty() || name.size() > kSpaceNameMax) return coord::errors::NoSuchSpace(name);
  if (frontends_.size() >= 2 * coord::kSpacesMax) return coord::errors::TooManyRequests();
  SpaceFrontend* const space = (frontends_[name] = std::make_unique<SpaceFrontend>(window_, reactor_)).get();
  auto entered = [this, name](SpaceRegistry::Entered lease) { OnEntered(name, std::move(lease)); };
  if (name == coord::kDefaultSpace) {
    entered({nullptr});
  } else if (entries_) {
    entries_->Begin(std::string(name), entered, [this](auto& call) { registry_.Enter(call.question, call.Answerer()); });
  } else {
    registry_.Enter(name, entered);  // which refuses only behind a barrier
  }
  SweepLater();
  return space;
}

void SpaceRouter::OnEntered(const std::string& name, SpaceRegistry::Entered entered) {
  if (!entered.ok()) return frontends_.extract(name).mapped()->Clear(entered.status());
  frontend::etcd::Wiring like = wiring_;
  like.options.space_name = name;
  like.options.bound = true;
  like.options.auth.hash_with = &passwords_;
  frontends_.at(name)->Furnish(std::move(like), *std::move(entered));
}

SpaceRouter::FrontendMap::iterator SpaceRouter::Close(FrontendMap::iterator space) {
  closed_.emplace_back(std::move(space->second))->Clear(coord::errors::SpaceDeleted());  // else nobody is in it
  return frontends_.erase(space);
}

void SpaceRouter::SweepLater() {
  if (timer_ != 0 || (frontends_.empty() && closed_.empty())) return;
  timer_ = wiring_.executor.After(kSweepNs, [this] { Sweep(); });
}

void SpaceRouter::Sweep() {
  timer_ = 0;
  for (const auto& space : closed_) space->EndOverdueCalls();
  std::erase_if(closed_, [](const auto& space) { return space->Age() >= kSweepsUnused && space->Dismantle(); });
  for (auto at = frontends_.begin(); at != frontends_.end();) {
    SpaceFrontend& space = *at->second;
    at = space.furnished() && (space.deleted() || space.Age() >= kSweepsUnused) ? Close(at) : std::next(at);
  }
  SweepLater();
}

}  // namespace quorate::server::spaces
