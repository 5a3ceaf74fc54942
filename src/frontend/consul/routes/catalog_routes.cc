// /v1/catalog and /v1/health.
#include <algorithm>
#include <map>
#include <set>

#include "coord/consul/check_tags.h"
#include "frontend/consul/call.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/filter.h"
#include "frontend/consul/routes/nearness.h"
#include "frontend/consul/show.h"

namespace quorate::frontend::consul {
namespace {

// ---- writing

Status AddNodeTo(Operations* operations, const Call& call, Node node, bool skip_update) {
  RETURN_IF_ERROR(CompleteNode(call.options(), &node));
  if (node.datacenter != call.options().datacenter) return Error("No path to datacenter");
  if (node.address.empty() && !skip_update) return Error("Must provide address if SkipNodeUpdate is not set");
  if (!call.rights().Changes(call.store(), node)) {  // then it must stay as it is
    const Node* has = call.store().Find<Node>(KeyOf(node));
    if (has == nullptr) return Denied();
    node.create_index = has->create_index;
    node.modify_index = has->modify_index;
    return skip_update || Pack(node).bytes == Pack(*has).bytes ? Status() : Denied();
  }
  operations->push_back(Op(skip_update ? Verb::kAdd : Verb::kSet, node));
  return {};
}

Status AddCheckTo(Operations* operations, const Call& call, Check check, const Service& with) {
  if (check.node.empty()) check.node = with.node;
  if (check.id.empty()) check.id = check.name;
  if (check.type.empty()) check.type = TypeOf(check.definition);
  if (check.node != with.node)
    return Error("check node " + Quote(check.node) + " does not match node " + Quote(with.node));
  if (check.service_id == with.id) {
    check.service_name = with.name;
  } else if (call.options().acl.enabled && !check.service_id.empty() &&
             call.store().Find<Service>(OnNode(check.node, check.service_id)) == nullptr) {
    return Error("Unknown service '" + check.service_id + "' for check '" + check.id + "'");
  }
  if (!call.rights().Changes(call.store(), check)) return Denied();
  operations->push_back(Op(Verb::kSet, check));
  return {};
}

Status RegisterInCatalog(Call& call) {
  Input in(call.request.body);
  const Node node = ParseNode(in.root());
  const bool skip_update = in["SkipNodeUpdate"].Flag();
  Service service = ParseService(in["Service"]);
  service.node = node.name;
  RefuseMesh(in["Service"]);
  std::vector<Check> checks;
  for (const Value& check : ChecksIn(in.root())) checks.push_back(ParseCheck(check));
  if (in["Check"]) checks.push_back(ParseCheck(in["Check"]));
  RETURN_IF_ERROR(in.status());
  Operations operations;
  RETURN_IF_ERROR(AddNodeTo(&operations, call, node, skip_update));
  if (in["Service"]) {
    RETURN_IF_ERROR(CompleteService(&service));
    if (!call.rights().Changes(call.store(), service)) return Denied();
    operations.push_back(Op(Verb::kSet, service));
  }
  const std::size_t first_check = operations.size();
  for (Check& check : checks) RETURN_IF_ERROR(AddCheckTo(&operations, call, std::move(check), service));
  if (operations.empty()) return call.Json("true");
  return call.Propose(operations, [first_check, name = node.name](Call& same, const Outcome& outcome) {
    if (outcome.failures.empty()) return same.Json("true");
    const Failure& first = outcome.failures[0];
    return Error(first.operation < first_check ? "failed inserting node: " + first.text
                                               : "failed inserting check: " + first.text + " on node " + Quote(name));
  });
}

template <class Record>
Status DeregisterPart(Call& call, const std::string& kind, const Record& part) {
  if (!call.rights().Changes(call.store(), Node{part.node})) {
    const Record* has = call.store().Find<Record>(KeyOf(part));
    if (has == nullptr) return Error("Unknown " + kind + " '" + part.id + "'");
    if (!call.rights().Changes(call.store(), *has)) return Denied();
  }
  return call.Write({Op(Verb::kDelete, part)}, Call::RespondTrue);
}

Status DeregisterFromCatalog(Call& call) {
  Input in(call.request.body);
  const std::string node = ParseName(in["Node"]), service = ParseName(in["ServiceID"]),
                    check = ParseName(in["CheckID"]);
  const std::string datacenter = in["Datacenter"].Text();
  RETURN_IF_ERROR(in.status());
  if (!datacenter.empty() && datacenter != call.options().datacenter) return Error("No path to datacenter");
  if (node.empty()) return Error("Must provide node");
  if (!service.empty()) return DeregisterPart(call, "service", Service{node, service});
  if (!check.empty()) return DeregisterPart(call, "check", Check{node, check});
  return call.rights().Changes(call.store(), Node{node}) ? call.Write({Op(Verb::kDelete, Node{node})}, Call::RespondTrue)
                                                         : Denied();
}

// ---- reading

Pairs WantedMeta(const Request& request) {
  Pairs wanted;
  for (const std::string& text : request.All("node-meta")) {
    const std::size_t colon = text.find(':');
    wanted.push_back({text.substr(0, colon), colon == text.npos ? "" : text.substr(colon + 1)});
  }
  return wanted;
}

// Newer clients ask so for what another cluster has exported to this one, which is nothing.
bool IsOfPeer(const Request& request) {
  return !request["peer"].empty();
}

Texts TopicsWithNodeMeta(const Request& request, std::string topic) {
  Texts topics{std::move(topic)};
  if (request.Has("node-meta")) topics.push_back(TopicOf(About::kNodes));
  return topics;
}

// Every list is one of instances, of which a part is shown: so all take ?node-meta=, ?filter= and ?near= alike.
using Shower = void (*)(Output&, const Instance&);
void WriteWithChecks(Output& out, const Instance& item) {
  WriteJson(out, item);
}

// `gather` returns only what the token may see.
Status RespondWithList(Call& call, const Texts& topics, Shower write_item, const std::function<std::vector<Instance>()>& gather) {
  const Result<Filter> filter = Filter::Of(call.request["filter"], Specimen(), write_item);
  if (!filter.ok() || call.Blocks(topics)) return filter.status();
  const Pairs meta = WantedMeta(call.request);
  std::vector<Instance> items;
  if (!IsOfPeer(call.request) && call.rights().ReadsAny(Resource::kNode)) items = gather();
  std::erase_if(items, [&](const Instance& item) { return item.node == nullptr || !HasAll(item.node->meta, meta); });
  const std::string& near = call.request["near"];
  SortByNearness(call.store(), near == "_agent" ? call.node() : near, &items);
  auto render = [items = std::move(items), filter = *filter, write_item](Output& out) {
    RETURN_IF_ERROR(filter.Prepare(out));
    out.Array();
    for (auto item = items.begin(); item != items.end() && !out.full(); ++item) {
      if (write_item == WriteWithChecks ? filter.Passes(*item, out) : filter.Passes(*item, write_item, out)) write_item(out, *item);
    }
    return Status();
  };
  return call.RenderJson(std::move(render), filter->queue());
}

Status ListNodes(Call& call) {
  const Shower write_item = [](Output& out, const Instance& item) { WriteJson(out, *item.node); };
  return RespondWithList(call, {TopicOf(About::kNodes)}, write_item, [&call] {
    std::vector<Instance> items;
    for (const Node& node : call.store().All<Node>()) {
      if (call.rights().Reads(Resource::kNode, node.name)) items.push_back({&node, nullptr, {}});
    }
    return items;
  });
}

Status ListInstances(Call& call, Shower write_item, bool only_passing) {
  return RespondWithList(call, {TopicOf(About::kService, call.request.name)}, write_item, [&] {
    if (!call.rights().SeesAnyInstance()) return std::vector<Instance>();
    TagMatcher tags;
    for (const std::string& tag : call.request.All("tag")) tags.Require(tag);
    CheckMatcher failing([](const Check* check) { return check->status != kPassing; });
    std::vector<Instance> items = InstancesOf(call.store(), call.request.name);
    std::erase_if(items, [&](const Instance& item) {
      return !call.rights().Sees(item) || !tags.Matches(*item.service) || (only_passing && failing.Matches(item));
    });
    return items;
  });
}

Status ListHealthOfService(Call& call) {
  const std::string& text = call.request["passing"];
  const Result<bool> passing = text.empty() ? call.request.Has("passing") : ParseSwitch(text);
  return passing.ok() ? ListInstances(call, WriteWithChecks, *passing) : BadRequest("Invalid value for ?passing");
}

Status ListChecks(Call& call, const Texts& topics, Store::Range<Check> checks, std::string_view status = "any") {
  const Shower write_item = [](Output& out, const Instance& item) { WriteJson(out, *item.checks[0], item.service); };
  return RespondWithList(call, topics, write_item, [&] {
    std::vector<Instance> items;
    for (const Check& check : checks) {
      if ((status == "any" || status == check.status) && call.rights().Sees(check))
        items.push_back({call.store().Find<Node>(Lower(check.node)), LinkedService(call.store(), check), {&check}});
    }
    return items;
  });
}

template <About kAbout, By kBy>
Status ListChecksOf(Call& call) {
  return ListChecks(call, {TopicOf(kAbout, call.request.name)},
                    call.store().Linked<Check>(kBy, Lower(call.request.name)));
}

Status ListChecksInState(Call& call) {
  return ListChecks(call, TopicsWithNodeMeta(call.request, TopicOf(About::kChecks)), call.store().All<Check>(),
                    call.request.name);
}

Status ListServiceNames(Call& call) {
  const Result<Filter> filter = Filter::Of(call.request["filter"], Specimen(), WriteCatalogService);
  if (!filter.ok() || call.Blocks(TopicsWithNodeMeta(call.request, TopicOf(About::kServices)))) return filter.status();
  if (IsOfPeer(call.request) || !call.rights().ReadsAny(Resource::kService)) return call.Json("{}");
  const Pairs meta = WantedMeta(call.request);
  std::vector<std::pair<const Node*, const Service*>> items;
  for (const Service& service : call.store().All<Service>()) {
    if (!call.rights().Reads(Resource::kService, service.name)) continue;
    const Node* node = call.store().Find<Node>(Lower(service.node));
    if (node != nullptr && HasAll(node->meta, meta)) items.emplace_back(node, &service);
  }
  auto render = [items = std::move(items), filter = *filter](Output& out) {
    constexpr std::uint64_t kWorkPerTagByte = 4;
    RETURN_IF_ERROR(filter.Prepare(out));
    std::map<std::string_view, std::set<std::string_view>> tags_by_name;
    for (const auto& [node, service] : items) {
      if (!out.Spend(service->name.size() + kWorkPerTagByte * service->tags.bytes())) return Status();
      if (!filter.Passes(Instance{node, service}, WriteCatalogService, out)) continue;
      std::set<std::string_view>& tags = tags_by_name[service->name];
      for (const std::string_view tag : service->tags) tags.insert(tag);
    }
    out.Object();
    for (const auto& [name, tags] : tags_by_name) out.Key(name).List({}, Texts(tags.begin(), tags.end()));
    return Status();
  };
  return call.RenderJson(std::move(render), filter->queue());
}

Status GetNodeWithServices(Call& call, bool as_list) {
  const auto write_item = [](Output& out, const Service& service) { WriteJson(out, service); };
  const Result<Filter> filter = Filter::Of(call.request["filter"], *Specimen().service, write_item);
  const std::string name = Lower(call.request.name);
  const Node* node = call.store().Find<Node>(name);
  if (node == nullptr) node = call.store().Linked<Node>(By::kName, name).first();
  Texts topics{TopicOf(About::kNode, node == nullptr ? name : node->name)};
  if (IsUuid(name)) topics.push_back(TopicOf(About::kNodes));
  if (!filter.ok() || call.Blocks(topics)) return filter.status();
  if (node == nullptr || IsOfPeer(call.request) || !call.rights().Reads(Resource::kNode, node->name))
    return call.Json(as_list ? R"({"Node":null,"Services":null})" : "null");
  const auto all = call.store().Linked<Service>(By::kNode, KeyOf(*node));
  const bool as_null = as_list && all.empty() && call.request["filter"].empty();
  std::vector<const Service*> services;
  for (const Service& service : all) {
    if (call.rights().Reads(Resource::kService, service.name)) services.push_back(&service);
  }
  auto render = [node, services = std::move(services), filter = *filter, write_item, as_list, as_null](Output& out) {
    RETURN_IF_ERROR(filter.Prepare(out));
    WriteJson(out.Object().Key("Node"), *node);
    as_null ? out.Raw("Services", "null") : as_list ? out.Array("Services") : out.Object("Services");
    for (const Service* service : services) {
      if (!out.full() && filter.Passes(*service, write_item, out)) WriteJson(as_list ? out : out.Key(service->id), *service);
    }
    return Status();
  };
  return call.RenderJson(std::move(render), filter->queue());
}

Status ListDatacenters(Call& call) {
  return call.Json(Output().List({}, {call.options().datacenter}));
}

// Who asks for a service's proxies is told the truth.
Status ListNoProxies(Call& call) {
  return call.Blocks(About::kService, call.request.name) ? Status() : call.Json("[]");
}

}  // namespace

Routes CatalogRoutes() {
  constexpr unsigned kList = Route::kDiscovery;
  constexpr const char* kService = "Missing service name";
  constexpr const char* kNode = "Missing node name";
  return {
      {"PUT", "/v1/catalog/register", RegisterInCatalog, Route::kBlind},
      {"PUT", "/v1/catalog/deregister", DeregisterFromCatalog, Route::kBlind},
      {"GET", "/v1/catalog/datacenters", ListDatacenters, Route::kLocal | Route::kOpen},
      {"GET", "/v1/catalog/nodes", ListNodes, kList},
      {"GET", "/v1/catalog/services", ListServiceNames, kList},
      {"GET", "/v1/catalog/service/", [](Call& call) { return ListInstances(call, WriteCatalogService, false); }, kList, kService},
      {"GET", "/v1/catalog/node/", [](Call& call) { return GetNodeWithServices(call, false); }, kList, kNode},
      {"GET", "/v1/catalog/node-services/", [](Call& call) { return GetNodeWithServices(call, true); }, kList, kNode},
      {"GET", "/v1/catalog/connect/", ListNoProxies, kList, kService},
      {"GET", "/v1/health/service/", ListHealthOfService, kList, kService},
      {"GET", "/v1/health/node/", ListChecksOf<About::kNodeChecks, By::kNode>, kList, kNode},
      {"GET", "/v1/health/checks/", ListChecksOf<About::kService, By::kName>, kList, kService},
      {"GET", "/v1/health/state/", ListChecksInState, kList, "Missing check state"},
      {"GET", "/v1/health/connect/", ListNoProxies, kList, kService},
      {"GET", "/v1/health/ingress/", ListNoProxies, kList, kService},
  };
}

}  // namespace quorate::frontend::consul
