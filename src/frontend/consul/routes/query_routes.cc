// Handlers for /v1/query.
#include "frontend/consul/call.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/coordinates.h"
#include "frontend/consul/routes/format.h"
#include "frontend/consul/routes/prepared_query.h"

namespace quorate::frontend::consul {
namespace {

// ACL rules apply only to named queries and templates. An unnamed query is protected by the secrecy of its id.
bool IsNamed(const PreparedQuery& query) {
  return !query.name.empty() || !query.template_type.empty();
}

bool CanList(const Rights& rights, const PreparedQuery& query) {
  return rights.CanWrite(Resource::kAcl) || (IsNamed(query) && rights.CanRead(Resource::kQuery, query.name));
}

Status AuthorizeWrite(const Call& call, const PreparedQuery& query) {
  return IsNamed(query) ? call.Authorize(AccessLevel::kWrite, Resource::kQuery, query.name) : Status();
}

Output& WriteQuery(Output& out, const Rights& rights, const PreparedQuery& query) {
  out.Object().Text("ID", query.id).Text("Name", query.name).Text("Session", query.session);
  out.Text("Token", query.token.empty() || rights.CanWrite(Resource::kAcl) ? query.token : kHiddenSecret);
  out.Object("Template")
      .Text("Type", query.template_type)
      .Text("Regexp", query.regexp)
      .Bool("RemoveEmptyTags", query.remove_empty_tags)
      .End();
  out.Object("Service").Text("Service", query.service);
  out.Object("Failover").Signed("NearestN", query.nearest_n).List("Datacenters", query.datacenters, "null").End();
  out.Bool("OnlyPassing", query.only_passing)
      .List("IgnoreCheckIDs", query.ignored_checks, "null")
      .Text("Near", query.near);
  out.List("Tags", query.tags, "null").Map("NodeMeta", query.node_meta).Map("ServiceMeta", query.service_meta);
  return out.Bool("Connect", false).End().Object("DNS").Text("TTL", query.dns_ttl).End().Indexes(query).End();
}

Status ValidateQuery(const PreparedQuery& query) {
  const auto invalid = [](const std::string& reason) { return Error("Invalid prepared query: " + reason); };
  if (!IsNamed(query) && query.session.empty()) return invalid("Must be bound to a session");
  if (query.token == kHiddenSecret)
    return invalid("Bad Token '<hidden>', it looks like a query definition with a redacted token was submitted");
  if (query.service.empty()) return invalid("Must provide a Service name to query");
  if (query.nearest_n < 0) return invalid("Bad NearestN '" + std::to_string(query.nearest_n) + "', must be >= 0");
  const Result<std::int64_t> ttl = ParseGoDuration(query.dns_ttl.empty() ? "0" : query.dns_ttl);
  if (!ttl.ok()) return invalid("Bad DNS TTL '" + query.dns_ttl + "': " + ttl.status().message());
  if (*ttl < 0) return invalid("DNS TTL '" + std::to_string(*ttl) + "', must be >=0");
  const Status filled = ValidateTemplate(query);
  return filled.ok() ? filled : Error("failed compiling template: " + filled.message());
}

Status AuthorizeReplace(const Call& call) {
  const PreparedQuery* old = call.store().Find<PreparedQuery>(Lower(call.request.name));
  return old == nullptr ? Error("Cannot modify non-existent prepared query: '" + call.request.name + "'")
                        : AuthorizeWrite(call, *old);
}

Status PutQuery(Call& call) {
  const bool is_create = call.request.name.empty();
  Input in(call.request.body);
  PreparedQuery query = ParseQuery(in.root());
  if (in["Service"]["Connect"].Bool()) return Unsupported("there is no service mesh: leave Connect out");
  RETURN_IF_ERROR(FinishRequest(in));
  if (is_create && !query.id.empty()) return Error("ID must be empty when creating a new prepared query");
  RETURN_IF_ERROR(AuthorizeWrite(call, query));
  if (!is_create) RETURN_IF_ERROR(AuthorizeReplace(call));
  RETURN_IF_ERROR(ValidateQuery(query));
  query.id = is_create ? NewUuid(call.api.group().random) : call.request.name;
  return call.Write({Op(Verb::kSet, query)}, is_create ? Call::RespondWithId(query.id) : Call::RespondEmpty);
}

Status DeleteQuery(Call& call) {
  RETURN_IF_ERROR(AuthorizeReplace(call));
  return call.Write({Op(Verb::kDelete, PreparedQuery{call.request.name})}, Call::RespondEmpty);
}

Status ListQueries(Call& call) {
  if (call.BlockIfUnchanged(TopicKind::kQueries)) return {};
  if (!call.rights().CanWrite(Resource::kAcl) && !call.rights().CanReadAny(Resource::kQuery))
    return call.SendJson("[]");
  std::vector<const PreparedQuery*> queries;
  for (const PreparedQuery& query : call.store().All<PreparedQuery>()) {
    if (CanList(call.rights(), query)) queries.push_back(&query);
  }
  return call.RenderArray(std::move(queries), [rights = call.shared_rights()](Output& out, const PreparedQuery* query) {
    WriteQuery(out, *rights, *query);
  });
}

std::string NearNode(const Call& call, const PreparedQuery& query) {
  const std::string& near = call.request["near"].empty() ? query.near : call.request["near"];
  if (near != "_ip") return near == "_agent" ? call.node() : near;
  const std::string peer = call.peer();
  for (const Node& node : call.store().All<Node>()) {
    if (node.address.size() >= peer.size()) continue;
    if (peer.starts_with(node.address + ":") || peer.starts_with("[" + node.address + "]")) return node.name;
  }
  return {};
}

Status ExecuteQuery(Call& call, const PreparedQuery& query) {
  const std::string& text = call.request["limit"];
  const Result<std::uint64_t> limit = ParseUnsigned(text.empty() ? "0" : text);
  if (!limit.ok()) return Error("Bad limit: strconv.Atoi: parsing " + Quote(text) + ": invalid syntax");
  const auto rights =
      call.api.acl_resolver().RightsOf(call.store(), query.token.empty() ? call.request.token : query.token);
  if (!rights.ok()) return rights.status();
  std::vector<Instance> found;
  if ((*rights)->CanSeeAnyInstance()) found = RunQuery(call.store(), query);
  std::erase_if(found, [&rights](const Instance& instance) { return !(*rights)->CanSee(instance); });
  for (std::size_t i = 1; i < found.size(); ++i) std::swap(found[i], found[call.api.group().random.Below(i + 1)]);
  if (!found.empty()) SortByDistance(call.store(), NearNode(call, query), &found);
  if (*limit != 0 && found.size() > *limit) found.resize(*limit);
  call.AddIndexHeaders(1);
  return call.RenderJson([found = std::move(found), service = query.service, ttl = query.dns_ttl,
                          datacenter = call.options().datacenter, known_leader = call.api.leaderless_ns() == 0,
                          consistency = call.request.consistency()](Output& out) {
    out.Object().Text("Service", service).Array("Nodes");
    for (auto instance = found.begin(); instance != found.end() && !out.full(); ++instance)
      WriteJson(out, *instance, EmptyTags::kNull);
    out.End().Object("DNS").Text("TTL", ttl).End().Text("Datacenter", datacenter).Number("Failovers", 0);
    WriteQueryMeta(out, known_leader, consistency);
    return Status();
  });
}

Status ExecuteOrExplain(Call& call, std::string_view name, bool execute) {
  const Result<const PreparedQuery*> stored = FindQuery(call.store(), name);
  if (!stored.ok()) return stored.status();
  if (!execute && !CanList(call.rights(), **stored)) return Denied();
  ASSIGN_OR_RETURN(const PreparedQuery query, FillTemplate(**stored, name));
  if (execute) return ExecuteQuery(call, query);
  Output out;
  WriteQuery(out.Object().Key("Query"), call.rights(), query);
  call.AddIndexHeaders(1);
  WriteQueryMeta(out, call.api.leaderless_ns() == 0, call.request.consistency());
  return call.SendJson(out);
}

Status GetQuery(Call& call) {
  const std::string_view name = call.request.name;
  if (name.ends_with("/execute") || name.ends_with("/explain"))
    return ExecuteOrExplain(call, name.substr(0, name.rfind('/')), name.ends_with("/execute"));
  RETURN_IF_ERROR(CheckIdLength("prepared query", name));
  const PreparedQuery* query = call.store().Find<PreparedQuery>(Lower(name));
  if (query == nullptr) return Status::NotFound("Query not found");
  if (IsNamed(*query) && !CanList(call.rights(), *query)) return Denied();
  return call.BlockIfUnchanged(TopicKind::kQueries)
             ? Status()
             : call.SendJson(WriteQuery(Output().Array(), call.rights(), *query));
}

}  // namespace

Routes QueryRoutes() {
  return {
      {"GET", "/v1/query", ListQueries, Route::kDiscovery},
      {"POST", "/v1/query", PutQuery},
      {"GET", "/v1/query/", GetQuery, Route::kDiscovery},
      {"PUT", "/v1/query/", PutQuery, 0, "Missing query ID"},
      {"DELETE", "/v1/query/", DeleteQuery, 0, "Missing query ID"},
  };
}

}  // namespace quorate::frontend::consul
