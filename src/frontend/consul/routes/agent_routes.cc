// Handlers for /v1/agent: services, checks and maintenance. A member answers them from the entries of a node in the
// catalog: its own node, or that of the agent that forwards the request. Only agents use /v1/internal/agent.
#include <algorithm>
#include <set>

#include "coord/consul/check_tags.h"
#include "frontend/consul/agent_identity.h"
#include "frontend/consul/call.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/agent_responses.h"
#include "frontend/consul/routes/filter.h"
#include "frontend/consul/routes/format.h"
#include "net/ip_address.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kOutputBytesMax = 4'096;

// Returns true if `service` may be addressed through any member. A service with neither its own id nor its own address
// is assumed to run on its member's host, so the same id on another member means another instance.
bool IsNodeIndependent(const Store& store, const Service& service) {
  const Node* node = store.Find<Node>(Lower(service.node));
  return service.id != service.name ||
         (node != nullptr && !service.address.empty() && service.address != node->address);
}
bool IsNodeIndependent(const Store& store, const Check& check) {
  const Service* service = store.Find<Service>(NodeScopedKey(check.node, check.service_id));
  return service != nullptr && IsNodeIndependent(store, *service);
}

// Returns the service or check `id` on the call's node. A client without a local agent may reach a different member
// with each request, so for such a client the nodes of the other members are searched too. A record found there is
// returned only if it is the only match and is node-independent.
template <class Record>
const Record* FindOnAgent(const Call& call, std::string_view id) {
  const Store& store = call.store();
  const Record* found = store.Find<Record>(NodeScopedKey(call.node(), id));
  if (found != nullptr || !call.request.node.empty()) return found;
  for (const Service& member : store.Lookup<Service>(By::kName, kConsulService)) {
    const Record* candidate = store.Find<Record>(NodeScopedKey(member.node, id));
    if (candidate != nullptr && std::exchange(found, candidate) != nullptr) return nullptr;
  }
  return found != nullptr && IsNodeIndependent(store, *found) ? found : nullptr;
}

// Returns true for the records that represent a member or an agent itself. Consul's agent API does not expose them. A
// client that deregisters everything listed in the catalog must not delete them, which would end the node's sessions.
bool IsBuiltin(const Service& service) {
  return service.id == kConsulService;
}
bool IsBuiltin(const Check& check) {
  return check.id == kSerfHealth || check.id.starts_with(kHostCheckPrefix) ||
         (check.service_id == kConsulService && !check.definition_hidden);
}

Status AuthorizeChange(const Call& call, const Service& service) {
  return call.rights().CanChange(call.store(), service) ? Status() : Denied("Missing service:write on " + service.name);
}
Status AuthorizeChange(const Call& call, const Check& check) {
  if (call.rights().CanChange(call.store(), check)) return {};
  return Denied(check.service_id.empty() ? "Missing node:write on " + check.node
                                         : "Missing service:write on " + check.service_name);
}

// ---- Writes

Status ScheduleExpiriesAndRespond(Call& call, const Outcome& outcome) {
  for (const PackedRecord& result : outcome.results) {
    if (const std::optional<Check> check = Unpack<Check>(result)) call.api.renewals().ScheduleExpiry(*check);
  }
  return call.Send(200);
}

// An agent may register a script check of its files. No member runs it, and its command is not stored.
Scripts ScriptsOf(const Call& call) {
  return !call.request.node.empty() && call.request.Has("local-scripts") ? Scripts::kAccept : Scripts::kRefuse;
}

Status AddCheckDefinition(const Call& call, Check check, Operations* operations) {
  check.run_by_agent = !call.request.node.empty() || call.options().is_consul_server();
  if (check.type == "script") check.definition.header.clear();
  std::uint64_t& deregister_after_ns = check.definition.deregister_after_ns;
  if (deregister_after_ns != 0)
    deregister_after_ns = std::max(deregister_after_ns, call.options().deregister_after_min_ns);
  operations->push_back(Op(Verb::kRedefine, check));
  return AuthorizeChange(call, check);
}

Status RegisterService(Call& call) {
  ASSIGN_OR_RETURN(Registration registration, ParseAgentService(call.request.body, ScriptsOf(call)));
  Service& service = registration.service;
  const Service* existing = FindOnAgent<Service>(call, service.id);
  const bool same_instance = existing != nullptr && !service.address.empty() && existing->address == service.address &&
                             existing->port == service.port && !net::IsLoopback(service.address);
  service.node = same_instance ? existing->node : call.node();
  RETURN_IF_ERROR(AuthorizeChange(call, service));
  Operations operations{Op(Verb::kSet, service)};
  for (Check& check : registration.checks) {
    check.node = service.node;
    RETURN_IF_ERROR(AddCheckDefinition(call, check, &operations));
  }
  const std::string& replace = call.request["replace-existing-checks"];
  if (call.request.Has("replace-existing-checks") && (replace.empty() || Lower(replace) == "true")) {
    std::set<std::string> kept;
    for (const Check& check : registration.checks) kept.insert(KeyOf(check));
    for (const Check& old : call.store().Lookup<Check>(By::kInstance, KeyOf(service))) {
      if (!kept.contains(KeyOf(old))) operations.push_back(Op(Verb::kDelete, Check{old.node, old.id}));
    }
  }
  return call.Write(operations, ScheduleExpiriesAndRespond);
}

Status RegisterCheck(Call& call) {
  ASSIGN_OR_RETURN(Check check, ParseAgentCheck(call.request.body, ScriptsOf(call)));
  check.node = call.node();
  if (!check.service_id.empty()) {
    const Service* service = FindOnAgent<Service>(call, check.service_id);
    if (service == nullptr) return Error("ServiceID " + Quote(check.service_id) + " does not exist");
    check.node = service->node;
    check.service_name = service->name;
  }
  Operations operations;
  RETURN_IF_ERROR(AddCheckDefinition(call, std::move(check), &operations));
  return call.Write(operations, ScheduleExpiriesAndRespond);
}

template <class Record>
Status Deregister(Call& call) {
  const Record* found = FindOnAgent<Record>(call, call.request.name);
  if (found == nullptr || IsBuiltin(*found)) return call.Send(200);
  RETURN_IF_ERROR(AuthorizeChange(call, *found));
  return call.Write({Op(Verb::kDelete, Record{found->node, found->id})}, Call::RespondEmpty);
}

std::string TruncateOutput(const Check& check, const std::string& output) {
  const auto check_limit = static_cast<std::size_t>(check.definition.output_max);
  const std::size_t max_bytes = check_limit == 0 ? kOutputBytesMax : std::min(check_limit, kOutputBytesMax);
  if (output.size() <= max_bytes) return output;
  return output.substr(0, max_bytes) + " ... (captured " + std::to_string(max_bytes) + " of " +
         std::to_string(output.size()) + " bytes)";
}

bool IsUnchanged(const Check& check, const std::string& status, const std::string& output) {
  return check.status == status && check.output == TruncateOutput(check, output);
}

// Records a status report, unless it would change nothing. The local state must be up to date. `renewed_key` is the key
// of the check whose timer this call has just restarted, if any.
Status ApplyCheckReport(Call& call, const std::string& status, const std::string& output,
                        std::string_view renewed_key = {}) {
  const Check* check = FindOnAgent<Check>(call, call.request.name);
  if (check != nullptr) RETURN_IF_ERROR(AuthorizeChange(call, *check));
  const bool imported_ttl =
      // Consul does not reveal the TTL to an import.
      check != nullptr && check->definition_hidden && check->type == "ttl";
  // After a restore, an agent that reports to a TTL check may meet a monitored one. The error makes it register again.
  const bool is_lost_heartbeat = check != nullptr && AgentTimeoutNs(*check) != 0 && status == kPassing;
  if (check == nullptr || is_lost_heartbeat ||
      (check->definition.ttl_ns == 0 && !check->run_by_agent && !imported_ttl)) {
    return Error("CheckID " + Quote(call.request.name) + " does not have associated TTL");
  }
  const bool ttl_is_fresh =
      check->definition.ttl_ns == 0 ||
      (KeyOf(*check) == renewed_key && call.store().Find<Timer>(TimerName(TimerKind::kCheck, renewed_key)) != nullptr);
  if (ttl_is_fresh && IsUnchanged(*check, status, output)) return call.Send(200);
  const Check report{.node = check->node, .id = check->id, .status = status, .output = TruncateOutput(*check, output)};
  return call.Write({Op(Verb::kReport, report)}, ScheduleExpiriesAndRespond);
}

Status ReportCheckStatus(Call& call, const std::string& status, const std::string& output) {
  const Check* check = FindOnAgent<Check>(call, call.request.name);
  if (check != nullptr && IsUnchanged(*check, status, output) && AuthorizeChange(call, *check).ok()) {
    auto apply_report = [status, output, key = KeyOf(*check)](Call& resumed) {
      return ApplyCheckReport(resumed, status, output, key);
    };
    if (call.RenewInBatch(*check, std::move(apply_report))) return {};
  }
  return call.WaitForBarrier() ? Status() : ApplyCheckReport(call, status, output);
}

template <const char* kStatus>
Status ReportAs(Call& call) {
  return ReportCheckStatus(call, kStatus, call.request["note"]);
}

Status UpdateCheck(Call& call) {
  Input in(call.request.body);
  const std::string status = in["Status"].Text(), output = in["Output"].Text();
  RETURN_IF_ERROR(FinishRequest(in));
  return IsValidCheckStatus(status) ? ReportCheckStatus(call, status, output)
                                    : BadRequest("Invalid check status: '" + status + "'");
}

Status SetMaintenance(Call& call) {
  const Request& request = call.request;
  if (!request.Has("enable")) return BadRequest("Missing value for enable");
  const Result<bool> enable = ParseBoolValue(request["enable"]);
  if (!enable.ok()) return BadRequest("Invalid value for enable: " + Quote(request["enable"]));
  Check check = MaintenanceCheck(call.node(), "", request["reason"]);
  if (request.name.empty()) {
    if (!call.rights().CanChange(call.store(), check)) return Denied();
  } else {
    const Service* service = FindOnAgent<Service>(call, request.name);
    if (service == nullptr) return Status::NotFound("No service registered with ID " + Quote(request.name));
    RETURN_IF_ERROR(AuthorizeChange(call, *service));
    check = MaintenanceCheck(service->node, service->id, request["reason"]);
  }
  return call.Write({Op(*enable ? Verb::kAdd : Verb::kDelete, check)}, Call::RespondEmpty);
}

// ---- Reads

bool IsListed(const Rights& rights, const Service& service) {
  return !IsBuiltin(service) && rights.CanRead(Resource::kService, service.name);
}
bool IsListed(const Rights& rights, const Check& check) {
  return !IsBuiltin(check) && rights.CanSeeIgnoringNode(check);
}

FilterItem ListingOf(const Store&, const Service& service) {
  return {.service = &service};
}
FilterItem ListingOf(const Store& store, const Check& check) {
  return {.service = LinkedService(store, check), .check = &check};
}

void WriteListing(Output& out, const FilterItem& listing) {
  if (listing.check == nullptr) {
    WriteAgentJson(out, *listing.service);
  } else {
    WriteAgentJson(out, *listing.check, listing.service);
  }
}

template <class Record>
Status ListOnAgent(Call& call, const FilterSchema& schema) {
  const Result<Filter> filter = Filter::Create(call.request["filter"], schema);
  if (!filter.ok()) return filter.status();
  if (!call.rights().CanReadAny(Resource::kService) && !call.rights().CanReadAny(Resource::kNode))
    return call.SendJson("{}");
  std::vector<std::pair<std::string_view, FilterItem>> items;
  for (const Record& record : call.store().Lookup<Record>(By::kNode, Lower(call.node()))) {
    if (IsListed(call.rights(), record)) items.emplace_back(record.id, ListingOf(call.store(), record));
  }
  auto render = [items = std::move(items), filter = *filter](Output& out) {
    RETURN_IF_ERROR(filter.Prepare(out));
    out.Object();
    for (const auto& [id, listing] : items) {
      if (!out.full() && filter.Matches(listing, out)) WriteListing(out.Key(id), listing);
    }
    return Status();
  };
  return call.RenderJson(std::move(render), filter->queue());
}

Status GetAgentService(Call& call) {
  const Service* service = FindOnAgent<Service>(call, call.request.name);
  if (service == nullptr) return Status::NotFound("unknown service ID: " + call.request.name);
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kService, service->name));
  const std::string hash = ContentHashOf(*service);
  if (call.request["hash"] == hash && call.WaitForChange({TopicOf(TopicKind::kService, service->name)})) return {};
  call.AddHeader("X-Consul-ContentHash", hash);
  Output out;
  WriteAgentJson(out, *service, hash);
  return call.SendJson(out);
}

Status RespondWithHealth(Call& call, ServiceHealth health) {
  net::HttpResponse head = health.Summarize(call.request.wants_text);
  for (const auto& [name, value] : head.headers) call.AddHeader(name.c_str(), value);
  if (call.request.wants_text) return call.Send(head.status, head.content_type.c_str(), std::move(head.body));
  auto render = [health = std::move(health)](Output& out) {
    health.WriteDetails(out);
    return Status();
  };
  return call.RenderJson(std::move(render), RenderQueue::kPlain, [code = head.status](Call& resumed, Output& out) {
    return resumed.Send(code, kJsonType, out.Take());
  });
}

Status HealthById(Call& call) {
  const Service* service = FindOnAgent<Service>(call, call.request.name);
  if (service == nullptr) return RespondWithHealth(call, {call.request.name, /*by_name=*/false});
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kService, service->name));
  return RespondWithHealth(call, {call.request.name, /*by_name=*/false, {InstanceOf(call.store(), *service)}});
}

Status HealthByName(Call& call) {
  const std::string& name = call.request.name;
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kService, name));
  std::vector<Instance> instances;
  for (const Service& service : call.store().Lookup<Service>(By::kNode, Lower(call.node()))) {
    if (service.name != name) continue;
    instances.push_back(InstanceOf(call.store(), service, instances.empty() ? nullptr : &instances.back()));
  }
  return RespondWithHealth(call, {name, /*by_name=*/true, std::move(instances)});
}

// ---- /v1/internal/agent

// Removes the target of a check that was registered through /v1/agent, because it may contain credentials.
Check WithoutHiddenTarget(Check check) {
  if (!check.definition_hidden) return check;
  CheckDefinition& definition = check.definition;
  definition.http = definition.body = definition.tcp = definition.grpc = "";
  definition.header.clear();
  return check;
}

// Lists the records that an agent reconciles. The right to write the node includes the right to delete all of them.
Status GetRecordsOfNode(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kNode, call.node()));
  const std::string name = Lower(call.node());
  const Node* node = call.store().Find<Node>(name);
  std::vector<const Service*> services;
  std::vector<const Check*> checks;
  for (const Service& service : call.store().Lookup<Service>(By::kNode, name)) {
    if (!IsBuiltin(service)) services.push_back(&service);
  }
  for (const Check& check : call.store().Lookup<Check>(By::kNode, name)) {
    if (!IsBuiltin(check)) checks.push_back(&check);
  }
  return call.RenderJson([node, services = std::move(services), checks = std::move(checks)](Output& out) {
    out.Object().Base64("Node", node == nullptr ? "" : Pack(*node).bytes).Array("Services");
    for (const Service* service : services) {
      if (!out.full()) out.Base64({}, Pack(*service).bytes);
    }
    out.End().Array("Checks");
    for (const Check* check : checks) {
      if (!out.full()) out.Base64({}, Pack(WithoutHiddenTarget(*check)).bytes);
    }
    return Status();
  });
}

// Describes what the caller's own token may do on an agent.
Status GetOwnRights(Call& call) {
  const Token* token = call.api.acl_resolver().TokenOf(call.store(), call.request.token);
  auto render = [rights = call.shared_rights(), enabled = call.options().acl.enabled,
                 expires_ns = token == nullptr ? 0 : token->expires_ns](Output& out) {
    out.Object().Bool("ACLsEnabled", enabled).Bool("DefaultAllow", rights->default_allow());
    out.Signed("ExpiresNs", expires_ns).Array("Rules");
    for (const Resource resource : {Resource::kAgent, Resource::kNode, Resource::kService}) {
      for (const Rule& rule : rights->RulesFor(resource)) {
        out.Object().Number("Resource", static_cast<std::uint64_t>(resource)).Text("Name", rule.name);
        out.Bool("Prefix", rule.prefix).Number("Level", static_cast<std::uint64_t>(rule.level)).End();
      }
    }
    return Status();
  };
  return call.RenderJson(std::move(render));
}

Status AnswerForwardedDns(Call& call) {
  if (!call.api.answer_dns) return Unsupported("this port answers no DNS queries");
  Result<std::string> answer = call.api.answer_dns(call);
  return answer.ok() ? call.Send(200, "application/dns-message", *std::move(answer)) : answer.status();
}

}  // namespace

Routes AgentRoutes() {
  return {
      {"PUT", "/v1/agent/service/register", RegisterService},
      {"PUT", "/v1/agent/service/deregister/", Deregister<Service>, 0, "ServiceID missing"},
      {"PUT", "/v1/agent/service/maintenance/", SetMaintenance, 0, "Missing service ID"},
      {"PUT", "/v1/agent/maintenance", SetMaintenance},
      {"PUT", "/v1/agent/check/register", RegisterCheck},
      {"PUT", "/v1/agent/check/deregister/", Deregister<Check>, 0, "CheckID missing"},
      {"PUT", "/v1/agent/check/pass/", ReportAs<kPassing>, Route::kBlindWrite},
      {"PUT", "/v1/agent/check/warn/", ReportAs<kWarning>, Route::kBlindWrite},
      {"PUT", "/v1/agent/check/fail/", ReportAs<kCritical>, Route::kBlindWrite},
      {"PUT", "/v1/agent/check/update/", UpdateCheck, Route::kBlindWrite},
      {"GET", "/v1/agent/services", [](Call& call) { return ListOnAgent<Service>(call, ServiceSchema()); },
       Route::kLocal},
      {"GET", "/v1/agent/checks", [](Call& call) { return ListOnAgent<Check>(call, CheckSchema()); }, Route::kLocal},
      {"GET", "/v1/agent/service/", GetAgentService, Route::kLocal},
      {"GET", "/v1/agent/health/service/id/", HealthById, Route::kLocal, "Bad request: Missing serviceID"},
      {"GET", "/v1/agent/health/service/name/", HealthByName, Route::kLocal, "Bad request: Missing service Name"},
      {"GET", "/v1/internal/agent/records", GetRecordsOfNode, Route::kOwnNode},
      {"GET", "/v1/internal/agent/rights", GetOwnRights},
      {"PUT", "/v1/internal/agent/dns", AnswerForwardedDns, Route::kLocal | Route::kNoToken},
  };
}

}  // namespace quorate::frontend::consul
