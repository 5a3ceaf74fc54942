// Handlers through which an agent joins and sends heartbeats. agent_identity.h explains the agent's secret.
#include <string>
#include <utility>

#include "frontend/consul/agent_identity.h"
#include "frontend/consul/call.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/heartbeat.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::uint64_t kReinstallWaitNsMax = 15 * kSecond;
constexpr std::size_t kLargeDatacenterNodes = 2'000;
constexpr std::size_t kIgnoredSettingsMax = 16, kSettingNameBytesMax = 64;

struct NodeClaim {
  Node node = {};
  std::string former_address = {};  // Empty if the agent has never joined.
  std::uint64_t timeout_ns = 0;
  Strings ignored_settings = {};
  bool may_write = false;  // The agent's token has node:write.
  bool is_holder = false;  // The agent has the node's secret.
};

// An unknown or expired token only lacks the right.
bool TokenMayWrite(Call& call, const Node& node) {
  const auto rights = call.api.acl_resolver().RightsOf(call.store(), call.request.token);
  return rights.ok() && (*rights)->CanChange(call.store(), node);
}

bool IsAdmittedWithoutToken(const Call& call, const NodeClaim& claim) {
  const Request& request = call.request;
  const Options& options = call.options();
  if (options.acl.required || request.console) return false;
  // The LAN port of a Consul server has already verified the `encrypt` key and the certificate.
  if (claim.is_holder || options.is_consul_server()) return true;
  return request.certificate_name == request.node ||
         request.certificate_name.starts_with("client." + options.datacenter + ".");
}

bool HasFailed(const Store& store, const Node& node) {
  const Check* serf = store.Find<Check>(NodeScopedKey(node.name, kSerfHealth));
  return serf != nullptr && serf->status == kCritical;
}

// Decides about a node that has not failed. `serf` may be null.
Status AuthorizeClaimOfLiveNode(const NodeClaim& claim, const Node& existing, const Check* serf) {
  const bool has_agent = serf != nullptr && serf->run_by_agent;
  const std::uint64_t holder_timeout_ns = has_agent ? AgentTimeoutNs(*serf) : 0;
  bool allowed = claim.is_holder;
  if (holder_timeout_ns == 0) {  // The node is external or imported, or its agent has used a TTL check so far.
    allowed = claim.may_write || (!has_agent && Lower(existing.id) == Lower(claim.node.id));
  } else if (holder_timeout_ns > kReinstallWaitNsMax && claim.may_write && claim.former_address.empty()) {
    allowed = true;  // A reinstalled host need not wait out a long timeout. Its token could delete the node anyway.
  }
  // A copy of the agent's directory has the secret too. The address keeps the two from taking turns.
  const std::string& address = holder_timeout_ns != 0 ? AgentAddress(*serf) : existing.address;
  const bool same_host = address == claim.node.address || address == claim.former_address;
  if (allowed && (same_host || !has_agent)) return {};
  if (!has_agent) return Denied("the node " + existing.name + " has another id, so the agent needs node:write");
  return {StatusCode::kAborted, "a live agent at " + address + " has the name " + existing.name};
}

// Taking the id of another node deletes that node. Two hosts with one id would do that to each other in turn.
Status AuthorizeNodeId(const Call& call, const NodeClaim& claim) {
  const Store& store = call.store();
  const Node* holder = store.Lookup<Node>(By::kName, Lower(claim.node.id)).first();
  if (holder == nullptr || KeyOf(*holder) == KeyOf(claim.node) || HasFailed(store, *holder)) return {};

  const Check* serf = store.Find<Check>(NodeScopedKey(holder->name, kSerfHealth));
  const bool is_member = store.Find<Service>(NodeScopedKey(holder->name, kConsulService)) != nullptr;
  const bool sends_heartbeats = is_member || (serf != nullptr && serf->run_by_agent);
  if (claim.may_write && !sends_heartbeats) return {};

  call.api.id_conflicts.Record(KeyOf(claim.node),
                               claim.node.name + " at " + claim.node.address + " cannot join, because " + holder->name +
                                   " at " + holder->address + " has its id " + claim.node.id,
                               call.api.group().clock.MonotonicNs());
  return {StatusCode::kAborted, "another live node has the id " + claim.node.id};
}

Status AuthorizeClaim(const Call& call, const NodeClaim& claim) {
  const Store& store = call.store();
  const std::string& name = claim.node.name;
  if (!claim.may_write && !IsAdmittedWithoutToken(call, claim)) return Denied("Missing node:write on " + name);
  if (store.Find<Service>(NodeScopedKey(name, kConsulService)) != nullptr)
    return {StatusCode::kAborted, name + " is the name of a member"};
  RETURN_IF_ERROR(AuthorizeNodeId(call, claim));
  const Node* existing = store.Find<Node>(KeyOf(claim.node));
  if (existing == nullptr || HasFailed(store, *existing)) return {};
  return AuthorizeClaimOfLiveNode(claim, *existing, store.Find<Check>(NodeScopedKey(name, kSerfHealth)));
}

template <class Record>
bool IsStoredAs(const Record* stored, Record record) {
  if (stored == nullptr) return false;
  record.create_index = stored->create_index;
  record.modify_index = stored->modify_index;
  return Pack(record).bytes == Pack(*stored).bytes;
}

// The operations fail if the serfHealth check has changed meanwhile, so only one of two agents gets a name.
Operations OperationsOfClaim(const Call& call, const NodeClaim& claim) {
  Node node = claim.node;
  Check check = MakeMonitoredCheck(node, call.request.node_secret, claim.timeout_ns, claim.ignored_settings);
  const Node* existing = call.store().Find<Node>(KeyOf(node));
  const Check* serf = call.store().Find<Check>(KeyOf(check));
  const bool replaces_id = existing != nullptr && Lower(existing->id) != Lower(node.id);
  Operations operations;
  // Without a token, a new holder must neither read the entries of a failed host nor receive their traffic.
  if (serf != nullptr && !claim.may_write && !claim.is_holder && (replaces_id || AgentTimeoutNs(*serf) != 0)) {
    operations = {Op(Verb::kDeleteCas, *serf), Op(Verb::kDelete, Node{node.name})};
    existing = nullptr;
    serf = nullptr;
  }
  if (!claim.may_write) {
    const bool same_address = existing != nullptr && existing->address == node.address;
    node.meta = existing != nullptr ? existing->meta : Pairs();
    node.tagged_addresses = same_address ? existing->tagged_addresses : Pairs();
  }
  // A healthy node can change its id only by way of an empty one.
  if (replaces_id) operations.push_back(Op(Verb::kSet, Node{node.name}));
  if (!IsStoredAs(existing, node)) operations.push_back(Op(Verb::kSet, node));
  check.modify_index = serf == nullptr ? 0 : serf->modify_index;
  if (!operations.empty() || !IsStoredAs(serf, check)) operations.push_back(Op(Verb::kCas, check));
  return operations;
}

// Responds with false if the node's metadata and tagged addresses were ignored for lack of node:write.
Status JoinAgent(Call& call) {
  const Request& request = call.request;
  if (request.node_secret.empty()) return BadRequest("quorate: only an agent can join");
  Input in(request.body);
  NodeClaim claim{ParseNode(in.root()), in["FormerAddress"].Text(), in["TTL"].Duration()};
  for (const Value& name : in["IgnoredSettings"].Items()) {
    if (claim.ignored_settings.size() < kIgnoredSettingsMax)
      claim.ignored_settings.push_back(name.Text().substr(0, kSettingNameBytesMax));
  }
  RETURN_IF_ERROR(in.status());
  Node& node = claim.node;
  node.datacenter.clear();
  RETURN_IF_ERROR(NormalizeNode(call.options(), &node));
  if (node.name != request.node || node.id.empty() || node.address.empty() || node.address.size() > kNameBytesMax ||
      claim.timeout_ns == 0) {
    return BadRequest("quorate: an agent joins with its own name, an id, an address and a TTL");
  }
  claim.may_write = TokenMayWrite(call, node);
  claim.is_holder = HoldsNode(call.store(), call.options(), node.name, request.node_secret);
  RETURN_IF_ERROR(AuthorizeClaim(call, claim));

  const char* const response = claim.may_write ? "true" : "false";
  const Operations operations = OperationsOfClaim(call, claim);
  if (operations.empty()) return call.SendJson(response);
  coord::ChangeConsul change = EncodeOperations(operations);
  if (operations.size() == 1) change.adds_bytes = 0;  // A host must be able to recover while the quota is used up.
  const auto respond = call.BindCallback([response](Call& resumed) { return resumed.SendJson(response); });
  const auto on_written = [respond](const Result<Outcome>& outcome) {
    const bool conflict = outcome.ok() && !outcome->failures.empty();
    respond(conflict ? Status(StatusCode::kAborted, outcome->failures[0].message) : outcome.status());
  };
  call.api.group().Write(std::move(change), {}, 0, on_written, call.origin());
  return {};
}

// The body of a heartbeat is the agent's address.
Status AuthorizeHeartbeat(Call& call) {
  const Request& request = call.request;
  if (call.options().acl.required && !TokenMayWrite(call, Node{request.node})) return Denied();
  const Check* serf = call.store().Find<Check>(NodeScopedKey(request.node, kSerfHealth));
  if (serf == nullptr || !HoldsNode(call.store(), call.options(), request.node, request.node_secret) ||
      AgentAddress(*serf) != request.body || serf->status == kCritical) {
    return {StatusCode::kAborted, "the node has failed or is not registered"};
  }
  return {};
}

// After an error, the handler runs once more behind a read barrier. That waits for a leader, and for a recent join.
Status AcceptHeartbeat(Call& call) {
  if (call.request.node_secret.empty()) return BadRequest("quorate: only an agent can send heartbeats");
  if (!call.api.deliver_heartbeat) return Unsupported("this port accepts no heartbeats");
  if (Status refusal = AuthorizeHeartbeat(call); !refusal.ok()) return call.WaitForBarrier() ? Status() : refusal;
  const auto accept = call.BindCallback([](Call& resumed) {
    const bool is_large = resumed.store().count<Node>() > kLargeDatacenterNodes;
    return resumed.Send(200, "", is_large ? kLargeDatacenter : "");
  });
  const auto retry =
      call.BindCallback([](Call& resumed) { return resumed.WaitForBarrier() ? Status() : NoClusterLeader(); });
  call.api.deliver_heartbeat(Lower(call.request.node), [accept, retry](bool delivered) {
    const auto& resume = delivered ? accept : retry;
    resume({});
  });
  return {};
}

// An agent may have no token for a check that it has adopted and cannot run. The right to delete the check is enough.
Status FailUndefinedCheck(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kNode, call.node()));
  const Check report{.node = call.node(), .id = call.request.name, .status = kCritical, .output = kNoDefinitionOutput};
  return call.Write({Op(Verb::kReport, report)}, Call::RespondEmpty);
}

}  // namespace

Routes LivenessRoutes() {
  return {{"PUT", "/v1/internal/agent/join", JoinAgent, Route::kNoToken},
          {"PUT", "/v1/internal/agent/undefined/", FailUndefinedCheck, Route::kOwnNode},
          {"PUT", "/v1/internal/agent/heartbeat", AcceptHeartbeat, Route::kLocal | Route::kNoToken}};
}

}  // namespace quorate::frontend::consul
