// /v1/agent: services, checks and maintenance. An agent has no state of its own here: it is a node in the catalogue.
#include <algorithm>
#include <set>

#include "coord/consul/check_tags.h"
#include "frontend/consul/call.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/filter.h"
#include "frontend/consul/show.h"

namespace quorate::frontend::consul {
namespace {

constexpr char kNodeMaintenance[] = "_node_maintenance";
constexpr char kServiceMaintenance[] = "_service_maintenance:";
constexpr std::size_t kOutputBytesMax = 4'096;

// Hosts without a member reach another one with each call. But what has neither an id nor an address of its own
// runs beside its member, and the same id on another member means another instance.
bool Roams(const Store& store, const Service& service) {
  const Node* node = store.Find<Node>(Lower(service.node));
  return service.id != service.name ||
         (node != nullptr && !service.address.empty() && service.address != node->address);
}
bool Roams(const Store& store, const Check& check) {
  const Service* service = store.Find<Service>(OnNode(check.node, check.service_id));
  return service != nullptr && Roams(store, *service);
}

template <class Record>
const Record* FindOwn(const Call& call, std::string_view id) {
  const Store& store = call.store();
  const Record* found = store.Find<Record>(OnNode(call.node(), id));
  if (found != nullptr || !call.request.node.empty()) return found;
  for (const Service& member : store.Linked<Service>(By::kName, kConsulService)) {
    const Record* there = store.Find<Record>(OnNode(member.node, id));
    if (there != nullptr && std::exchange(found, there) != nullptr) return nullptr;
  }
  return found != nullptr && Roams(store, *found) ? found : nullptr;
}

// What says that a member or an agent is there. Consul's agent does not have it, so clients that clear their agent of
// all that the catalogue shows must not end its sessions.
bool IsOfRoster(const Service& service) {
  return service.id == kConsulService;
}
bool IsOfRoster(const Check& check) {
  return check.id == kSerfHealth || (check.service_id == kConsulService && !check.hidden);
}

Status MayChange(const Call& call, const Service& service) {
  return call.rights().Changes(call.store(), service) ? Status() : Denied("Missing service:write on " + service.name);
}
Status MayChange(const Call& call, const Check& check) {
  if (call.rights().Changes(call.store(), check)) return {};
  return Denied(check.service_id.empty() ? "Missing node:write on " + check.node
                                         : "Missing service:write on " + check.service_name);
}

// ---- writing

Status ScheduleExpiriesAndRespond(Call& call, const Outcome& outcome) {
  for (const Packed& result : outcome.results) {
    if (const std::optional<Check> check = Unpack<Check>(result)) call.api.renewals().ExpireOnTime(*check);
  }
  return call.Send(200);
}

Status Define(const Call& call, Check check, Operations* operations) {
  check.by_agent = !call.request.node.empty();
  std::uint64_t& deregister_after_ns = check.definition.deregister_after_ns;
  if (deregister_after_ns != 0) deregister_after_ns = std::max(deregister_after_ns, call.options().deregister_after_min_ns);
  operations->push_back(Op(Verb::kRedefine, check));
  return MayChange(call, check);
}

Status RegisterService(Call& call) {
  Result<Registration> given = ParseAgentService(call.request.body);
  if (!given.ok()) return given.status();
  Service& service = given->service;
  const Service* before = FindOwn<Service>(call, service.id);
  const bool again = before != nullptr && !service.address.empty() && before->address == service.address &&
                     before->port == service.port && !service.address.starts_with("127.") &&
                     service.address != "localhost";
  service.node = again ? before->node : call.node();
  RETURN_IF_ERROR(MayChange(call, service));
  Operations operations{Op(Verb::kSet, service)};
  for (Check& check : given->checks) {
    check.node = service.node;
    RETURN_IF_ERROR(Define(call, check, &operations));
  }
  const std::string& replace = call.request["replace-existing-checks"];
  if (call.request.Has("replace-existing-checks") && (replace.empty() || Lower(replace) == "true")) {
    std::set<std::string> kept;
    for (const Check& check : given->checks) kept.insert(KeyOf(check));
    for (const Check& old : call.store().Linked<Check>(By::kInstance, KeyOf(service))) {
      if (!kept.contains(KeyOf(old))) operations.push_back(Op(Verb::kDelete, Check{old.node, old.id}));
    }
  }
  return call.Write(operations, ScheduleExpiriesAndRespond);
}

Status RegisterCheck(Call& call) {
  Result<Check> check = ParseAgentCheck(call.request.body);
  if (!check.ok()) return check.status();
  check->node = call.node();
  if (!check->service_id.empty()) {
    const Service* service = FindOwn<Service>(call, check->service_id);
    if (service == nullptr) return Error("ServiceID " + Quote(check->service_id) + " does not exist");
    check->node = service->node;
    check->service_name = service->name;
  }
  Operations operations;
  RETURN_IF_ERROR(Define(call, *std::move(check), &operations));
  return call.Write(operations, ScheduleExpiriesAndRespond);
}

template <class Record>
Status Deregister(Call& call) {
  const Record* found = FindOwn<Record>(call, call.request.name);
  if (found == nullptr || IsOfRoster(*found)) return call.Send(200);
  RETURN_IF_ERROR(MayChange(call, *found));
  return call.Write({Op(Verb::kDelete, Record{found->node, found->id})}, Call::RespondEmpty);
}

std::string Captured(const Check& check, const std::string& output) {
  const auto own = static_cast<std::size_t>(check.definition.output_max);
  const std::size_t most = own == 0 ? kOutputBytesMax : std::min(own, kOutputBytesMax);
  if (output.size() <= most) return output;
  return output.substr(0, most) + " ... (captured " + std::to_string(most) + " of " + std::to_string(output.size()) +
         " bytes)";
}

bool SaysAlready(const Check& check, const std::string& status, const std::string& output) {
  return check.status == status && check.output == Captured(check, output);
}

// On a state that is of the present. `wound`: the key of a check whose timer this call has just wound.
Status ApplyCheckReport(Call& call, const std::string& status, const std::string& output, std::string_view wound = {}) {
  const Check* check = FindOwn<Check>(call, call.request.name);
  if (check != nullptr) RETURN_IF_ERROR(MayChange(call, *check));
  const bool imported_ttl = check != nullptr && check->hidden && check->type == "ttl";  // Consul does not tell how long
  if (check == nullptr || (check->definition.ttl_ns == 0 && !check->by_agent && !imported_ttl)) {
    return Error("CheckID " + Quote(call.request.name) + " does not have associated TTL");
  }
  const bool in_time = check->definition.ttl_ns == 0 ||
                       (KeyOf(*check) == wound && call.store().Find<Timer>(TimerOf(Timed::kCheck, wound)) != nullptr);
  if (in_time && SaysAlready(*check, status, output)) return call.Send(200);
  const Check report{.node = check->node, .id = check->id, .status = status, .output = Captured(*check, output)};
  return call.Write({Op(Verb::kReport, report)}, ScheduleExpiriesAndRespond);
}

Status Report(Call& call, const std::string& status, const std::string& output) {
  const Check* check = FindOwn<Check>(call, call.request.name);
  if (check != nullptr && SaysAlready(*check, status, output) && MayChange(call, *check).ok()) {
    auto apply_report = [status, output, key = KeyOf(*check)](Call& same) { return ApplyCheckReport(same, status, output, key); };
    if (call.api.renewals().Add(*check, call.Later(std::move(apply_report)))) return {};
  }
  return call.Confirms() ? Status() : ApplyCheckReport(call, status, output);
}

template <const char* kStatus>
Status ReportAs(Call& call) {
  return Report(call, kStatus, call.request["note"]);
}

Status UpdateCheck(Call& call) {
  Input in(call.request.body);
  const std::string status = in["Status"].Text(), output = in["Output"].Text();
  RETURN_IF_ERROR(in.status());
  return IsStatus(status) ? Report(call, status, output) : BadRequest("Invalid check status: '" + status + "'");
}

Status SetMaintenance(Call& call) {
  const Request& request = call.request;
  if (!request.Has("enable")) return BadRequest("Missing value for enable");
  const Result<bool> on = ParseSwitch(request["enable"]);
  if (!on.ok()) return BadRequest("Invalid value for enable: " + Quote(request["enable"]));
  Check check{call.node(), kNodeMaintenance, "Node Maintenance Mode"};
  if (request.name.empty()) {
    if (!call.rights().Changes(call.store(), check)) return Denied();
  } else {
    const Service* service = FindOwn<Service>(call, request.name);
    if (service == nullptr) return Status::NotFound("No service registered with ID " + Quote(request.name));
    RETURN_IF_ERROR(MayChange(call, *service));
    check = {.node = service->node,
             .id = kServiceMaintenance + service->id,
             .name = "Service Maintenance Mode",
             .service_id = service->id};
  }
  check.type = "maintenance";
  check.notes = request["reason"];
  if (check.notes.empty())
    check.notes = std::string("Maintenance mode is enabled for this ") + (request.name.empty() ? "node" : "service") +
                  ", but no reason was provided. This is a default message.";
  return call.Write({Op(*on ? Verb::kAdd : Verb::kDelete, check)}, Call::RespondEmpty);
}

// ---- reading

bool IsListed(const Rights& rights, const Service& service) {
  return !IsOfRoster(service) && rights.Reads(Resource::kService, service.name);
}
bool IsListed(const Rights& rights, const Check& check) {
  return !IsOfRoster(check) && rights.SeesAlone(check);
}

// A service, or a check together with the service whose tags it shows.
using Listing = std::pair<const Service*, const Check*>;

Listing ListingOf(const Store&, const Service& service) {
  return {&service, nullptr};
}
Listing ListingOf(const Store& store, const Check& check) {
  return {LinkedService(store, check), &check};
}

void WriteListing(Output& out, const Listing& listing) {
  const auto [service, check] = listing;
  check == nullptr ? WriteAgentJson(out, *service) : WriteAgentJson(out, *check, service);
}

template <class Record>
Status ListOwn(Call& call, const Record& specimen) {
  const Result<Filter> filter = Filter::Of(call.request["filter"], ListingOf(call.store(), specimen), WriteListing);
  if (!filter.ok()) return filter.status();
  if (!call.rights().ReadsAny(Resource::kService) && !call.rights().ReadsAny(Resource::kNode)) return call.Json("{}");
  std::vector<std::pair<std::string_view, Listing>> items;
  for (const Record& record : call.store().Linked<Record>(By::kNode, Lower(call.node()))) {
    if (IsListed(call.rights(), record)) items.emplace_back(record.id, ListingOf(call.store(), record));
  }
  auto render = [items = std::move(items), filter = *filter](Output& out) {
    RETURN_IF_ERROR(filter.Prepare(out));
    out.Object();
    for (const auto& [id, listing] : items) {
      if (!out.full() && filter.Passes(listing, WriteListing, out)) WriteListing(out.Key(id), listing);
    }
    return Status();
  };
  return call.RenderJson(std::move(render), filter->queue());
}

Status GetOwnService(Call& call) {
  const Service* service = FindOwn<Service>(call, call.request.name);
  if (service == nullptr) return Status::NotFound("unknown service ID: " + call.request.name);
  RETURN_IF_ERROR(call.Need(Level::kRead, Resource::kService, service->name));
  Output plain, out;
  WriteAgentJson(plain, *service);
  const std::string hash = HexOf(Sha256Of(plain.Take()).substr(0, 8));
  if (call.request["hash"] == hash && call.Awaits({TopicOf(About::kService, service->name)})) return {};
  call.Header("X-Consul-ContentHash", hash);
  WriteAgentJson(out, *service, hash);
  return call.Json(out);
}

struct Verdict {
  int code = 200;
  std::string status = kPassing;
};

// Finds the health of instances that come ordered by node.
class HealthAggregator {
 public:
  Verdict Of(const Instance& instance) {
    if (maintenance_.Matches(instance)) return {503, "maintenance"};
    if (critical_.Matches(instance)) return {503, kCritical};
    return warning_.Matches(instance) ? Verdict{429, kWarning} : Verdict();
  }

 private:
  CheckMatcher maintenance_{
      [](const Check* check) { return check->id == kNodeMaintenance || check->id.starts_with(kServiceMaintenance); }};
  CheckMatcher critical_{[](const Check* check) {
    return check->id != kSerfHealth && check->status != kPassing && check->status != kWarning;
  }};
  CheckMatcher warning_{[](const Check* check) { return check->id != kSerfHealth && check->status == kWarning; }};
};

void WriteHealth(Output& out, const Instance& instance, const Verdict& verdict) {
  constexpr std::string_view kNoDefinition =
      R"({"Interval":"0s","Timeout":"0s","DeregisterCriticalServiceAfter":"0s","HTTP":"","Header":null,)"
      R"("Method":"","Body":"","TLSSkipVerify":false,"TCP":""})";
  WriteAgentJson(out.Object().Text("AggregatedStatus", verdict.status).Key("Service"), *instance.service);
  out.Array("Checks");
  instance.AnyCheck([&](const Check* check) {
    if (check->id == kSerfHealth) return false;
    Check untyped_check = *check;
    untyped_check.type.clear();
    WriteAgentJson(out, untyped_check, instance.service, kNoDefinition, NoTags::kNull);
    return out.full();
  });
  out.End().End();
}

// Load balancers read the code. `worst` is the verdict if there are no instances.
Status RespondWithHealth(Call& call, std::vector<Instance> instances, Verdict worst, bool as_array) {
  HealthAggregator health;
  for (const Instance& instance : instances) {
    if (Verdict one = health.Of(instance); worst.code == 404 || one.code > worst.code) worst = std::move(one);
  }
  call.Header("X-Consul-Reason", worst.status);
  call.Header("X-Content-Type-Options", "nosniff");
  if (call.request.wants_text) return call.Send(worst.code, "text/plain", worst.status);
  auto render = [instances = std::move(instances), as_array](Output& out) {
    HealthAggregator each;
    if (as_array) out.Array();
    for (auto one = instances.begin(); one != instances.end() && !out.full(); ++one)
      WriteHealth(out, *one, each.Of(*one));
    return Status();
  };
  return call.RenderJson(std::move(render), RenderQueue::kPlain, [code = worst.code](Call& same, Output& out) {
    return same.Send(code, kJsonType, out.Take());
  });
}

Status HealthById(Call& call) {
  if (const Service* service = FindOwn<Service>(call, call.request.name)) {
    RETURN_IF_ERROR(call.Need(Level::kRead, Resource::kService, service->name));
    return RespondWithHealth(call, {InstanceOf(call.store(), *service)}, {}, false);
  }
  const std::string reason = "ServiceId " + call.request.name + " not found";
  call.Header("X-Consul-Reason", reason);
  if (call.request.wants_text) return call.Json(Output().Text({}, reason), 404);
  return call.Json(R"({"AggregatedStatus":"critical","Service":null,"Checks":null})", 404);
}

Status HealthByName(Call& call) {
  const std::string& name = call.request.name;
  RETURN_IF_ERROR(call.Need(Level::kRead, Resource::kService, name));
  std::vector<Instance> instances;
  for (const Service& service : call.store().Linked<Service>(By::kNode, Lower(call.node()))) {
    if (service.name != name) continue;
    instances.push_back(InstanceOf(call.store(), service, instances.empty() ? nullptr : &instances.back()));
  }
  return RespondWithHealth(call, std::move(instances), {404, "ServiceName " + name + " Not Found"}, true);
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
      {"PUT", "/v1/agent/check/pass/", ReportAs<kPassing>, Route::kBlind},
      {"PUT", "/v1/agent/check/warn/", ReportAs<kWarning>, Route::kBlind},
      {"PUT", "/v1/agent/check/fail/", ReportAs<kCritical>, Route::kBlind},
      {"PUT", "/v1/agent/check/update/", UpdateCheck, Route::kBlind},
      {"GET", "/v1/agent/services", [](Call& call) { return ListOwn(call, *Specimen().service); }, Route::kLocal},
      {"GET", "/v1/agent/checks", [](Call& call) { return ListOwn(call, *Specimen().checks[0]); }, Route::kLocal},
      {"GET", "/v1/agent/service/", GetOwnService, Route::kLocal},
      {"GET", "/v1/agent/health/service/id/", HealthById, Route::kLocal, "Bad request: Missing serviceID"},
      {"GET", "/v1/agent/health/service/name/", HealthByName, Route::kLocal, "Bad request: Missing service Name"},
  };
}

}  // namespace quorate::frontend::consul
