#include "frontend/etcd/rpc_methods.h"

#include <unordered_map>

#include "frontend/etcd/cluster/downgrade.h"
#include "frontend/etcd/cluster/import_znodes.h"
#include "frontend/etcd/cluster/snapshot_call.h"
#include "frontend/etcd/common/node_method.h"
#include "frontend/etcd/kv/range_stream_call.h"
#include "frontend/etcd/services.h"
#include "frontend/etcd/spaces/count_call.h"
#include "frontend/etcd/spaces/node_call.h"
#include "frontend/etcd/standard_services.h"
#include "frontend/etcd/transactions/cross_space_calls.h"
#include "quorate/journal.pb.h"
#include "quorate/locks.pb.h"
#include "quorate/traffic.pb.h"

namespace quorate::frontend::etcd {
namespace {

// These adapters give each kind of handler the signature of UnaryMethod or StreamMethod.

template <auto service, auto method>
constexpr UnaryMethod kUnary = [](Services& services, std::string_view message, const Reply& reply) {
  ((services.*service).*method)(message, reply);
};

template <auto function>
constexpr UnaryMethod kStateless =
    [](Services& services, std::string_view message, const Reply& reply) { function(services.wiring, message, reply); };

template <NodeMethod method>
constexpr UnaryMethod kOnNode = [](Services& services, std::string_view message, const Reply& reply) {
  ForwardToNode(method, services.wiring, message, reply);
};

template <auto service, auto open>
constexpr StreamMethod kStream =
    [](Services& services, net::ServerCall& call, const std::shared_ptr<CallAuth>& caller) {
      return ((services.*service).*open)(call, caller);
    };

template <auto open>
constexpr StreamMethod kRecipe = [](Services& services, net::ServerCall& call, const std::shared_ptr<CallAuth>&) {
  return ((*services.recipes).*open)(call);
};

template <auto open>
constexpr StreamMethod kTransactions = [](Services& services, net::ServerCall& call, const std::shared_ptr<CallAuth>&) {
  return ((*services.transactions).*open)(call);
};

template <auto open>
constexpr StreamMethod kStandard =
    [](Services&, net::ServerCall& call, const std::shared_ptr<CallAuth>&) { return open(call); };

template <auto is_administration, UnaryMethod method>
constexpr UnaryMethod kAdminIf = [](Services& services, std::string_view message, const Reply& reply) {
  if (!reply.live() || !is_administration(message)) {
    method(services, message, reply);
    return;
  }
  services.gate.CheckAdministration(reply.call(),
                                    [&services, message = std::string(message), reply](const Status& may) {
                                      if (!may.ok()) reply.Fail(may);
                                      if (reply.live()) method(services, message, reply);
                                    });
};

bool ChangesAlarms(std::string_view message) {
  etcdserverpb::AlarmRequest request;
  return request.ParseFromString(std::string(message)) && request.action() != etcdserverpb::AlarmRequest::GET;
}

// The guards of znodes and of Consul's keys are stored as prefixes that begin with a zero byte.
bool GuardsOtherProtocol(std::string_view message) {
  v1::GuardRequest request;
  return request.ParseFromString(std::string(message)) && request.prefix().starts_with('\0');
}

std::unique_ptr<net::CallHandler> OpenRangeStream(Services& services, net::ServerCall& call,
                                                  const std::shared_ptr<CallAuth>& caller) {
  return std::make_unique<RangeStreamCall>(services.wiring, *services.steps, call, caller);
}

std::unique_ptr<net::CallHandler> OpenSnapshot(Services& services, net::ServerCall& call,
                                               const std::shared_ptr<CallAuth>&) {
  return std::make_unique<SnapshotCall>(services.wiring, call);
}

// AuthGate does not identify the caller of a method that anyone may call, but the parts may need that credential.
std::unique_ptr<net::CallHandler> OpenRun(Services& services, net::ServerCall& call, const std::shared_ptr<CallAuth>&) {
  return std::make_unique<UnaryHandler>(services, kStateless<RunCrossSpace>, call, services.gate.Identify(call));
}

void AnswerHealthCheck(Services&, std::string_view message, const Reply& reply) {
  CheckHealth(message, reply);
}

constexpr unsigned kOnLearner = RpcMethod::kOnLearner, kPassive = RpcMethod::kPassive,
                   kOpenEnded = RpcMethod::kOpenEnded, kBackup = RpcMethod::kBackup;

constexpr RpcMethod kRpcMethods[] = {
    // On a learner, the two range handlers accept only serializable reads.
    {"/etcdserverpb.KV/Range", "kv/range", Rule::kKeys, kUnary<&Services::kv, &KvService::Range>, kOnLearner},
    {"/etcdserverpb.KV/RangeStream", "", Rule::kKeys, OpenRangeStream, kOnLearner | kPassive},
    {"/etcdserverpb.KV/Put", "kv/put", Rule::kKeys, kUnary<&Services::kv, &KvService::Put>},
    {"/etcdserverpb.KV/DeleteRange", "kv/deleterange", Rule::kKeys, kUnary<&Services::kv, &KvService::DeleteRange>},
    {"/etcdserverpb.KV/Txn", "kv/txn", Rule::kKeys, kUnary<&Services::kv, &KvService::Txn>},
    {"/etcdserverpb.KV/Compact", "kv/compaction", Rule::kMaintenance, kUnary<&Services::kv, &KvService::Compact>},

    {"/etcdserverpb.Watch/Watch", "watch", Rule::kStream, kStream<&Services::watch, &WatchService::Open>,
     kPassive | kOpenEnded},

    {"/etcdserverpb.Lease/LeaseGrant", "lease/grant", Rule::kUser, kUnary<&Services::lease, &LeaseService::Grant>},
    {"/etcdserverpb.Lease/LeaseRevoke", "lease/revoke,kv/lease/revoke", Rule::kKeys,
     kUnary<&Services::lease, &LeaseService::Revoke>},
    {"/etcdserverpb.Lease/LeaseTimeToLive", "lease/timetolive,kv/lease/timetolive", Rule::kUser,
     kUnary<&Services::lease, &LeaseService::TimeToLive>},
    {"/etcdserverpb.Lease/LeaseLeases", "lease/leases,kv/lease/leases", Rule::kUser,
     kUnary<&Services::lease, &LeaseService::Leases>},
    {"/etcdserverpb.Lease/LeaseKeepAlive", "lease/keepalive", Rule::kStream,
     kStream<&Services::lease, &LeaseService::OpenKeepAlive>, kPassive | kOpenEnded},

    // MemberList and Status need a user, as in etcd 3.6.12.
    {"/etcdserverpb.Cluster/MemberList", "cluster/member/list", Rule::kUser,
     kUnary<&Services::cluster, &ClusterService::MemberList>},
    {"/etcdserverpb.Cluster/MemberAdd", "cluster/member/add", Rule::kAdmin,
     kUnary<&Services::cluster, &ClusterService::MemberAdd>},
    {"/etcdserverpb.Cluster/MemberRemove", "cluster/member/remove", Rule::kAdmin,
     kUnary<&Services::cluster, &ClusterService::MemberRemove>},
    {"/etcdserverpb.Cluster/MemberUpdate", "cluster/member/update", Rule::kAdmin,
     kUnary<&Services::cluster, &ClusterService::MemberUpdate>},
    {"/etcdserverpb.Cluster/MemberPromote", "cluster/member/promote", Rule::kAdmin,
     kUnary<&Services::cluster, &ClusterService::MemberPromote>},

    {"/quoratepb.Cluster/MemberReplace", "", Rule::kAdmin, kUnary<&Services::cluster, &ClusterService::MemberReplace>},
    {"/quoratepb.Cluster/FinishUpgrade", "", Rule::kAdmin, kUnary<&Services::cluster, &ClusterService::FinishUpgrade>},

    {"/etcdserverpb.Maintenance/Status", "maintenance/status", Rule::kUser,
     kUnary<&Services::maintenance, &MaintenanceService::Status>, kOnLearner},
    // Any user may list alarms. The handler requires root to change them.
    {"/etcdserverpb.Maintenance/Alarm", "maintenance/alarm", Rule::kUser,
     kAdminIf<ChangesAlarms, kUnary<&Services::maintenance, &MaintenanceService::Alarm>>},
    {"/etcdserverpb.Maintenance/Hash", "maintenance/hash", Rule::kMaintenance,
     kUnary<&Services::maintenance, &MaintenanceService::Hash>},
    {"/etcdserverpb.Maintenance/HashKV", "maintenance/hashkv", Rule::kMaintenance,
     kUnary<&Services::maintenance, &MaintenanceService::HashKv>},
    {"/etcdserverpb.Maintenance/Defragment", "maintenance/defragment", Rule::kMaintenance,
     kUnary<&Services::maintenance, &MaintenanceService::Defragment>},
    {"/etcdserverpb.Maintenance/Snapshot", "maintenance/snapshot", Rule::kAdmin, OpenSnapshot, kPassive | kBackup},
    {"/etcdserverpb.Maintenance/MoveLeader", "maintenance/transfer-leadership", Rule::kAdmin,
     kUnary<&Services::maintenance, &MaintenanceService::MoveLeader>},
    {"/etcdserverpb.Maintenance/Downgrade", "maintenance/downgrade", Rule::kAdmin, kStateless<Downgrade>},

    {"/quorate.v1.Znodes/Import", "", Rule::kAdmin, kStateless<ImportZnodes>},

    {"/etcdserverpb.Auth/AuthEnable", "auth/enable", Rule::kAdmin, kUnary<&Services::auth, &AuthService::AuthEnable>},
    {"/etcdserverpb.Auth/AuthDisable", "auth/disable", Rule::kAdmin,
     kUnary<&Services::auth, &AuthService::AuthDisable>},
    {"/etcdserverpb.Auth/AuthStatus", "auth/status", Rule::kAnyone, kUnary<&Services::auth, &AuthService::AuthStatus>},
    {"/etcdserverpb.Auth/Authenticate", "auth/authenticate", Rule::kAnyone,
     kUnary<&Services::auth, &AuthService::Authenticate>},
    {"/etcdserverpb.Auth/UserAdd", "auth/user/add", Rule::kAdmin, kUnary<&Services::auth, &AuthService::UserAdd>},
    // UserGet and RoleGet show a user other than root only its own name and roles.
    {"/etcdserverpb.Auth/UserGet", "auth/user/get", Rule::kUser, kUnary<&Services::auth, &AuthService::UserGet>},
    {"/etcdserverpb.Auth/UserList", "auth/user/list", Rule::kAdmin, kUnary<&Services::auth, &AuthService::UserList>},
    {"/etcdserverpb.Auth/UserDelete", "auth/user/delete", Rule::kAdmin,
     kUnary<&Services::auth, &AuthService::UserDelete>},
    {"/etcdserverpb.Auth/UserChangePassword", "auth/user/changepw", Rule::kAdmin,
     kUnary<&Services::auth, &AuthService::UserChangePassword>},
    {"/etcdserverpb.Auth/UserGrantRole", "auth/user/grant", Rule::kAdmin,
     kUnary<&Services::auth, &AuthService::UserGrantRole>},
    {"/etcdserverpb.Auth/UserRevokeRole", "auth/user/revoke", Rule::kAdmin,
     kUnary<&Services::auth, &AuthService::UserRevokeRole>},
    {"/etcdserverpb.Auth/RoleAdd", "auth/role/add", Rule::kAdmin, kUnary<&Services::auth, &AuthService::RoleAdd>},
    {"/etcdserverpb.Auth/RoleGet", "auth/role/get", Rule::kUser, kUnary<&Services::auth, &AuthService::RoleGet>},
    {"/etcdserverpb.Auth/RoleList", "auth/role/list", Rule::kAdmin, kUnary<&Services::auth, &AuthService::RoleList>},
    {"/etcdserverpb.Auth/RoleDelete", "auth/role/delete", Rule::kAdmin,
     kUnary<&Services::auth, &AuthService::RoleDelete>},
    {"/etcdserverpb.Auth/RoleGrantPermission", "auth/role/grant", Rule::kAdmin,
     kUnary<&Services::auth, &AuthService::RoleGrantPermission>},
    {"/etcdserverpb.Auth/RoleRevokePermission", "auth/role/revoke", Rule::kAdmin,
     kUnary<&Services::auth, &AuthService::RoleRevokePermission>},

    {"/v3lockpb.Lock/Lock", "lock/lock", Rule::kKeys, kRecipe<&RecipesService::OpenLock>, kOpenEnded},
    {"/v3lockpb.Lock/Unlock", "lock/unlock", Rule::kKeys, kRecipe<&RecipesService::OpenUnlock>},

    {"/v3electionpb.Election/Campaign", "election/campaign", Rule::kKeys, kRecipe<&RecipesService::OpenCampaign>,
     kOpenEnded},
    {"/v3electionpb.Election/Proclaim", "election/proclaim", Rule::kKeys, kRecipe<&RecipesService::OpenProclaim>},
    {"/v3electionpb.Election/Leader", "election/leader", Rule::kKeys, kRecipe<&RecipesService::OpenLeader>},
    {"/v3electionpb.Election/Observe", "election/observe", Rule::kKeys, kRecipe<&RecipesService::OpenObserve>,
     kPassive | kOpenEnded},
    {"/v3electionpb.Election/Resign", "election/resign", Rule::kKeys, kRecipe<&RecipesService::OpenResign>},

    {"/quorate.v1.Transactions/Begin", "dtx/begin", Rule::kKeys, kTransactions<&TransactionsService::OpenBegin>},
    {"/quorate.v1.Transactions/Decide", "dtx/decide", Rule::kKeys, kTransactions<&TransactionsService::OpenDecide>},
    {"/quorate.v1.Transactions/Abort", "dtx/abort", Rule::kKeys, kTransactions<&TransactionsService::OpenAbort>},
    {"/quorate.v1.Transactions/Get", "dtx/get", Rule::kKeys, kTransactions<&TransactionsService::OpenGet>},
    {"/quorate.v1.Transactions/List", "dtx/list", Rule::kKeys, kTransactions<&TransactionsService::OpenList>},
    {"/quorate.v1.Transactions/Resolve", "dtx/resolve", Rule::kKeys, kTransactions<&TransactionsService::OpenResolve>},
    // Each space authorizes its own part of the transaction.
    {"/quorate.v1.Transactions/Run", "dtx/run", Rule::kAnyone, OpenRun, kOnLearner},
    {"/quorate.v1.Transactions/Prepare", "dtx/prepare", Rule::kKeys, kStateless<PrepareSpaces>},
    {"/quorate.v1.Transactions/Finish", "dtx/finish", Rule::kUser, kStateless<FinishSpaces>},
    {"/quorate.v1.Transactions/ListHeld", "dtx/held", Rule::kAdmin, kStateless<ListIntentLocks>, kOnLearner},

    {"/quorate.v1.Keys/Increment", "kv/increment", Rule::kKeys, kUnary<&Services::kv, &KvService::Increment>},

    {"/quorate.v1.Locks/Acquire", "locks/acquire", Rule::kKeys, kStream<&Services::locks, &LocksService::OpenAcquire>},
    {"/quorate.v1.Locks/Hold", "locks/hold", Rule::kKeys, kStream<&Services::locks, &LocksService::OpenHold>},
    {"/quorate.v1.Locks/AwaitEnd", "locks/await-end", Rule::kKeys,
     kStream<&Services::locks, &LocksService::OpenAwaitEnd>, kPassive},
    {"/quorate.v1.Locks/FollowPartitions", "locks/follow-partitions", Rule::kKeys,
     kStream<&Services::locks, &LocksService::OpenFollowPartitions>, kPassive},
    {"/quorate.v1.Locks/ReleasePartitions", "locks/release-partitions", Rule::kKeys,
     kUnary<&Services::locks, &LocksService::ReleasePartitions>},
    {"/quorate.v1.Locks/Renew", "locks/renew", Rule::kKeys, kUnary<&Services::locks, &LocksService::Renew>},
    {"/quorate.v1.Locks/Release", "locks/release", Rule::kKeys, kUnary<&Services::locks, &LocksService::Release>},
    {"/quorate.v1.Locks/Check", "locks/check", Rule::kKeys, kUnary<&Services::locks, &LocksService::Check>, kOnLearner},
    {"/quorate.v1.Locks/Guard", "locks/guard", Rule::kKeys,
     kAdminIf<GuardsOtherProtocol, kUnary<&Services::locks, &LocksService::Guard>>},
    {"/quorate.v1.Locks/Unguard", "locks/unguard", Rule::kKeys,
     kAdminIf<GuardsOtherProtocol, kUnary<&Services::locks, &LocksService::Unguard>>},
    {"/quorate.v1.Locks/Break", "locks/break", Rule::kMaintenance, kUnary<&Services::locks, &LocksService::Break>},
    {"/quorate.v1.Locks/List", "locks/list", Rule::kUser, kUnary<&Services::locks, &LocksService::List>},

    {"/quorate.v1.Spaces/Create", "spaces/create", Rule::kAdmin, kOnNode<NodeMethod::kCreateSpace>, kOnLearner},
    {"/quorate.v1.Spaces/Update", "spaces/update", Rule::kAdmin, kOnNode<NodeMethod::kUpdateSpace>, kOnLearner},
    {"/quorate.v1.Spaces/Delete", "spaces/delete", Rule::kAdmin, kOnNode<NodeMethod::kDeleteSpace>, kOnLearner},
    {"/quorate.v1.Spaces/Move", "spaces/move", Rule::kAdmin, kOnNode<NodeMethod::kMoveSpace>, kOnLearner},
    {"/quorate.v1.Spaces/SetPolicy", "spaces/set-policy", Rule::kAdmin, kOnNode<NodeMethod::kSetPolicy>, kOnLearner},
    {"/quorate.v1.Spaces/Describe", "spaces/describe", Rule::kMaintenance, kOnNode<NodeMethod::kDescribeSpace>,
     kOnLearner},
    {"/quorate.v1.Spaces/List", "spaces/list", Rule::kMaintenance, kOnNode<NodeMethod::kListSpaces>,
     kOnLearner | kBackup},
    {"/quorate.v1.Spaces/Count", "spaces/count", Rule::kUser, kStateless<CountContents>, kOnLearner},
    {"/quorate.v1.Spaces/Balance", "spaces/balance", Rule::kMaintenance, kOnNode<NodeMethod::kBalanceSpaces>,
     kOnLearner},
    {"/quorate.v1.Spaces/DescribeStandby", "spaces/describe-standby", Rule::kMaintenance,
     kOnNode<NodeMethod::kDescribeStandby>, kOnLearner},
    {"/quorate.v1.Spaces/PromoteStandby", "spaces/promote-standby", Rule::kAdmin, kOnNode<NodeMethod::kPromoteStandby>,
     kOnLearner},

    {"/quorate.v1.Backups/Pin", "backups/pin", Rule::kAdmin, kOnNode<NodeMethod::kPinBackup>, kOnLearner | kBackup},
    {"/quorate.v1.Backups/Deleted", "backups/deleted", Rule::kAdmin, kOnNode<NodeMethod::kListDeletedSpaces>,
     kOnLearner},
    {"/quorate.v1.Backups/Read", "backups/read", Rule::kAdmin, kOnNode<NodeMethod::kReadBackup>, kOnLearner | kBackup},
    {"/quorate.v1.Backups/Confirm", "backups/confirm", Rule::kAdmin, kOnNode<NodeMethod::kConfirmBackup>,
     kOnLearner | kBackup},
    {"/quorate.v1.Backups/Plant", "backups/plant", Rule::kAdmin, kOnNode<NodeMethod::kRestoreSpace>, kOnLearner},

    {"/quorate.v1.Traffic/Top", "traffic/top", Rule::kAdmin,
     kStateless<ForwardWithinSpace<v1::TopRequest, NodeMethod::kTop>>, kOnLearner},
    {"/quorate.v1.Traffic/Storage", "traffic/storage", Rule::kAdmin,
     kStateless<ForwardWithinSpace<v1::TopRequest, NodeMethod::kStorageByPrefix>>, kOnLearner},
    {"/quorate.v1.Traffic/Disconnect", "traffic/disconnect", Rule::kAdmin,
     kStateless<ForwardWithinSpace<v1::DisconnectRequest, NodeMethod::kDisconnect>>, kOnLearner},
    {"/quorate.v1.Traffic/ListLimits", "traffic/list-limits", Rule::kMaintenance,
     kStateless<ForwardWithinSpace<v1::ListLimitsRequest, NodeMethod::kListLimits>>, kOnLearner},
    {"/quorate.v1.Traffic/SetLimit", "traffic/set-limit", Rule::kAdmin, kOnNode<NodeMethod::kSetLimit>, kOnLearner},
    {"/quorate.v1.Traffic/SetLogLevel", "traffic/set-log-level", Rule::kAdmin, kOnNode<NodeMethod::kSetLogLevel>,
     kOnLearner},

    {"/quorate.v1.Journal/History", "journal/history", Rule::kAdmin,
     kStateless<ForwardWithinSpace<v1::HistoryRequest, NodeMethod::kHistory>>, kOnLearner},

    {"/quorate.v1.Credentials/Create", "credentials/create", Rule::kAdmin, kOnNode<NodeMethod::kCreateCredential>,
     kOnLearner},
    {"/quorate.v1.Credentials/List", "credentials/list", Rule::kAdmin, kOnNode<NodeMethod::kListCredentials>,
     kOnLearner},
    {"/quorate.v1.Credentials/Revoke", "credentials/revoke", Rule::kAdmin, kOnNode<NodeMethod::kRevokeCredentials>,
     kOnLearner},
    // The handler checks the join token.
    {"/quorate.v1.Credentials/Join", "credentials/join", Rule::kAnyone, kOnNode<NodeMethod::kJoinCluster>, kOnLearner},

    {"/grpc.health.v1.Health/Check", "", Rule::kAnyone, AnswerHealthCheck, kOnLearner | kPassive},
    {"/grpc.health.v1.Health/Watch", "", Rule::kAnyone, kStandard<OpenHealthWatch>, kOnLearner | kPassive | kOpenEnded},
    {"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", "", Rule::kAnyone, kStandard<OpenReflection>,
     kOnLearner | kPassive | kOpenEnded},
    {"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", "", Rule::kAnyone, kStandard<OpenReflection>,
     kOnLearner | kPassive | kOpenEnded},
};

}  // namespace

// A snapshot in etcd's format holds one space, with its znodes and Consul's data, but nothing of the other spaces.
Rule RpcMethod::RuleOf(const net::ServerCall& call, const AuthOptions& auth) const {
  const bool is_etcd_snapshot = Has(kBackup) && path.ends_with("/Snapshot") && !call.metadata(kOursHeader);
  return is_etcd_snapshot && !auth.CurrentProtection().has_guarded_data ? Rule::kMaintenance : rule;
}

std::span<const RpcMethod> RpcMethods() {
  return kRpcMethods;
}

const RpcMethod* FindRpcMethod(std::string_view path) {
  // The map is never destroyed, because worker threads may still use it while the process exits.
  static const auto& by_path = *[] {
    auto* methods = new std::unordered_map<std::string_view, const RpcMethod*>();
    for (const RpcMethod& method : kRpcMethods) methods->emplace(method.path, &method);
    return methods;
  }();
  const auto found = by_path.find(path);
  return found == by_path.end() ? nullptr : found->second;
}

}  // namespace quorate::frontend::etcd
