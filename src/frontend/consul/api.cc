#include "frontend/consul/api.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>

#include "base/time_units.h"
#include "coord/auth/certificate_scope.h"
#include "coord/backend.h"
#include "frontend/consul/call.h"
#include "frontend/etcd/http/query.h"
#include "requests/request.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::uint64_t kTickNs = kSecond, kStartupTickNs = 20 * kMillisecond;
constexpr std::uint64_t kIsolationTimeoutNs = 5 * kSecond;
constexpr std::size_t kCachedPathsMax = 16'384;
constexpr std::size_t kRoutePathBytesMax = 48;

const absl::flat_hash_map<std::string_view, Routes>& RoutesByPath() {
  static const auto table = [] {
    absl::flat_hash_map<std::string_view, Routes> by_path;
    for (const Routes& routes :
         {KvRoutes(), TxnRoutes(), SessionRoutes(), CatalogRoutes(), AgentRoutes(), LivenessRoutes(), ClusterRoutes(),
          CoordinateRoutes(), EventRoutes(), QueryRoutes(), AclRoutes(), AuthMethodRoutes(), LoginRoutes(),
          TemplatedPolicyRoutes(), LegacyAclRoutes(), SnapshotRoutes(), InstanceRoutes(), OverviewRoutes()}) {
      for (const Route& route : routes) by_path[route.path].push_back(route);
    }
    return by_path;
  }();
  return table;
}

const Routes* RoutesAt(std::string_view path) {
  for (path = path.substr(0, kRoutePathBytesMax); path.size() > 1;
       path = path.substr(0, path.rfind('/', path.size() - 2) + 1)) {
    if (const auto found = RoutesByPath().find(path); found != RoutesByPath().end()) return &found->second;
  }
  return nullptr;
}

// Returns the unescaped path, or nullopt if it contains an invalid escape or a control character.
std::optional<std::string> PathOf(std::string_view target) {
  std::optional<std::string> path = UnescapeUrl(target.substr(0, target.find('?')), false);
  const auto is_control = [](unsigned char byte) { return byte < ' ' || byte == 0x7f; };
  return path && std::ranges::none_of(*path, is_control) ? std::move(path) : std::nullopt;
}

std::string_view QueryOf(std::string_view target) {  // Includes the question mark.
  return target.substr(std::min(target.find('?'), target.size()));
}

bool IsCleanPath(const std::string& path) {
  return (path.find("//") == path.npos && path.find("/.") == path.npos) || etcd::CleanPath(path) == path;
}

net::HttpResponse ResponseWithoutRoute(const net::HttpRequest& request) {
  const std::optional<std::string> path = PathOf(request.target);
  if (!path) return {400, ""};
  if (*path == "/") return {.body = "Consul Agent"};
  const Routes* routes = RoutesAt(*path);
  if (!IsCleanPath(*path) || (routes == nullptr && RoutesAt(*path + "/") != nullptr)) {
    const std::string location = EscapeUrl(IsCleanPath(*path) ? *path + "/" : etcd::CleanPath(*path));
    return {301,
            "text/html; charset=utf-8",
            "<a href=\"" + location + "\">Moved Permanently</a>.\n\n",
            {{"Location", location + std::string(QueryOf(request.target))}}};
  }
  if (routes == nullptr) return {404, ""};
  std::string allowed = "OPTIONS";
  for (const Route& route : *routes) allowed.append(",").append(route.method);
  if (request.method == "OPTIONS") return {200, "", "", {{"Allow", allowed}}};
  return {.status = 405, .body = "method " + request.method + " not allowed", .headers = {{"Allow", allowed}}};
}

// CallHandler owns a Call. Pending callbacks hold only weak pointers, so the call ends with its HTTP exchange.
class CallHandler final : public net::HttpHandler {
 public:
  explicit CallHandler(std::shared_ptr<Call> call) : call_(std::move(call)) {}
  void OnWritable() override { call_->OnWritable(); }
  void OnDone() override { call_.reset(); }

 private:
  std::shared_ptr<Call> call_;
};

}  // namespace

Api::Api(Options options, ApiContext context)
    : options_(std::move(options)), group_(std::move(context)), leader_seen_ns_(group_.clock.MonotonicNs()) {
  group_.After(0, [this] { Tick(); });
}

// If this member becomes isolated, Tick wakes all blocking queries so that they fail. A client that watches a lock
// through this member must learn that its view may be out of date.
void Api::Tick() {
  if (group_.view().leader) {
    leader_seen_ns_ = group_.clock.MonotonicNs();
    isolation_notified_ = false;
    registrar_.Reconcile();
  } else if (isolated() && !std::exchange(isolation_notified_, true)) {
    blocking_queries_.WakeAll();
  }
  shared_answers_.DropOldAnswers(group_.clock.MonotonicNs());
  if (group_.requests != nullptr) group_.requests->watches = static_cast<std::int64_t>(blocked_count());
  group_.After(registrar_.registered() ? kTickNs : kStartupTickNs, [this] { Tick(); });
}

std::uint64_t Api::leaderless_ns() const {
  const coord::ClusterView view = group_.backend.cluster();
  return view.leader ? 0 : std::max(group_.clock.MonotonicNs() - leader_seen_ns_, view.state_age_ns) + 1;
}

const coord::ServingRules& Api::serving_rules() const {
  return coord::RulesOf(group_.backend.cluster().serving_state);
}

bool Api::isolated() const {
  return leaderless_ns() > kIsolationTimeoutNs || !serving_rules().keeps_clients;
}

// Returns true if `path` counts as a cache hit. The local replica serves as the cache for ?cached requests: the first
// request for a path passes a read barrier, and later ones skip it.
bool Api::TestAndSetCached(std::string_view path) {
  if (cached_paths_.size() == kCachedPathsMax) cached_paths_.clear();
  return !cached_paths_.insert(std::hash<std::string_view>()(path)).second;
}

std::unique_ptr<net::HttpHandler> Api::Open(net::HttpRequest& request, net::HttpExchange& exchange,
                                            const std::optional<ConsoleCaller>& console) {
  ++counts_.requests;
  const std::optional<std::string> path = PathOf(request.target);
  const Routes* routes = path && IsCleanPath(*path) ? RoutesAt(*path) : nullptr;
  if (routes == nullptr) return nullptr;
  const auto route = std::ranges::find_if(
      *routes, [&](const Route& candidate) { return candidate.method.empty() || candidate.method == request.method; });
  if (route == routes->end()) return nullptr;
  auto call = std::make_shared<Call>(*this, *route, exchange);
  Request& parsed = call->request;
  parsed.name = path->substr(route->path.size());
  if (request.method != "GET") parsed.body = std::move(request.body);
  parsed.body_is_streamed = request.goes_on;
  const std::string_view query = QueryOf(request.target);
  const Status parse_status = parsed.Parse(query.substr(query.empty() ? 0 : 1), request.headers);
  // An agent forwards the requests of others, so its certificate does not identify the caller.
  parsed.from_administrator =
      parsed.node.empty() && coord::IsAdministrator(request.certificate_name, options_.acl.space);
  if (!parsed.node_secret.empty()) parsed.certificate_name = request.certificate_name;
  if (console) parsed.console = std::make_unique<const ConsoleCaller>(*console);
  parsed.cached = parsed.cached && route->Is(Route::kDiscovery);
  if (requests::Request* description = exchange.request(); description != nullptr && !parsed.node.empty()) {
    const std::string* client = net::FindHeader(request.headers, kClientAddressHeader);
    description->log_details().reported_address =
        client != nullptr ? *client : parsed["client"];  // The parameter is for DNS.
  }
  call->Start(parse_status, parsed.cached && TestAndSetCached(*path));
  return std::make_unique<CallHandler>(std::move(call));
}

void Api::Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) {
  done(ResponseWithoutRoute(request));
}

}  // namespace quorate::frontend::consul
