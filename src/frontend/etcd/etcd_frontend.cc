#include "frontend/etcd/etcd_frontend.h"

#include <algorithm>
#include <array>
#include <unordered_map>
#include <utility>

#include "frontend/etcd/auth/jwt.h"
#include "frontend/etcd/auth/simple_tokens.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/cluster/downgrade.h"
#include "frontend/etcd/cluster/import_znodes.h"
#include "frontend/etcd/cluster/snapshot_call.h"
#include "frontend/etcd/errors.h"
#include "frontend/etcd/http/gateway.h"
#include "frontend/etcd/http/gateway_call.h"
#include "frontend/etcd/http/query.h"
#include "frontend/etcd/kv/range_stream_call.h"
#include "frontend/etcd/services.h"
#include "frontend/etcd/spaces/node_call.h"
#include "frontend/etcd/standard_services.h"
#include "frontend/etcd/transactions/cross_space_calls.h"

namespace quorate::frontend::etcd {
namespace {

using StreamMethod = std::unique_ptr<net::CallHandler> (*)(Services& services, net::ServerCall& call,
                                                           const std::shared_ptr<CallAuth>& who);

// One of the two is set: an answer to one request, or a stream.
struct Method {
  UnaryMethod unary = nullptr;
  StreamMethod stream = nullptr;
  bool learner_too = false;  // a learner answers it as well
  Rule rule = Rule::kUndecided;
};

template <auto service, auto method>
constexpr UnaryMethod kUnary = [](Services& services, std::string_view message, const Reply& reply) {
  ((services.*service).*method)(message, reply);
};

using MethodTable = std::unordered_map<std::string_view, Method>;

void AddKeyspace(MethodTable* table) {
  auto& methods = *table;
  // A learner answers serializable ranges: Range looks itself.
  methods["KV/Range"] = {.unary = kUnary<&Services::kv, &KvService::Range>, .learner_too = true};
  methods["KV/RangeStream"] = {.stream =
                                   [](Services& services, net::ServerCall& call, const std::shared_ptr<CallAuth>& who) {
                                     return std::unique_ptr<net::CallHandler>(std::make_unique<RangeStreamCall>(
                                         services.wiring, *services.steps, call, who));
                                   },
                               .learner_too = true};
  methods["KV/Put"] = {.unary = kUnary<&Services::kv, &KvService::Put>};
  methods["KV/DeleteRange"] = {.unary = kUnary<&Services::kv, &KvService::DeleteRange>};
  methods["KV/Txn"] = {.unary = kUnary<&Services::kv, &KvService::Txn>};
  methods["KV/Compact"] = {.unary = kUnary<&Services::kv, &KvService::Compact>};
  methods["Watch/Watch"] = {
      .stream = [](Services& services, net::ServerCall& call, const std::shared_ptr<CallAuth>& who) {
        return services.watch.Open(call, who);
      }};
  methods["Lease/LeaseGrant"] = {.unary = kUnary<&Services::lease, &LeaseService::Grant>};
  methods["Lease/LeaseRevoke"] = {.unary = kUnary<&Services::lease, &LeaseService::Revoke>};
  methods["Lease/LeaseTimeToLive"] = {.unary = kUnary<&Services::lease, &LeaseService::TimeToLive>};
  methods["Lease/LeaseLeases"] = {.unary = kUnary<&Services::lease, &LeaseService::Leases>};
  methods["Lease/LeaseKeepAlive"] = {
      .stream = [](Services& services, net::ServerCall& call, const std::shared_ptr<CallAuth>& who) {
        return services.lease.OpenKeepAlive(call, who);
      }};
}

void AddOperations(MethodTable* table) {
  auto& methods = *table;
  methods["Cluster/MemberList"] = {.unary = kUnary<&Services::cluster, &ClusterService::MemberList>};
  methods["Cluster/MemberAdd"] = {.unary = kUnary<&Services::cluster, &ClusterService::MemberAdd>};
  methods["Cluster/MemberRemove"] = {.unary = kUnary<&Services::cluster, &ClusterService::MemberRemove>};
  methods["Cluster/MemberUpdate"] = {.unary = kUnary<&Services::cluster, &ClusterService::MemberUpdate>};
  methods["Cluster/MemberPromote"] = {.unary = kUnary<&Services::cluster, &ClusterService::MemberPromote>};
  methods["quoratepb.Cluster/FinishUpgrade"] = {.unary = kUnary<&Services::cluster, &ClusterService::FinishUpgrade>};
  methods["Maintenance/Status"] = {.unary = kUnary<&Services::maintenance, &MaintenanceService::Status>,
                                   .learner_too = true};
  methods["Maintenance/Alarm"] = {.unary = kUnary<&Services::maintenance, &MaintenanceService::Alarm>};
  methods["Maintenance/Hash"] = {.unary = kUnary<&Services::maintenance, &MaintenanceService::Hash>};
  methods["Maintenance/HashKV"] = {.unary = kUnary<&Services::maintenance, &MaintenanceService::HashKv>};
  methods["Maintenance/Defragment"] = {.unary = kUnary<&Services::maintenance, &MaintenanceService::Defragment>};
  methods["Maintenance/Snapshot"] = {
      .stream = [](Services& services, net::ServerCall& call, const std::shared_ptr<CallAuth>&) {
        return std::unique_ptr<net::CallHandler>(std::make_unique<SnapshotCall>(services.wiring, call));
      }};
  methods["Maintenance/MoveLeader"] = {.unary = kUnary<&Services::maintenance, &MaintenanceService::MoveLeader>};
  methods["Maintenance/Downgrade"] = {.unary = Downgrade};
  methods["quorate.v1.Znodes/Import"] = {.unary = ImportZnodes};
}

void AddAuth(MethodTable* table) {
  auto& methods = *table;
  methods["Auth/AuthEnable"] = {.unary = kUnary<&Services::auth, &AuthService::AuthEnable>};
  methods["Auth/AuthDisable"] = {.unary = kUnary<&Services::auth, &AuthService::AuthDisable>};
  methods["Auth/AuthStatus"] = {.unary = kUnary<&Services::auth, &AuthService::AuthStatus>};
  methods["Auth/Authenticate"] = {.unary = kUnary<&Services::auth, &AuthService::Authenticate>};
  methods["Auth/UserAdd"] = {.unary = kUnary<&Services::auth, &AuthService::UserAdd>};
  methods["Auth/UserGet"] = {.unary = kUnary<&Services::auth, &AuthService::UserGet>};
  methods["Auth/UserList"] = {.unary = kUnary<&Services::auth, &AuthService::UserList>};
  methods["Auth/UserDelete"] = {.unary = kUnary<&Services::auth, &AuthService::UserDelete>};
  methods["Auth/UserChangePassword"] = {.unary = kUnary<&Services::auth, &AuthService::UserChangePassword>};
  methods["Auth/UserGrantRole"] = {.unary = kUnary<&Services::auth, &AuthService::UserGrantRole>};
  methods["Auth/UserRevokeRole"] = {.unary = kUnary<&Services::auth, &AuthService::UserRevokeRole>};
  methods["Auth/RoleAdd"] = {.unary = kUnary<&Services::auth, &AuthService::RoleAdd>};
  methods["Auth/RoleGet"] = {.unary = kUnary<&Services::auth, &AuthService::RoleGet>};
  methods["Auth/RoleList"] = {.unary = kUnary<&Services::auth, &AuthService::RoleList>};
  methods["Auth/RoleDelete"] = {.unary = kUnary<&Services::auth, &AuthService::RoleDelete>};
  methods["Auth/RoleGrantPermission"] = {.unary = kUnary<&Services::auth, &AuthService::RoleGrantPermission>};
  methods["Auth/RoleRevokePermission"] = {.unary = kUnary<&Services::auth, &AuthService::RoleRevokePermission>};
}

template <auto open>
constexpr StreamMethod kRecipe = [](Services& services, net::ServerCall& call, const std::shared_ptr<CallAuth>&) {
  return ((*services.recipes).*open)(call);
};

template <auto open>
constexpr StreamMethod kStandard =
    [](Services&, net::ServerCall& call, const std::shared_ptr<CallAuth>&) { return open(call); };

// Of other packages, by their whole names.
void AddRecipes(MethodTable* table) {
  auto& methods = *table;
  methods["v3lockpb.Lock/Lock"] = {.stream = kRecipe<&RecipesService::OpenLock>};
  methods["v3lockpb.Lock/Unlock"] = {.stream = kRecipe<&RecipesService::OpenUnlock>};
  methods["v3electionpb.Election/Campaign"] = {.stream = kRecipe<&RecipesService::OpenCampaign>};
  methods["v3electionpb.Election/Proclaim"] = {.stream = kRecipe<&RecipesService::OpenProclaim>};
  methods["v3electionpb.Election/Leader"] = {.stream = kRecipe<&RecipesService::OpenLeader>};
  methods["v3electionpb.Election/Observe"] = {.stream = kRecipe<&RecipesService::OpenObserve>};
  methods["v3electionpb.Election/Resign"] = {.stream = kRecipe<&RecipesService::OpenResign>};
}

template <auto open>
constexpr StreamMethod kTransactions = [](Services& services, net::ServerCall& call, const std::shared_ptr<CallAuth>&) {
  return ((*services.transactions).*open)(call);
};

void AddTransactions(MethodTable* table) {
  auto& methods = *table;
  methods["quorate.v1.Transactions/Begin"] = {.stream = kTransactions<&TransactionsService::OpenBegin>};
  methods["quorate.v1.Transactions/Decide"] = {.stream = kTransactions<&TransactionsService::OpenDecide>};
  methods["quorate.v1.Transactions/Abort"] = {.stream = kTransactions<&TransactionsService::OpenAbort>};
  methods["quorate.v1.Transactions/Get"] = {.stream = kTransactions<&TransactionsService::OpenGet>};
  methods["quorate.v1.Transactions/List"] = {.stream = kTransactions<&TransactionsService::OpenList>};
  methods["quorate.v1.Transactions/Resolve"] = {.stream = kTransactions<&TransactionsService::OpenResolve>};
  methods["quorate.v1.Transactions/Run"] = {.stream = OpenRun, .learner_too = true};
  methods["quorate.v1.Transactions/Prepare"] = {.unary = PrepareSpaces};
  methods["quorate.v1.Transactions/Finish"] = {.unary = FinishSpaces};
  methods["quorate.v1.Transactions/ListHeld"] = {.unary = ListIntentLocks, .learner_too = true};
}

template <auto open>
constexpr StreamMethod kOfTicket = [](Services& services, net::ServerCall& call, const std::shared_ptr<CallAuth>& who) {
  return (services.locks.*open)(call, who);
};

void AddLocks(MethodTable* table) {
  auto& methods = *table;
  methods["quorate.v1.Locks/Acquire"] = {.stream = kOfTicket<&LocksService::OpenAcquire>};
  methods["quorate.v1.Locks/Hold"] = {.stream = kOfTicket<&LocksService::OpenHold>};
  methods["quorate.v1.Locks/AwaitEnd"] = {.stream = kOfTicket<&LocksService::OpenAwaitEnd>};
  methods["quorate.v1.Locks/Renew"] = {.unary = kUnary<&Services::locks, &LocksService::Renew>};
  methods["quorate.v1.Locks/Release"] = {.unary = kUnary<&Services::locks, &LocksService::Release>};
  methods["quorate.v1.Locks/Check"] = {.unary = kUnary<&Services::locks, &LocksService::Check>, .learner_too = true};
  methods["quorate.v1.Locks/Guard"] = {.unary = kUnary<&Services::locks, &LocksService::Guard>};
  methods["quorate.v1.Locks/Unguard"] = {.unary = kUnary<&Services::locks, &LocksService::Unguard>};
  methods["quorate.v1.Locks/Break"] = {.unary = kUnary<&Services::locks, &LocksService::Break>};
  methods["quorate.v1.Locks/List"] = {.unary = kUnary<&Services::locks, &LocksService::List>};
}

// What the node answers itself, as it is named behind kOwnPackage.
constexpr std::string_view kOwnPackage = "quorate.v1.";
constexpr std::string_view kNodeMethods[] = {
    "quorate.v1.Spaces/Create",   "quorate.v1.Spaces/Update",    "quorate.v1.Spaces/Delete",
    "quorate.v1.Spaces/Move",     "quorate.v1.Spaces/SetPolicy", "quorate.v1.Spaces/Describe",
    "quorate.v1.Spaces/List",     "quorate.v1.Spaces/Balance",   "quorate.v1.Backups/Pin",
    "quorate.v1.Backups/Deleted", "quorate.v1.Backups/Read",     "quorate.v1.Backups/Plant"};

template <std::size_t kPlace = 0>
void AddNodeMethods(MethodTable* table) {
  const UnaryMethod ask = [](Services& services, std::string_view message, const Reply& reply) {
    ForwardToNode(kNodeMethods[kPlace].substr(kOwnPackage.size()), services, message, reply);
  };
  (*table)[kNodeMethods[kPlace]] = {.unary = ask, .learner_too = true};
  if constexpr (kPlace + 1 < std::size(kNodeMethods)) AddNodeMethods<kPlace + 1>(table);
}

void AddStandard(MethodTable* table) {
  auto& methods = *table;
  methods["grpc.health.v1.Health/Check"] = {
      .unary = [](Services&, std::string_view message, const Reply& reply) { CheckHealth(message, reply); },
      .learner_too = true};
  methods["grpc.health.v1.Health/Watch"] = {.stream = kStandard<OpenHealthWatch>, .learner_too = true};
  for (const char* path : {"grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
                           "grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"}) {
    methods[path] = {.stream = kStandard<OpenReflection>, .learner_too = true};
  }
}

constexpr std::string_view kPackage = "etcdserverpb.";
constexpr std::string_view kOwnReplace = "/quoratepb.Cluster/MemberReplace";  // what etcd lacks

std::string PathOf(std::string_view name) {
  return std::string("/").append(name.find('.') == std::string_view::npos ? kPackage : "").append(name);
}

const MethodTable& Table() {
  static const MethodTable& table = *[] {
    auto* methods = new MethodTable();
    AddKeyspace(methods);
    AddOperations(methods);
    AddRecipes(methods);
    AddLocks(methods);
    AddTransactions(methods);
    AddNodeMethods(methods);
    AddStandard(methods);
    AddAuth(methods);
    for (auto& [name, method] : *methods) method.rule = RuleOf(PathOf(name));
    return methods;
  }();
  return table;
}

const Method* Find(std::string_view path) {
  const MethodTable& table = Table();
  static const Method& own_replace =
      *new Method{.unary = kUnary<&Services::cluster, &ClusterService::MemberReplace>, .rule = RuleOf(kOwnReplace)};
  if (path == kOwnReplace) return &own_replace;
  if (!path.starts_with('/')) return nullptr;
  path.remove_prefix(1);
  if (path.starts_with(kPackage)) path.remove_prefix(kPackage.size());
  const auto found = table.find(path);
  return found == table.end() ? nullptr : &found->second;
}

std::unique_ptr<net::CallHandler> OpenPassed(Services& services, const Method& method, net::ServerCall& call,
                                             std::shared_ptr<CallAuth> who) {
  if (method.stream != nullptr) return method.stream(services, call, who);
  return std::make_unique<UnaryHandler>(services, method.unary, call, std::move(who));
}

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
          executor, [this](std::string_view path, net::ServerCall& call) { return Open(path, call); })) {
  const OpenCall open = [this](std::string_view path, net::ServerCall& call) { return Open(path, call); };
  services_->recipes = std::make_unique<RecipesService>(executor, open);
  services_->transactions = std::make_unique<TransactionsService>(executor, random, open);
}

EtcdFrontend::~EtcdFrontend() = default;

std::unique_ptr<net::CallHandler> EtcdFrontend::Open(std::string_view path, net::ServerCall& call) {
  const Method* method = Find(path);
  if (method == nullptr) return nullptr;
  const auto refuse = [this, method, &call](Status status) {
    auto handler = std::make_unique<RefusingHandler>(std::move(status), call);
    if (method->stream != nullptr) handler->Soon(services_->wiring.executor);
    return handler;
  };
  const coord::ClusterView view = services_->wiring.backend.cluster();
  if (view.self_is_learner && !method->learner_too) return refuse(NotSupportedForLearner());
  if (!view.leader && LeaderMonitor::Requires(call)) return refuse(NoLeader());
  return services_->gate.Pass(method->rule, view.auth_enabled, call,
                              [this, method](net::ServerCall& open, std::shared_ptr<CallAuth> who) {
                                return OpenPassed(*services_, *method, open, std::move(who));
                              });
}

std::unique_ptr<net::CallHandler> EtcdFrontend::OpenAsServer(std::string_view path, net::ServerCall& call) {
  const Method* method = Find(path);
  if (method == nullptr) return nullptr;
  return OpenPassed(*services_, *method, call, std::make_shared<CallAuth>(coord::ServerIdentity()));
}

bool EtcdFrontend::HasService(std::string_view service) const {
  constexpr std::array<std::string_view, 11> kOthers = {"quoratepb.Cluster",
                                                        "quorate.v1.Spaces",
                                                        "quorate.v1.Backups",
                                                        "quorate.v1.Locks",
                                                        "quorate.v1.Transactions",
                                                        "quorate.v1.Znodes",
                                                        "v3lockpb.Lock",
                                                        "v3electionpb.Election",
                                                        "grpc.health.v1.Health",
                                                        "grpc.reflection.v1.ServerReflection",
                                                        "grpc.reflection.v1alpha.ServerReflection"};
  if (std::find(kOthers.begin(), kOthers.end(), service) != kOthers.end()) return true;
  if (!service.starts_with(kPackage)) return false;
  service.remove_prefix(kPackage.size());
  constexpr std::array<std::string_view, 6> kServices = {"KV", "Watch", "Lease", "Cluster", "Maintenance", "Auth"};
  return std::find(kServices.begin(), kServices.end(), service) != kServices.end();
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

std::vector<std::string> EtcdFrontend::Methods() {
  std::vector<std::string> paths{std::string(kOwnReplace)};
  for (const auto& [name, method] : Table()) {
    paths.push_back(PathOf(name));
  }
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
