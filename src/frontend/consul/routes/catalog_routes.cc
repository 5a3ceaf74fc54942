// Handlers for /v1/catalog and /v1/health.
#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <optional>
#include <ranges>
#include <set>

#include "coord/consul/check_tags.h"
#include "frontend/consul/call.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/coordinates.h"
#include "frontend/consul/routes/filter.h"
#include "frontend/consul/routes/format.h"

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

Strings TopicsOfList(std::string topic, bool reads_nodes) {
  Strings topics{std::move(topic)};
  if (reads_nodes) topics.push_back(TopicOf(TopicKind::kNodes));
  return topics;
}

// Every list is built as a list of instances, and its format writes the relevant part of each. All lists therefore
// share one implementation of ?filter and ?near.
struct ListFormat {
  const FilterSchema& (*schema)();
  void (*write)(Output&, const Instance&);
};
constexpr ListFormat kNodeFormat{NodeSchema, [](Output& out, const Instance& item) { WriteJson(out, *item.node); }};
constexpr ListFormat kCatalogFormat{CatalogServiceSchema, WriteCatalogService};
constexpr ListFormat kHealthFormat{InstanceSchema, [](Output& out, const Instance& item) { WriteJson(out, item); }};
constexpr ListFormat kCheckFormat{
    CheckSchema, [](Output& out, const Instance& item) { WriteJson(out, *item.checks[0], item.service); }};

FilterItem FilterItemOf(const Instance& item) {
  return {item.node, item.service, item.checks.empty() ? nullptr : item.checks[0], &item};
}

// `gather` must return only the instances that the token may see, and whose node has the metadata of ?node-meta.
Status RespondWithList(Call& call, const Strings& topics, const ListFormat& format,
                       const std::function<std::vector<Instance>(VisibilityRecorder&)>& gather) {
  ASSIGN_OR_RETURN(const Filter filter, Filter::Create(call.request["filter"], format.schema()));
  const bool lists_instances = &format == &kCatalogFormat || &format == &kHealthFormat;
  const bool may_see_any =
      lists_instances ? call.rights().CanSeeAnyInstance() : call.rights().CanReadAny(Resource::kNode);
  if (IsPeerQuery(call.request) || !may_see_any) return call.BlockIfUnchanged(topics) ? Status() : call.SendJson("[]");

  return call.RespondWithSharedList(topics, filter.queue(), [&](VisibilityRecorder& rights) {
    std::vector<Instance> items = gather(rights);
    const std::string& near = call.request["near"];
    SortByDistance(call.store(), near == "_agent" ? call.node() : near, &items);
    return [items = std::move(items), filter, write = format.write](Output& out) {
      RETURN_IF_ERROR(filter.Prepare(out));
      out.Array();
      for (auto item = items.begin(); item != items.end() && !out.full(); ++item) {
        if (filter.Matches(FilterItemOf(*item), out)) write(out, *item);
      }
      return Status();
    };
  });
}

Status ListNodes(Call& call) {
  return RespondWithList(call, {TopicOf(TopicKind::kNodes)}, kNodeFormat, [&call](VisibilityRecorder& rights) {
    std::vector<Instance> items;
    for (const Node* node : NodesWithMeta(call.store(), WantedMeta(call.request))) {
      if (rights.CanSeeNode(node->name)) items.push_back({node});
    }
    return items;
  });
}

// Finds the nodes of records that come ordered by node. It finds only nodes that have the metadata of ?node-meta.
class NodeFinder {
 public:
  explicit NodeFinder(const Call& call) : store_(call.store()), meta_(WantedMeta(call.request)) {}

  const Node* Find(const std::string& name) {
    if (name_ == name) return node_;
    name_ = name;
    node_ = store_.Find<Node>(Lower(name));  // An import may write a service before its node.
    if (node_ != nullptr && !ContainsAll(node_->meta, meta_)) node_ = nullptr;
    return node_;
  }

 private:
  const Store& store_;
  const Pairs meta_;
  std::optional<std::string_view> name_;
  const Node* node_ = nullptr;
};

Status ListInstances(Call& call, const ListFormat& format, bool only_passing) {
  const std::string& name = call.request.name;
  return RespondWithList(call, {TopicOf(TopicKind::kService, name)}, format, [&](VisibilityRecorder& rights) {
    TagMatcher tags;
    for (const std::string& tag : call.request.All("tag")) tags.Require(tag);
    NodeFinder nodes(call);
    std::vector<Instance> items;
    for (const Service& service : call.store().Lookup<Service>(By::kName, Lower(name))) {
      const Node* node = tags.Matches(service) ? nodes.Find(service.node) : nullptr;
      if (node == nullptr || !rights.CanSeeService(service.name) || !rights.CanSeeNode(node->name)) continue;
      const Instance* previous = items.empty() ? nullptr : &items.back();
      items.push_back(&format == &kHealthFormat ? InstanceOf(call.store(), service, previous)
                                                : Instance{node, &service});
    }

    CheckMatcher failing([](const Check* check) { return check->status != kPassing; });
    if (only_passing) std::erase_if(items, [&failing](const Instance& item) { return failing.Matches(item); });
    return items;
  });
}

Status ListHealthOfService(Call& call) {
  const std::string& text = call.request["passing"];
  const Result<bool> passing = text.empty() ? call.request.Has("passing") : ParseBoolValue(text);
  return passing.ok() ? ListInstances(call, kHealthFormat, *passing) : BadRequest("Invalid value for ?passing");
}

constexpr std::string_view kAnyStatus = "any";
using CheckRanges = std::vector<Store::Range<Check>>;

Status ListChecks(Call& call, const Strings& topics, std::string_view status,
                  const std::function<CheckRanges()>& find_candidates) {
  return RespondWithList(call, topics, kCheckFormat, [&](VisibilityRecorder& rights) {
    NodeFinder nodes(call);
    std::vector<Instance> items;
    for (const Store::Range<Check>& candidates : find_candidates()) {
      for (const Check& check : candidates) {
        const Node* node = status == kAnyStatus || status == check.status ? nodes.Find(check.node) : nullptr;
        if (node == nullptr || !rights.CanSeeNode(check.node)) continue;
        if (check.service_name.empty() || rights.CanSeeService(check.service_name))
          items.push_back({node, LinkedService(call.store(), check), {&check}});
      }
    }
    return items;
  });
}

Status ListChecksOfNode(Call& call) {
  const std::string& node = call.request.name;
  return ListChecks(call, {TopicOf(TopicKind::kNodeChecks, node)}, kAnyStatus,
                    [&] { return CheckRanges{call.store().Lookup<Check>(By::kNode, Lower(node))}; });
}

// A check keeps the former name of a renamed service. Changes of its node or its linked tags do not touch that topic.
Status ListChecksOfService(Call& call) {
  const std::string& name = call.request.name;
  const Store::Range<Check> checks = call.store().Lookup<Check>(By::kName, Lower(name));
  Strings topics = TopicsOfList(TopicOf(TopicKind::kService, name), call.request.Has("node-meta"));
  for (const Check& check : checks) {
    const Service* linked = LinkedService(call.store(), check);
    if (linked == nullptr || linked->name == check.service_name) continue;
    topics.push_back(TopicOf(TopicKind::kServices));
    break;
  }
  return ListChecks(call, topics, kAnyStatus, [&checks] { return CheckRanges{checks}; });
}

// Uses the index of the statuses or that of the metadata, whichever has fewer entries.
CheckRanges CandidatesInState(const Store& store, std::string_view status, const Pairs& meta) {
  const Store::Range<Check> in_state =
      status == kAnyStatus ? store.All<Check>() : store.Lookup<Check>(By::kStatus, status);
  if (meta.empty() || in_state.empty()) return {in_state};

  const std::vector<const Node*> nodes = NodesWithMeta(store, meta);
  auto check = in_state.bounds.first;
  std::ranges::advance(check, std::ssize(nodes), in_state.bounds.second);
  if (check == in_state.bounds.second) return {in_state};

  CheckRanges by_node;
  by_node.reserve(nodes.size());
  for (const Node* node : nodes) by_node.push_back(store.Lookup<Check>(By::kNode, KeyOf(*node)));
  return by_node;
}

Status ListChecksInState(Call& call) {
  const std::string& status = call.request.name;
  return ListChecks(call, TopicsOfList(TopicOf(TopicKind::kChecks), call.request.Has("node-meta")), status,
                    [&] { return CandidatesInState(call.store(), status, WantedMeta(call.request)); });
}

// Returns the services that the token may see, on the nodes that have the metadata of ?node-meta.
std::vector<FilterItem> GatherServices(const Call& call, VisibilityRecorder& rights) {
  NodeFinder nodes(call);
  std::vector<FilterItem> items;
  const auto add = [&](const Store::Range<Service>& services) {
    for (const Service& service : services) {
      const Node* node = nodes.Find(service.node);
      if (node != nullptr && rights.CanSeeService(service.name)) items.push_back({node, &service});
    }
  };
  const Pairs meta = WantedMeta(call.request);
  if (meta.empty()) {
    add(call.store().All<Service>());
    return items;
  }
  for (const Node* node : NodesWithMeta(call.store(), meta)) add(call.store().Lookup<Service>(By::kNode, KeyOf(*node)));
  return items;
}

Status WriteServiceNames(Output& out, const std::vector<FilterItem>& items, const Filter& filter) {
  constexpr std::uint64_t kWorkPerService = 32, kWorkPerTagByte = 4;
  RETURN_IF_ERROR(filter.Prepare(out));
  absl::flat_hash_map<std::string_view, std::set<std::string_view>> tags_by_name;
  for (const FilterItem& item : items) {
    const Service& service = *item.service;
    if (!out.ChargeWork(kWorkPerService + service.name.size() + kWorkPerTagByte * service.tags.bytes())) return {};
    if (!filter.Matches(item, out)) continue;
    std::set<std::string_view>& tags = tags_by_name[service.name];
    for (const std::string_view tag : service.tags) tags.insert(tag);
  }

  auto names = std::ranges::to<std::vector>(std::views::keys(tags_by_name));
  std::ranges::sort(names);
  out.Object();
  for (const std::string_view name : names) {
    out.Key(name).Array();
    for (const std::string_view tag : tags_by_name.at(name)) out.Text({}, tag);
    out.End();
  }
  return {};
}

Status ListServiceNames(Call& call) {
  ASSIGN_OR_RETURN(const Filter filter, Filter::Create(call.request["filter"], CatalogServiceSchema()));
  // A filter can select by any field of an instance's node.
  const bool reads_nodes = call.request.Has("node-meta") || !call.request["filter"].empty();
  const Strings topics = TopicsOfList(TopicOf(TopicKind::kServices), reads_nodes);
  if (IsPeerQuery(call.request) || !call.rights().CanReadAny(Resource::kService))
    return call.BlockIfUnchanged(topics) ? Status() : call.SendJson("{}");
  return call.RespondWithSharedList(topics, filter.queue(), [&](VisibilityRecorder& rights) {
    return
        [items = GatherServices(call, rights), filter](Output& out) { return WriteServiceNames(out, items, filter); };
  });
}

Status GetNodeWithServices(Call& call, bool as_list) {
  ASSIGN_OR_RETURN(const Filter filter, Filter::Create(call.request["filter"], ServiceSchema()));
  const std::string name = Lower(call.request.name);
  const Node* node = call.store().Find<Node>(name);
  if (node == nullptr) node = call.store().Lookup<Node>(By::kName, name).first();
  Strings topics{TopicOf(TopicKind::kNode, node == nullptr ? name : node->name)};
  if (IsUuid(name)) topics.push_back(TopicOf(TopicKind::kNodes));
  if (node == nullptr || IsPeerQuery(call.request) || !call.rights().CanRead(Resource::kNode, node->name)) {
    const char* nothing = as_list ? R"({"Node":null,"Services":null})" : "null";
    return call.BlockIfUnchanged(topics) ? Status() : call.SendJson(nothing);
  }

  return call.RespondWithSharedList(topics, filter.queue(), [&](VisibilityRecorder& rights) {
    rights.CanSeeNode(node->name);  // A caller may get an earlier answer, from before the node was renamed.
    const auto node_services = call.store().Lookup<Service>(By::kNode, KeyOf(*node));
    const bool as_null = as_list && node_services.empty() && call.request["filter"].empty();
    std::vector<const Service*> services;
    for (const Service& service : node_services) {
      if (rights.CanSeeService(service.name)) services.push_back(&service);
    }
    return [node, services = std::move(services), filter, as_list, as_null](Output& out) {
      RETURN_IF_ERROR(filter.Prepare(out));
      WriteJson(out.Object().Key("Node"), *node);
      as_null ? out.Raw("Services", "null") : as_list ? out.Array("Services") : out.Object("Services");
      for (const Service* service : services) {
        if (!out.full() && filter.Matches({.service = service}, out))
          WriteJson(as_list ? out : out.Key(service->id), *service);
      }
      return Status();
    };
  });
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
      {"GET", "/v1/catalog/service/", [](Call& call) { return ListInstances(call, kCatalogFormat, false); }, kList,
       kService},
      {"GET", "/v1/catalog/node/", [](Call& call) { return GetNodeWithServices(call, false); }, kList, kNode},
      {"GET", "/v1/catalog/node-services/", [](Call& call) { return GetNodeWithServices(call, true); }, kList, kNode},
      {"GET", "/v1/catalog/connect/", ListNoProxies, kList, kService},
      {"GET", "/v1/health/service/", ListHealthOfService, kList, kService},
      {"GET", "/v1/health/node/", ListChecksOfNode, kList, kNode},
      {"GET", "/v1/health/checks/", ListChecksOfService, kList, kService},
      {"GET", "/v1/health/state/", ListChecksInState, kList, "Missing check state"},
      {"GET", "/v1/health/connect/", ListNoProxies, kList, kService},
      {"GET", "/v1/health/ingress/", ListNoProxies, kList, kService},
  };
}

}  // namespace quorate::frontend::consul
