// Handlers for /v1/catalog and /v1/health.
#include <algorithm>
#include <map>
#include <set>

#include "coord/consul/check_tags.h"
#include "frontend/consul/call.h"
#include "frontend/consul/format.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/coordinates.h"
#include "frontend/consul/routes/filter.h"

namespace quorate::frontend::consul {
namespace {

// ---- Writes

Status AddNodeTo(Operations* operations, const Call& call, Node node, bool skip_update) {
  RETURN_IF_ERROR(NormalizeNode(call.options(), &node));
  if (node.datacenter != call.options().datacenter) return Error("No path to datacenter");
  if (node.address.empty() && !skip_update) return Error("Must provide address if SkipNodeUpdate is not set");
  if (!call.rights().CanChange(call.store(), node)) {  // The request may proceed if it leaves the node unchanged.
    const Node* stored = call.store().Find<Node>(KeyOf(node));
    if (stored == nullptr) return Denied();
    node.create_index = stored->create_index;
    node.modify_index = stored->modify_index;
    return skip_update || Pack(node).bytes == Pack(*stored).bytes ? Status() : Denied();
  }
  operations->push_back(Op(skip_update ? Verb::kAdd : Verb::kSet, node));
  return {};
}

Status AddCheckTo(Operations* operations, const Call& call, Check check, const Service& service) {
  if (check.node.empty()) check.node = service.node;
  if (check.id.empty()) check.id = check.name;
  if (check.type.empty()) check.type = CheckTypeOf(check.definition);
  if (check.node != service.node)
    return Error("check node " + Quote(check.node) + " does not match node " + Quote(service.node));
  if (check.service_id == service.id) {
    check.service_name = service.name;
  } else if (call.options().acl.enabled && !check.service_id.empty() &&
             call.store().Find<Service>(NodeScopedKey(check.node, check.service_id)) == nullptr) {
    return Error("Unknown service '" + check.service_id + "' for check '" + check.id + "'");
  }
  if (!call.rights().CanChange(call.store(), check)) return Denied();
  operations->push_back(Op(Verb::kSet, check));
  return {};
}

Status RegisterInCatalog(Call& call) {
  Input in(call.request.body);
  const Node node = ParseNode(in.root());
  const bool skip_update = in["SkipNodeUpdate"].Bool();
  Service service = ParseService(in["Service"]);
  service.node = node.name;
  RejectMeshFields(in["Service"]);
  std::vector<Check> checks;
  for (const Value& check : CheckValuesOf(in.root())) checks.push_back(ParseCheck(check));
  if (in["Check"]) checks.push_back(ParseCheck(in["Check"]));
  RETURN_IF_ERROR(FinishRequest(in));
  Operations operations;
  RETURN_IF_ERROR(AddNodeTo(&operations, call, node, skip_update));
  if (in["Service"]) {
    RETURN_IF_ERROR(NormalizeService(&service));
    if (!call.rights().CanChange(call.store(), service)) return Denied();
    operations.push_back(Op(Verb::kSet, service));
  }
  const std::size_t first_check = operations.size();
  for (Check& check : checks) RETURN_IF_ERROR(AddCheckTo(&operations, call, std::move(check), service));
  if (operations.empty()) return call.SendJson("true");
  return call.Propose(std::move(operations), [first_check, name = node.name](Call& resumed, const Outcome& outcome) {
    if (outcome.failures.empty()) return resumed.SendJson("true");
    const Failure& first = outcome.failures[0];
    return Error(first.operation < first_check
                     ? "failed inserting node: " + first.message
                     : "failed inserting check: " + first.message + " on node " + Quote(name));
  });
}

template <class Record>
Status DeregisterRecord(Call& call, const std::string& kind, const Record& record) {
  if (!call.rights().CanChange(call.store(), Node{record.node})) {
    const Record* stored = call.store().Find<Record>(KeyOf(record));
    if (stored == nullptr) return Error("Unknown " + kind + " '" + record.id + "'");
    if (!call.rights().CanChange(call.store(), *stored)) return Denied();
  }
  return call.Write({Op(Verb::kDelete, record)}, Call::RespondTrue);
}

Status DeregisterFromCatalog(Call& call) {
  Input in(call.request.body);
  const std::string node = ParseName(in["Node"]), service = ParseName(in["ServiceID"]),
                    check = ParseName(in["CheckID"]);
  const std::string datacenter = in["Datacenter"].Text();
  RETURN_IF_ERROR(FinishRequest(in));
  if (!datacenter.empty() && datacenter != call.options().datacenter) return Error("No path to datacenter");
  if (node.empty()) return Error("Must provide node");
  if (!service.empty()) return DeregisterRecord(call, "service", Service{node, service});
  if (!check.empty()) return DeregisterRecord(call, "check", Check{node, check});
  return call.rights().CanChange(call.store(), Node{node})
             ? call.Write({Op(Verb::kDelete, Node{node})}, Call::RespondTrue)
             : Denied();
}

// ---- Reads

Pairs WantedMeta(const Request& request) {
  Pairs wanted;
  for (const std::string& text : request.All("node-meta")) {
    const std::size_t colon = text.find(':');
    wanted.push_back({text.substr(0, colon), colon == text.npos ? "" : text.substr(colon + 1)});
  }
  return wanted;
}

// Newer clients use ?peer to query the records that a peered cluster has exported. Quorate has no such records.
bool IsPeerQuery(const Request& request) {
  return !request["peer"].empty();
}

Strings TopicsOfList(TopicKind kind, bool reads_nodes) {
  Strings topics{TopicOf(kind)};
  if (reads_nodes) topics.push_back(TopicOf(TopicKind::kNodes));
  return topics;
}

// Every list is built as a list of instances, and an ItemWriter writes the relevant part of each. All lists therefore
// share one implementation of ?node-meta, ?filter and ?near.
using ItemWriter = void (*)(Output&, const Instance&);
void WriteWithChecks(Output& out, const Instance& item) {
  WriteJson(out, item);
}

// `gather` must return only the instances that the token may see.
Status RespondWithList(Call& call, const Strings& topics, ItemWriter write_item,
                       const std::function<std::vector<Instance>()>& gather) {
  const Result<Filter> filter = Filter::Create(call.request["filter"], SchemaSample(), write_item);
  if (!filter.ok() || call.BlockIfUnchanged(topics)) return filter.status();
  const Pairs meta = WantedMeta(call.request);
  std::vector<Instance> items;
  if (!IsPeerQuery(call.request) && call.rights().CanReadAny(Resource::kNode)) items = gather();
  std::erase_if(items,
                [&](const Instance& item) { return item.node == nullptr || !ContainsAll(item.node->meta, meta); });
  const std::string& near = call.request["near"];
  SortByDistance(call.store(), near == "_agent" ? call.node() : near, &items);
  auto render = [items = std::move(items), filter = *filter, write_item](Output& out) {
    RETURN_IF_ERROR(filter.Prepare(out));
    out.Array();
    for (auto item = items.begin(); item != items.end() && !out.full(); ++item) {
      if (write_item == WriteWithChecks ? filter.Matches(*item, out) : filter.Matches(*item, write_item, out))
        write_item(out, *item);
    }
    return Status();
  };
  return call.RenderJson(std::move(render), filter->queue());
}

Status ListNodes(Call& call) {
  const ItemWriter write_item = [](Output& out, const Instance& item) { WriteJson(out, *item.node); };
  return RespondWithList(call, {TopicOf(TopicKind::kNodes)}, write_item, [&call] {
    std::vector<Instance> items;
    for (const Node& node : call.store().All<Node>()) {
      if (call.rights().CanRead(Resource::kNode, node.name)) items.push_back({&node, nullptr, {}});
    }
    return items;
  });
}

Status ListInstances(Call& call, ItemWriter write_item, bool only_passing) {
  return RespondWithList(call, {TopicOf(TopicKind::kService, call.request.name)}, write_item, [&] {
    if (!call.rights().CanSeeAnyInstance()) return std::vector<Instance>();
    TagMatcher tags;
    for (const std::string& tag : call.request.All("tag")) tags.Require(tag);
    CheckMatcher failing([](const Check* check) { return check->status != kPassing; });
    std::vector<Instance> items = InstancesOf(call.store(), call.request.name);
    std::erase_if(items, [&](const Instance& item) {
      return !call.rights().CanSee(item) || !tags.Matches(*item.service) || (only_passing && failing.Matches(item));
    });
    return items;
  });
}

Status ListHealthOfService(Call& call) {
  const std::string& text = call.request["passing"];
  const Result<bool> passing = text.empty() ? call.request.Has("passing") : ParseBoolValue(text);
  return passing.ok() ? ListInstances(call, WriteWithChecks, *passing) : BadRequest("Invalid value for ?passing");
}

Status ListChecks(Call& call, const Strings& topics, Store::Range<Check> checks, std::string_view status = "any") {
  const ItemWriter write_item = [](Output& out, const Instance& item) {
    WriteJson(out, *item.checks[0], item.service);
  };
  return RespondWithList(call, topics, write_item, [&] {
    std::vector<Instance> items;
    for (const Check& check : checks) {
      if ((status == "any" || status == check.status) && call.rights().CanSee(check))
        items.push_back({call.store().Find<Node>(Lower(check.node)), LinkedService(call.store(), check), {&check}});
    }
    return items;
  });
}

template <TopicKind kTopicKind, By kBy>
Status ListChecksOf(Call& call) {
  return ListChecks(call, {TopicOf(kTopicKind, call.request.name)},
                    call.store().Lookup<Check>(kBy, Lower(call.request.name)));
}

Status ListChecksInState(Call& call) {
  return ListChecks(call, TopicsOfList(TopicKind::kChecks, call.request.Has("node-meta")), call.store().All<Check>(),
                    call.request.name);
}

Status ListServiceNames(Call& call) {
  const Result<Filter> filter = Filter::Create(call.request["filter"], SchemaSample(), WriteCatalogService);
  // A filter can select by any field of an instance's node.
  const bool reads_nodes = call.request.Has("node-meta") || !call.request["filter"].empty();
  if (!filter.ok() || call.BlockIfUnchanged(TopicsOfList(TopicKind::kServices, reads_nodes))) return filter.status();
  if (IsPeerQuery(call.request) || !call.rights().CanReadAny(Resource::kService)) return call.SendJson("{}");
  const Pairs meta = WantedMeta(call.request);
  std::vector<std::pair<const Node*, const Service*>> items;
  for (const Service& service : call.store().All<Service>()) {
    if (!call.rights().CanRead(Resource::kService, service.name)) continue;
    const Node* node = call.store().Find<Node>(Lower(service.node));
    if (node != nullptr && ContainsAll(node->meta, meta)) items.emplace_back(node, &service);
  }
  auto render = [items = std::move(items), filter = *filter](Output& out) {
    constexpr std::uint64_t kWorkPerTagByte = 4;
    RETURN_IF_ERROR(filter.Prepare(out));
    std::map<std::string_view, std::set<std::string_view>> tags_by_name;
    for (const auto& [node, service] : items) {
      if (!out.ChargeWork(service->name.size() + kWorkPerTagByte * service->tags.bytes())) return Status();
      if (!filter.Matches(Instance{node, service}, WriteCatalogService, out)) continue;
      std::set<std::string_view>& tags = tags_by_name[service->name];
      for (const std::string_view tag : service->tags) tags.insert(tag);
    }
    out.Object();
    for (const auto& [name, tags] : tags_by_name) out.Key(name).List({}, Strings(tags.begin(), tags.end()));
    return Status();
  };
  return call.RenderJson(std::move(render), filter->queue());
}

Status GetNodeWithServices(Call& call, bool as_list) {
  const auto write_item = [](Output& out, const Service& service) { WriteJson(out, service); };
  const Result<Filter> filter = Filter::Create(call.request["filter"], *SchemaSample().service, write_item);
  const std::string name = Lower(call.request.name);
  const Node* node = call.store().Find<Node>(name);
  if (node == nullptr) node = call.store().Lookup<Node>(By::kName, name).first();
  Strings topics{TopicOf(TopicKind::kNode, node == nullptr ? name : node->name)};
  if (IsUuid(name)) topics.push_back(TopicOf(TopicKind::kNodes));
  if (!filter.ok() || call.BlockIfUnchanged(topics)) return filter.status();
  if (node == nullptr || IsPeerQuery(call.request) || !call.rights().CanRead(Resource::kNode, node->name))
    return call.SendJson(as_list ? R"({"Node":null,"Services":null})" : "null");
  const auto node_services = call.store().Lookup<Service>(By::kNode, KeyOf(*node));
  const bool as_null = as_list && node_services.empty() && call.request["filter"].empty();
  std::vector<const Service*> services;
  for (const Service& service : node_services) {
    if (call.rights().CanRead(Resource::kService, service.name)) services.push_back(&service);
  }
  auto render = [node, services = std::move(services), filter = *filter, write_item, as_list, as_null](Output& out) {
    RETURN_IF_ERROR(filter.Prepare(out));
    WriteJson(out.Object().Key("Node"), *node);
    as_null ? out.Raw("Services", "null") : as_list ? out.Array("Services") : out.Object("Services");
    for (const Service* service : services) {
      if (!out.full() && filter.Matches(*service, write_item, out))
        WriteJson(as_list ? out : out.Key(service->id), *service);
    }
    return Status();
  };
  return call.RenderJson(std::move(render), filter->queue());
}

Status ListDatacenters(Call& call) {
  return call.SendJson(Output().List({}, {call.options().datacenter}));
}

// Quorate has no service mesh, so the list of a service's proxies is always empty.
Status ListNoProxies(Call& call) {
  return call.BlockIfUnchanged(TopicKind::kService, call.request.name) ? Status() : call.SendJson("[]");
}

}  // namespace

Routes CatalogRoutes() {
  constexpr unsigned kList = Route::kDiscovery;
  constexpr const char* kService = "Missing service name";
  constexpr const char* kNode = "Missing node name";
  return {
      {"PUT", "/v1/catalog/register", RegisterInCatalog, Route::kBlindWrite},
      {"PUT", "/v1/catalog/deregister", DeregisterFromCatalog, Route::kOwnNode | Route::kBlindWrite},
      {"GET", "/v1/catalog/datacenters", ListDatacenters, Route::kLocal | Route::kNoToken},
      {"GET", "/v1/catalog/nodes", ListNodes, kList},
      {"GET", "/v1/catalog/services", ListServiceNames, kList},
      {"GET", "/v1/catalog/service/", [](Call& call) { return ListInstances(call, WriteCatalogService, false); }, kList,
       kService},
      {"GET", "/v1/catalog/node/", [](Call& call) { return GetNodeWithServices(call, false); }, kList, kNode},
      {"GET", "/v1/catalog/node-services/", [](Call& call) { return GetNodeWithServices(call, true); }, kList, kNode},
      {"GET", "/v1/catalog/connect/", ListNoProxies, kList, kService},
      {"GET", "/v1/health/service/", ListHealthOfService, kList, kService},
      {"GET", "/v1/health/node/", ListChecksOf<TopicKind::kNodeChecks, By::kNode>, kList, kNode},
      {"GET", "/v1/health/checks/", ListChecksOf<TopicKind::kService, By::kName>, kList, kService},
      {"GET", "/v1/health/state/", ListChecksInState, kList, "Missing check state"},
      {"GET", "/v1/health/connect/", ListNoProxies, kList, kService},
      {"GET", "/v1/health/ingress/", ListNoProxies, kList, kService},
  };
}

}  // namespace quorate::frontend::consul
