#include "frontend/etcd/http/gateway.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <utility>

#include "base/check.h"
#include "frontend/etcd/http/gateway_call.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::string_view kPrefix = "/v3/";
constexpr std::string_view kOldPrefix = "/v3beta/";

// The path below /v3/, the service, the method. Sorted by service as in etcd's rpc.proto.
struct Route {
  std::string_view path;
  std::string_view service;
  std::string_view method;
};
constexpr Route kRoutes[] = {
    {"kv/range", "etcdserverpb.KV", "Range"},
    {"kv/put", "etcdserverpb.KV", "Put"},
    {"kv/deleterange", "etcdserverpb.KV", "DeleteRange"},
    {"kv/txn", "etcdserverpb.KV", "Txn"},
    {"kv/compaction", "etcdserverpb.KV", "Compact"},
    {"watch", "etcdserverpb.Watch", "Watch"},
    {"lease/grant", "etcdserverpb.Lease", "LeaseGrant"},
    {"lease/revoke", "etcdserverpb.Lease", "LeaseRevoke"},
    {"kv/lease/revoke", "etcdserverpb.Lease", "LeaseRevoke"},
    {"lease/keepalive", "etcdserverpb.Lease", "LeaseKeepAlive"},
    {"lease/timetolive", "etcdserverpb.Lease", "LeaseTimeToLive"},
    {"kv/lease/timetolive", "etcdserverpb.Lease", "LeaseTimeToLive"},
    {"lease/leases", "etcdserverpb.Lease", "LeaseLeases"},
    {"kv/lease/leases", "etcdserverpb.Lease", "LeaseLeases"},
    {"cluster/member/add", "etcdserverpb.Cluster", "MemberAdd"},
    {"cluster/member/remove", "etcdserverpb.Cluster", "MemberRemove"},
    {"cluster/member/update", "etcdserverpb.Cluster", "MemberUpdate"},
    {"cluster/member/list", "etcdserverpb.Cluster", "MemberList"},
    {"cluster/member/promote", "etcdserverpb.Cluster", "MemberPromote"},
    {"maintenance/alarm", "etcdserverpb.Maintenance", "Alarm"},
    {"maintenance/status", "etcdserverpb.Maintenance", "Status"},
    {"maintenance/defragment", "etcdserverpb.Maintenance", "Defragment"},
    {"maintenance/hash", "etcdserverpb.Maintenance", "Hash"},
    {"maintenance/hashkv", "etcdserverpb.Maintenance", "HashKV"},
    {"maintenance/snapshot", "etcdserverpb.Maintenance", "Snapshot"},
    {"maintenance/transfer-leadership", "etcdserverpb.Maintenance", "MoveLeader"},
    {"maintenance/downgrade", "etcdserverpb.Maintenance", "Downgrade"},
    {"auth/enable", "etcdserverpb.Auth", "AuthEnable"},
    {"auth/disable", "etcdserverpb.Auth", "AuthDisable"},
    {"auth/status", "etcdserverpb.Auth", "AuthStatus"},
    {"auth/authenticate", "etcdserverpb.Auth", "Authenticate"},
    {"auth/user/add", "etcdserverpb.Auth", "UserAdd"},
    {"auth/user/get", "etcdserverpb.Auth", "UserGet"},
    {"auth/user/list", "etcdserverpb.Auth", "UserList"},
    {"auth/user/delete", "etcdserverpb.Auth", "UserDelete"},
    {"auth/user/changepw", "etcdserverpb.Auth", "UserChangePassword"},
    {"auth/user/grant", "etcdserverpb.Auth", "UserGrantRole"},
    {"auth/user/revoke", "etcdserverpb.Auth", "UserRevokeRole"},
    {"auth/role/add", "etcdserverpb.Auth", "RoleAdd"},
    {"auth/role/get", "etcdserverpb.Auth", "RoleGet"},
    {"auth/role/list", "etcdserverpb.Auth", "RoleList"},
    {"auth/role/delete", "etcdserverpb.Auth", "RoleDelete"},
    {"auth/role/grant", "etcdserverpb.Auth", "RoleGrantPermission"},
    {"auth/role/revoke", "etcdserverpb.Auth", "RoleRevokePermission"},
    {"lock/lock", "v3lockpb.Lock", "Lock"},
    {"lock/unlock", "v3lockpb.Lock", "Unlock"},
    {"election/campaign", "v3electionpb.Election", "Campaign"},
    {"election/proclaim", "v3electionpb.Election", "Proclaim"},
    {"election/leader", "v3electionpb.Election", "Leader"},
    {"election/observe", "v3electionpb.Election", "Observe"},
    {"election/resign", "v3electionpb.Election", "Resign"},
    {"locks/acquire", "quorate.v1.Locks", "Acquire"},
    {"locks/hold", "quorate.v1.Locks", "Hold"},
    {"locks/await-end", "quorate.v1.Locks", "AwaitEnd"},
    {"locks/renew", "quorate.v1.Locks", "Renew"},
    {"locks/release", "quorate.v1.Locks", "Release"},
    {"locks/check", "quorate.v1.Locks", "Check"},
    {"locks/guard", "quorate.v1.Locks", "Guard"},
    {"locks/unguard", "quorate.v1.Locks", "Unguard"},
    {"locks/break", "quorate.v1.Locks", "Break"},
    {"locks/list", "quorate.v1.Locks", "List"},
    {"backups/pin", "quorate.v1.Backups", "Pin"},
    {"backups/read", "quorate.v1.Backups", "Read"},
    {"backups/deleted", "quorate.v1.Backups", "Deleted"},
    {"backups/plant", "quorate.v1.Backups", "Plant"},
    {"spaces/create", "quorate.v1.Spaces", "Create"},
    {"spaces/update", "quorate.v1.Spaces", "Update"},
    {"spaces/delete", "quorate.v1.Spaces", "Delete"},
    {"spaces/move", "quorate.v1.Spaces", "Move"},
    {"spaces/set-policy", "quorate.v1.Spaces", "SetPolicy"},
    {"spaces/describe", "quorate.v1.Spaces", "Describe"},
    {"spaces/list", "quorate.v1.Spaces", "List"},
    {"spaces/balance", "quorate.v1.Spaces", "Balance"},
    {"dtx/begin", "quorate.v1.Transactions", "Begin"},
    {"dtx/decide", "quorate.v1.Transactions", "Decide"},
    {"dtx/abort", "quorate.v1.Transactions", "Abort"},
    {"dtx/get", "quorate.v1.Transactions", "Get"},
    {"dtx/list", "quorate.v1.Transactions", "List"},
    {"dtx/resolve", "quorate.v1.Transactions", "Resolve"},
    {"dtx/run", "quorate.v1.Transactions", "Run"},
    {"dtx/prepare", "quorate.v1.Transactions", "Prepare"},
    {"dtx/finish", "quorate.v1.Transactions", "Finish"},
    {"dtx/held", "quorate.v1.Transactions", "ListHeld"},
};

GatewayMethod MethodOf(const Route& route) {
  const auto* service =
      google::protobuf::DescriptorPool::generated_pool()->FindServiceByName(std::string(route.service));
  CHECK(service != nullptr) << route.service;
  const auto* method = service->FindMethodByName(std::string(route.method));
  CHECK(method != nullptr) << route.method;
  auto& factory = *google::protobuf::MessageFactory::generated_factory();
  GatewayMethod made;
  made.grpc_path.append("/").append(route.service).append("/").append(route.method);
  made.request = factory.GetPrototype(method->input_type());
  made.response = factory.GetPrototype(method->output_type());
  made.takes_stream = method->client_streaming();
  made.gives_stream = method->server_streaming();
  return made;
}

}  // namespace

bool Gateway::IsPath(std::string_view target) {
  return target.starts_with(kPrefix) || target.starts_with(kOldPrefix);
}

std::map<std::string, std::string> Gateway::Paths() {
  std::map<std::string, std::string> paths;
  for (const Route& route : kRoutes) paths.emplace(route.path, MethodOf(route).grpc_path);
  return paths;
}

const GatewayMethod* Gateway::Find(std::string_view path) {
  if (methods_.empty()) {
    for (const Route& route : kRoutes) methods_.emplace(route.path, MethodOf(route));
  }
  const auto found = methods_.find(path);
  return found == methods_.end() ? nullptr : &found->second;
}

std::unique_ptr<net::HttpHandler> Gateway::OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) {
  std::string_view path = request.target;
  path = path.substr(0, path.find('?'));
  path.remove_prefix((path.starts_with(kPrefix) ? kPrefix : kOldPrefix).size());
  const GatewayMethod* method = Find(path);
  if (method == nullptr || request.method != "POST") {
    net::HttpResponse refusal =
        method == nullptr ? PlainText(404, "Not Found\n") : PlainText(405, "Method Not Allowed\n");
    AddCrossOriginHeaders(&refusal);
    exchange.Respond(std::move(refusal));
    return nullptr;
  }
  auto call = std::make_unique<GatewayCall>(*method, request, exchange, executor_, open_);
  call->Start();
  return call;
}

}  // namespace quorate::frontend::etcd
