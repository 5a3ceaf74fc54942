// Handlers that describe the cluster: /v1/status, /v1/operator and the rest of /v1/agent. This file also lists the
// routes that Quorate does not support.
#include <algorithm>

#include "base/quantities.h"
#include "frontend/consul/call.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/agent_responses.h"
#include "frontend/consul/routes/coordinates.h"
#include "frontend/consul/telemetry.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::uint64_t kSerfAlive = 1, kSerfFailed = 4;

std::string AddressOf(const Member& member) {
  return (member.host.find(':') == std::string::npos ? member.host : "[" + member.host + "]") + ":" +
         std::to_string(member.port);
}

// Reports no leader until the built-in records exist, because clients treat a known leader as a sign of readiness.
std::string LeaderAddress(Api& api) {
  for (const Member& member : api.group().members()) {
    if (member.id == api.group().view().leader && api.registrar().registered()) return AddressOf(member);
  }
  return {};
}

Status ListPeers(Call& call) {
  Strings peers;
  for (const Member& member : call.api.group().members()) {
    if (member.voter) peers.push_back(AddressOf(member));
  }
  return call.SendJson(Output().List({}, peers));
}

bool IsHealthyServer(const Member& member) {
  return member.alive && !member.staging;
}

struct AutopilotHealth {
  bool healthy = false;
  std::int64_t failure_tolerance = 0;
};

AutopilotHealth AutopilotHealthOf(const Call& call) {
  if (!call.api.group().view().leader) return {};
  const std::vector<Member> members = call.api.group().members();
  const std::int64_t quorum = std::ranges::count(members, true, &Member::voter) / 2 + 1;
  const std::int64_t live_voters =
      std::ranges::count_if(members, [](const Member& peer) { return peer.voter && peer.alive; });
  return {std::ranges::all_of(members, IsHealthyServer), std::max(live_voters, quorum) - quorum};
}

// ---- /v1/agent

// `member` is a member of the cluster or, if it has no id, a host that runs `quorate agent`.
void WriteMember(Output& out, const Member& member, const Node* node, const Options& options, bool wan = false) {
  const std::string& datacenter = options.datacenter;
  out.Object()
      .Text("Name", wan ? member.name + "." + datacenter : member.name)
      .Text("Addr", node == nullptr ? member.host : node->address)
      .Number("Port", options.lan_port != 0 ? options.lan_port : member.port);
  out.Object("Tags").Text("build", options.version + ":quorate").Text("dc", datacenter);
  out.Text("id", node == nullptr ? NodeIdOf(member.name) : node->id).Text("port", std::to_string(member.port));
  out.Text("role", member.id ? "consul" : "node").Text("segment", "").Text("vsn", "2").End();
  out.Number("Status", member.alive ? kSerfAlive : kSerfFailed);
  out.Number("ProtocolMin", 1).Number("ProtocolMax", 5).Number("ProtocolCur", 2);
  out.Number("DelegateMin", 2).Number("DelegateMax", 5).Number("DelegateCur", 4).End();
}

std::vector<Member> MembersAndAgents(const Call& call) {
  std::vector<Member> members = call.api.group().members();
  for (const Node& node : call.store().All<Node>()) {
    const Check* serf_check = call.store().Find<Check>(NodeScopedKey(node.name, kSerfHealth));
    if (serf_check != nullptr && serf_check->run_by_agent)
      members.push_back({{}, node.name, node.address, 0, false, serf_check->status != kCritical});
  }
  return members;
}

Status ListMembers(Call& call) {
  const bool wan = !call.request["wan"].empty();
  if (!call.rights().CanReadAny(Resource::kNode)) return call.SendJson("[]");
  std::vector<std::pair<Member, const Node*>> items;
  for (Member& member : wan ? call.api.group().members() : MembersAndAgents(call)) {
    const Node* node = call.store().Find<Node>(Lower(member.name));
    if (call.rights().CanRead(Resource::kNode, member.name)) items.emplace_back(std::move(member), node);
  }
  return call.RenderArray(std::move(items), [wan, options = call.options()](Output& out, const auto& item) {
    WriteMember(out, item.first, item.second, options, wan);
  });
}

void WriteStats(Output& out, const Call& call, const Member& self) {
  const GroupClient::View view = call.api.group().view();
  const bool is_leader = self.id && view.leader == self.id;
  const std::string index = std::to_string(view.index);
  out.Object("Stats").Object("build").Text("revision", "quorate").Text("version", call.options().version).End();
  out.Object("consul").Text("acl", call.options().acl.enabled ? "enabled" : "disabled").Text("known_datacenters", "1");
  out.Text("leader", is_leader ? "true" : "false")
      .Text("leader_addr", LeaderAddress(call.api))
      .Text("server", self.id ? "true" : "false")
      .End();
  out.Object("raft").Text("applied_index", index).Text("commit_index", index).Text("last_log_index", index);
  const std::int64_t voters = std::ranges::count(call.api.group().members(), true, &Member::voter);
  out.Text("num_peers", std::to_string(self.id && self.voter ? voters - 1 : 0));
  out.Text("state", is_leader ? "Leader" : "Follower").Text("term", std::to_string(view.term)).End().End();
}

Status GetSelf(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kAgent, call.node()));
  const Options& options = call.options();
  const Node* stored = call.store().Find<Node>(Lower(call.node()));
  const Node node = stored == nullptr ? Node{call.node(), NodeIdOf(call.node()), options.address} : *stored;
  const std::vector<Member> members = call.api.group().members();
  const auto member = std::ranges::find(members, node.name, &Member::name);
  const Member self = member == members.end() ? Member{{}, node.name, node.address} : *member;
  Output out;
  const auto begin = [&](const char* name) -> Output& {
    return out.Object(name)
        .Text("Datacenter", options.datacenter)
        .Text("NodeName", node.name)
        .Text("NodeID", node.id)
        .Text("Revision", "quorate")
        .Text("Version", call.options().version);
  };
  out.Object();
  begin("Config").Bool("Server", member != members.end()).End();
  begin("DebugConfig");
  if (call.request.node.empty()) WritePorts(out, call.api.dns_addresses);  // An agent adds its own ports.
  out.Bool("ServerMode", member != members.end()).Bool("ACLsEnabled", options.acl.enabled);
  out.Text("ACLDefaultPolicy", options.acl.default_allow ? "allow" : "deny")
      .Text("AdvertiseAddrLAN", node.address)
      .Bool("ConnectEnabled", false);
  out.Text("SerfAdvertiseAddrLAN", "tcp://" + AddressOf(self));
  out.Number("KVMaxValueSize", options.value_bytes_max)
      .Text("PrimaryDatacenter", options.datacenter)
      .Text("SessionTTLMin", FormatGoDuration(options.session_ttl_min_ns))
      .End();
  WriteMember(out.Raw("Coord", kDefaultCoordinateJson).Key("Member"), self, stored, options);
  WriteStats(out, call, self);
  return call.SendJson(out.Map("Meta", node.meta, "{}"));
}

Status GetMetrics(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kAgent, call.node()));
  Telemetry& telemetry = call.api.telemetry();
  const GroupClient::View view = call.api.group().view();
  const AutopilotHealth health = AutopilotHealthOf(call);
  telemetry.SetGauge("consul.autopilot.healthy", health.healthy ? 1 : 0);
  telemetry.SetGauge("consul.autopilot.failure_tolerance", static_cast<double>(health.failure_tolerance));
  telemetry.SetGauge("consul.server.isLeader", view.leader == view.self ? 1 : 0);
  telemetry.SetGauge("consul.rpc.queries_blocking", static_cast<double>(call.api.blocked_count()));
  net::HttpResponse response = telemetry.Respond(call.request, call.api.group().metrics());
  return call.Send(200, response.content_type.c_str(), std::move(response.body));
}

// Only the default token has an effect, because members need no tokens to talk to each other. An agent that forwards
// the request stores the token itself.
Status SetAgentToken(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAgent, call.node()));
  Input in(call.request.body);
  std::string secret = in["Token"].Text();
  RETURN_IF_ERROR(FinishRequest(in));
  const std::string& kind = call.request.name;
  if (kind == "default" || kind == "acl_token") {
    if (call.request.node.empty()) call.api.acl_resolver().SetDefaultToken(std::move(secret));
    return call.Send(200);
  }
  if (kind == "dns")
    return call.request.node.empty() ? Unsupported("the token of DNS is in --dns token_file") : call.Send(200);
  if (IsAgentTokenKind(kind)) return call.Send(200);
  return Status::NotFound("Token " + Quote(kind) + " is unknown");
}

// Does nothing. Of the settings that Consul reloads, Quorate has only certificates, and each new connection already
// uses the latest ones.
Status Reload(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAgent, call.node()));
  return call.Send(200);
}

Status Join(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAgent, call.node()));
  for (const Member& member : MembersAndAgents(call)) {
    if (call.request.name == member.host || call.request.name == AddressOf(member)) return call.Send(200);
  }
  return Unsupported("there is no gossip to join: use `quorate member add`, or `quorate agent`");
}

Status RemoveFromCluster(Call& call, const Member& member) {
  if (!call.options().can_remove_members) return Unsupported("the members of a space are placed by the cluster");
  call.api.group().RemoveMember(member.id, call.origin(),
                                call.BindCallback([](Call& resumed) { return resumed.Send(200); }));
  return {};
}

Status ForceLeave(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kOperator));
  for (const Member& member : MembersAndAgents(call)) {
    if (member.name != call.request.name) continue;
    if (member.alive) return call.Send(200);
    if (member.id) return RemoveFromCluster(call, member);
    return call.Write({Op(Verb::kDelete, Node{member.name})}, Call::RespondEmpty);
  }
  return Error("agent: No node found with name '" + call.request.name + "'");
}

// ---- /v1/operator

Status GetRaftConfiguration(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kOperator));
  const GroupClient::View view = call.api.group().view();
  Output out;
  out.Object().Array("Servers");
  for (const Member& member : call.api.group().members()) {
    out.Object().Text("ID", NodeIdOf(member.name)).Text("Node", member.name).Text("Address", AddressOf(member));
    out.Bool("Leader", member.id == view.leader).Text("ProtocolVersion", "3").Bool("Voter", member.voter).End();
  }
  return call.SendJson(out.End().Number("Index", 0));
}

Status RemovePeer(Call& call) {
  const bool by_id = call.request.Has("id");
  if (by_id == call.request.Has("address")) {
    return BadRequest(
        by_id ? "Bad request: Must specify only one of ?id or ?address"
              : "Bad request: Must specify either ?id with the server's ID or ?address with IP:port of peer to remove");
  }
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kOperator));
  const std::string parameter = by_id ? "id" : "address";
  for (const Member& member : call.api.group().members()) {
    if (call.request[parameter] != (by_id ? NodeIdOf(member.name) : AddressOf(member))) continue;
    return RemoveFromCluster(call, member);
  }
  return Error(parameter + " " + Quote(call.request[parameter]) + " was not found in the Raft configuration");
}

// Without an id, any other healthy voter may become the leader.
Status TransferLeader(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kOperator));
  if (!call.api.transfer_leadership) return Unsupported("in a space, use `quorate move-leader --space`");

  const std::string& id = call.request["id"];
  const ReplicaId leader = call.api.group().view().leader;
  for (const Member& member : call.api.group().members()) {
    const bool is_chosen =
        id.empty() ? member.voter && member.alive && member.id != leader : id == NodeIdOf(member.name);
    if (!is_chosen) continue;
    const auto respond = call.BindCallback([](Call& resumed) { return resumed.SendJson(R"({"Success":true})"); });
    call.api.transfer_leadership(member.id, [respond](const Status& moved) {
      respond(moved.ok() ? moved : Error("failed to transfer leadership: " + moved.message()));
    });
    return {};
  }
  return Error(id.empty() ? "cannot find peer" : "id " + Quote(id) + " was not found in the Raft configuration");
}

Status GetAutopilotHealth(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kOperator));
  const auto [healthy, failure_tolerance] = AutopilotHealthOf(call);
  Output out;
  out.Object().Bool("Healthy", healthy).Signed("FailureTolerance", failure_tolerance).Array("Servers");
  for (const Member& member : call.api.group().members()) {
    out.Object().Text("ID", NodeIdOf(member.name)).Text("Name", member.name).Text("Address", AddressOf(member));
    out.Text("SerfStatus", member.alive ? "alive" : "failed").Text("Version", call.options().version);
    out.Bool("Leader", member.id == call.api.group().view().leader)
        .Bool("Healthy", IsHealthyServer(member))
        .Bool("Voter", member.voter)
        .End();
  }
  return call.SendJson(out, healthy ? 200 : 429);
}

Status GetAutopilotState(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kOperator));
  const auto [healthy, failure_tolerance] = AutopilotHealthOf(call);
  std::string leader;
  Strings voters;
  Output out;
  out.Object().Bool("Healthy", healthy).Signed("FailureTolerance", failure_tolerance).Object("Servers");
  for (const Member& member : call.api.group().members()) {
    const std::string id = NodeIdOf(member.name);
    const Node* node = call.store().Find<Node>(Lower(member.name));
    if (member.id == call.api.group().view().leader) leader = id;
    if (member.voter) voters.push_back(id);
    const char* suffrage = member.voter ? "voter" : "non-voter";
    out.Key(id).Object().Text("ID", id).Text("Name", member.name).Text("Address", AddressOf(member));
    out.Text("NodeStatus", member.alive ? "alive" : "failed").Text("Version", call.options().version);
    out.Bool("Healthy", IsHealthyServer(member)).Text("Status", id == leader ? "leader" : suffrage);
    out.Map("Meta", node == nullptr ? Pairs() : node->meta, "{}");
    out.Text("NodeType", member.voter || member.staging ? "voter" : "read-replica").End();
  }
  return call.SendJson(out.End().Text("Leader", leader).List("Voters", voters));
}

// Describes Quorate's fixed behavior in autopilot's terms: a member may vote once it has caught up.
Status GetAutopilotConfiguration(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kOperator));
  Output out;
  out.Object()
      .Bool("CleanupDeadServers", call.options().removes_dead_members)
      .Text("LastContactThreshold", "0s")
      .Number("MaxTrailingLogs", 1'000)
      .Number("MinQuorum", 0);
  out.Text("ServerStabilizationTime", "0s").Text("RedundancyZoneTag", "").Bool("DisableUpgradeMigration", false);
  return call.SendJson(out.Text("UpgradeVersionTag", "").Number("CreateIndex", 1).Number("ModifyIndex", 1));
}

Status UnsupportedRoute(Call&) {
  return Unsupported("this part of Consul is not here; docs/reference/consul.md says what to use");
}

}  // namespace

Routes ClusterRoutes() {
  constexpr unsigned kPublic = Route::kLocal | Route::kNoToken;
  Routes routes{
      {"GET", "/v1/status/leader", [](Call& call) { return call.SendJson(Output().Text({}, LeaderAddress(call.api))); },
       kPublic},
      {"GET", "/v1/status/peers", ListPeers, kPublic},
      {"GET", "/v1/agent/self", GetSelf, Route::kLocal | Route::kRecovery},
      {"GET", "/v1/agent/members", ListMembers, Route::kLocal | Route::kRecovery},
      {"GET", "/v1/agent/metrics", GetMetrics, Route::kLocal | Route::kRecovery},
      {"GET", "/v1/agent/version", [](Call& call) { return call.SendJson(VersionJson(call.options().version)); },
       kPublic},
      {"PUT", "/v1/agent/token/", SetAgentToken, Route::kNeedsAcls},
      {"PUT", "/v1/agent/reload", Reload, Route::kLocal},
      {"PUT", "/v1/agent/join/", Join},
      {"PUT", "/v1/agent/force-leave/", ForceLeave},
      {"GET", "/v1/operator/raft/configuration", GetRaftConfiguration},
      {"DELETE", "/v1/operator/raft/peer", RemovePeer},
      {"POST", "/v1/operator/raft/transfer-leader", TransferLeader},
      {"GET", "/v1/operator/autopilot/health", GetAutopilotHealth},
      {"GET", "/v1/operator/autopilot/state", GetAutopilotState},
      {"GET", "/v1/operator/autopilot/configuration", GetAutopilotConfiguration},
  };
  for (const char* path : {"/v1/agent/connect/", "/v1/connect/", "/v1/config", "/v1/config/", "/v1/discovery-chain/",
                           "/v1/catalog/gateway-services/", "/v1/agent/leave", "/v1/agent/monitor", "/v1/agent/host",
                           "/v1/operator/keyring", "/v1/operator/autopilot/configuration"}) {
    routes.push_back({"", path, UnsupportedRoute, Route::kLocal});
  }
  routes.push_back({"", "/v1/acl/", UnsupportedRoute, Route::kLocal | Route::kNeedsAcls});
  return routes;
}

}  // namespace quorate::frontend::consul
