// Runs every route and every operation at sizes N and 10N. The state and the requests grow in all dimensions at once,
// so any product of two sizes shows as quadratic growth.
#include "base/testing/cost.h"

#include <list>
#include <map>

#include "base/time_units.h"
#include "coord/consul/check_tags.h"
#include "coord/consul/indexes.h"
#include "frontend/consul/api_testing.h"
#include "frontend/consul/routes.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kN = 100;
constexpr std::size_t kTagsPerN = 50;  // Large enough that tags are linked at size N.
const std::string kId = "11111111-0000-4000-8000-000000000000";
const std::string kDoomedId = "22222222-0000-4000-8000-000000000000";
// With short ids, only the larger size would have keys that std::string allocates for.
const std::string kFatCheckPrefix = "check-of-the-fat-service-";

std::string RulesOfSize(std::size_t n) {
  return Repeated(n, "key_prefix `k#` { policy = `write` }", " ");
}

// The node has n pairs of metadata, n checks and n instances of "web".
void AddCatalog(std::size_t n, const std::string& node, Operations* all) {
  all->push_back(Op(Verb::kSet, Node{.name = node, .address = "192.0.2.7", .meta = NumberedPairs(n)}));
  for (const std::string& id : Numbered(n, "c#")) all->push_back(Op(Verb::kSet, Check{node, id, id, kPassing}));
  for (const std::string& id : Numbered(n, "w#")) all->push_back(Op(Verb::kSet, Service{node, id, "web", {id}}));
}

void AddFatService(std::size_t n, const std::string& node, Operations* all) {
  all->push_back(Op(Verb::kAdd, Node{.name = node, .address = "192.0.2.8"}));
  all->push_back(Op(Verb::kSet, Service{node, "fat", "fat", Numbered(kTagsPerN * n, "#")}));
  for (const std::string& id : Numbered(n, kFatCheckPrefix + "#")) {
    all->push_back(
        Op(Verb::kSet,
           Check{.node = node, .id = id, .status = kPassing, .service_id = "fat", .definition = {.ttl_ns = 1}}));
  }
}

// The token `secret` has n roles, which all link the same policy of n rules.
void AddAcls(std::size_t n, Operations* all) {
  all->push_back(Op(Verb::kSet, Policy{kId, "large", "", RulesOfSize(n)}));
  for (const std::string& id : Numbered(n, "a#")) {
    all->push_back(Op(Verb::kSet, Policy{id, id}));
    all->push_back(Op(Verb::kSet, Role{id, id, "", {{kId}}}));
    all->push_back(Op(Verb::kSet, Token{id, id, "", {{id}}, {id}, "client"}));
  }
  all->push_back(Op(Verb::kSet, Token{kId, "secret", "", {Numbered(n, "a#")}, Numbered(n, "a#")}));
  all->push_back(Op(Verb::kSet, Token{"legacy", "legacy", "", {}, {}, "client", Repeated(n, "key k# {policy=read}")}));
}

void AddQueries(std::size_t n, Operations* all) {
  PreparedQuery query{.template_type = "name_prefix_match", .service = "web"};
  for (const std::string& name : Numbered(n, "t#-")) {
    query.id = query.name = name;
    query.id += "id";
    all->push_back(Op(Verb::kSet, query));
  }
  for (const std::size_t size : {kN, n}) {
    const std::string number = std::to_string(size);
    all->push_back(Op(Verb::kSet, PreparedQuery{.id = "1" + number,
                                                .name = "web" + number,
                                                .service = "web",
                                                .tags = Numbered(size, "!x#"),
                                                .ignored_checks = Numbered(size, "c#"),
                                                .node_meta = NumberedPairs(size)}));
    all->push_back(Op(Verb::kSet, PreparedQuery{.id = "2" + number,
                                                .name = "fat" + number,
                                                .service = "fat",
                                                .tags = Numbered(size, "!x#"),
                                                .service_meta = {{"absent", "x"}}}));
  }
}

std::unique_ptr<TestApi> MakeServer(std::size_t n) {
  auto server = std::make_unique<TestApi>();
  Operations all;
  AddCatalog(n, "big", &all);
  AddFatService(n, "other", &all);
  AddAcls(n, &all);
  AddQueries(n, &all);
  all.push_back(Op(Verb::kSet, Session{.id = kId, .node = "big", .checks = Numbered(n, "c#")}));
  for (const std::string& id : Numbered(n, "s#")) {
    all.push_back(Op(Verb::kSet, Session{.id = id, .node = "big"}));
    all.push_back(Op(Verb::kLock, Entry{"k/" + id + "/x", id, 0, id}));
    all.push_back(Op(Verb::kSet, Node{.name = id, .address = "192.0.2.9"}));
    all.push_back(Op(Verb::kSet, Check{.node = id, .id = kSerfHealth, .status = kPassing, .run_by_agent = true}));
    all.push_back(Op(Verb::kSet, Note{kCoordinateNotePrefix + id, R"({"Vec":[1,2,3,4,5,6,7,8]})"}));
    all.push_back(Op(Verb::kSet, Service{"n1", id, "local", {id}}));
    all.push_back(Op(Verb::kSet, Check{"n1", id, id, kPassing}));
  }
  all.push_back(Op(Verb::kSet, Event{"e", "e", "", "", "s", "absent"}));
  EXPECT_TRUE(server->Apply(all).failures.empty());
  return server;
}

struct RouteCase {
  std::string line;
  std::string body = {};
  int status = 200;
  Operations setup = {};  // Applied before the request, and not measured.
  std::string token = TestApi::kMaster;
};
using RouteCases = std::vector<RouteCase>;

RouteCases KeyAndSessionCases(std::size_t n) {
  Operations tree, holder{Op(Verb::kSet, Session{.id = kDoomedId, .node = "big"})};
  for (const std::string& key : Numbered(n, "t/#")) tree.push_back(Op(Verb::kSet, Entry{key}));
  for (const std::string& key : Numbered(n, "h/#")) holder.push_back(Op(Verb::kLock, Entry{key, "", 0, kDoomedId}));
  const std::string letters(20 * n, 'a');
  return {
      {"GET kv/k/?recurse&pretty"},
      {"GET kv/k/?keys&separator=/"},
      {"GET kv/k/s1/x"},
      {"GET kv/k1",
       "",
       404,
       {Op(Verb::kSet, Policy{"p", "p", std::to_string(n)}), Op(Verb::kDelete, Policy{"p"})},
       "secret"},
      {"GET kv/long?keys&separator=" + letters + "b", "", 200, {Op(Verb::kSet, Entry{"long" + letters + letters})}},
      {"PUT kv/value", letters},
      {"DELETE kv/t/?recurse", "", 200, tree},
      {"PUT txn", "[" + Repeated(n, R"({"KV":{"Verb":"set","Key":"x#"}})") + "]"},
      {"PUT txn", R"([{"KV":{"Verb":"get-tree","Key":"k/"}}])"},
      {"PUT txn", "[" + Repeated(n, R"({"Check":{"Verb":"delete","Check":{"Node":"gone","CheckID":"c#"}}})") + "]"},
      {"PUT session/create", R"({"Node":"big","NodeChecks":[)" + Repeated(n, R"("c#")") + "]}"},
      {"PUT session/renew/" + kId},
      {"PUT session/destroy/" + kDoomedId, "", 200, holder},
      {"GET session/info/" + kId},
      {"GET session/node/big"},
      {"GET session/list"},
  };
}

RouteCases CatalogCases(std::size_t n) {
  Operations doomed{Op(Verb::kDelete, Node{"new"})}, passing;
  AddCatalog(n, "doomed", &doomed);
  AddFatService(n, "doomed", &doomed);
  for (const std::string& id : Numbered(n, "c#")) passing.push_back(Op(Verb::kSet, Check{"big", id, id, kPassing}));
  const std::string tags = Repeated(kTagsPerN * n, R"("")");
  return {
      {"PUT catalog/register",
       R"({"Node":"big","SkipNodeUpdate":true,"Checks":[)" + Repeated(n, R"({"Name":"c#","Status":"warning"})") + "]}",
       200, passing},
      {"PUT catalog/register", R"({"Node":"new","Address":"a","Service":{"Service":"s","Tags":[)" + tags +
                                   R"(]},"Checks":[)" + Repeated(n, R"({"Name":"c#","ServiceID":"s"})") + "]}"},
      {"PUT catalog/deregister", R"({"Node":"doomed"})", 200, doomed},
      {"GET catalog/datacenters"},
      {"GET catalog/nodes?near=s1&filter=Node+matches+`^s`"},
      {"GET catalog/services?filter=ServiceName+!=+x&node-meta=absent"},
      {"GET catalog/services"},
      {"GET catalog/service/web?tag=w1"},
      {"GET catalog/service/fat?" + Repeated(n / 5, "tag=#", "&")},
      {"GET catalog/node/big"},
      {"GET catalog/node-services/other?filter=x+not+in+Tags"},
      {"GET catalog/connect/web"},
      {"GET health/service/web?passing&tag=w1", "", 200, passing},
      {"GET health/service/fat?filter=Service.Port+==+1"},
      {"GET health/node/big"},
      {"GET health/checks/fat?node-meta=absent"},
      {"GET health/state/critical"},
      {"GET health/connect/web"},
      {"GET health/ingress/web"},
      {"PUT coordinate/update", R"({"Node":"s1","Coord":{"Vec":[1,2,3,4,5,6,7,8]}})"},
      {"GET coordinate/nodes"},
      {"GET coordinate/node/s1"},
      {"GET coordinate/datacenters"},
  };
}

RouteCases AgentCases(std::size_t n) {
  Operations fat{Op(Verb::kDelete, Service{"n1", "fat"})};
  AddFatService(n, "n1", &fat);
  const std::string registration = R"({"Name":"fat","Tags":[)" + Repeated(kTagsPerN * n, R"("")") + R"(],"Checks":[)" +
                                   Repeated(n, R"({"TTL":"1h"})") + "]}";
  return {
      {"PUT agent/service/register?replace-existing-checks", registration, 200, fat},
      {"PUT agent/service/maintenance/fat?enable=true"},
      {"PUT agent/check/register", R"({"Name":"ttl","TTL":"1h","ServiceID":"fat"})"},
      {"PUT agent/check/pass/ttl"},
      {"PUT agent/check/warn/ttl"},
      {"PUT agent/check/fail/ttl"},
      {"PUT agent/check/update/ttl", R"({"Status":"passing"})"},
      {"PUT agent/check/deregister/ttl", "", 200, {Op(Verb::kSet, Check{"n1", "ttl"})}},
      {"GET agent/service/fat"},
      {"PUT agent/service/deregister/fat", "", 200, fat},
      {"PUT agent/maintenance?enable=false"},
      {"GET agent/services?filter=Service+==+local"},
      {"GET agent/checks"},
      {"GET internal/agent/records"},
      {"GET internal/agent/rights"},
      {"PUT internal/agent/dns", "", 501},
      {"GET agent/health/service/id/s1"},
      {"GET agent/health/service/name/local?format=text"},
      {"GET agent/self"},
      {"GET agent/members"},
      {"GET agent/metrics"},
      {"PUT internal/agent/join", "", 400},
      {"PUT internal/agent/heartbeat", "", 400},
      {"PUT internal/agent/undefined/absent"},
      {"GET agent/version"},
      {"PUT agent/token/agent", "{}"},
      {"PUT agent/reload"},
      {"PUT agent/join/192.0.2.9"},
      {"PUT agent/force-leave/s1"},
      {"GET status/leader"},
      {"GET status/peers"},
      {"GET operator/raft/configuration"},
      {"DELETE operator/raft/peer?id=x", "", 500},
      {"POST operator/raft/transfer-leader", "", 501},
      {"GET operator/autopilot/health"},
      {"GET operator/autopilot/state"},
      {"GET operator/autopilot/configuration"},
  };
}

RouteCases AclCases(std::size_t n) {
  const std::string links = "[" + Repeated(n, R"({"ID":"a#"})") + "]";
  const std::string policy = R"({"Name":"new","Rules":")" + RulesOfSize(n) + "\"}";
  const std::string role = R"({"Name":"new","Policies":)" + links + "}";
  const std::string token = R"({"Policies":)" + links + R"(,"Roles":)" + links + "}";
  const std::string legacy = R"({"ID":"old","Rules":")" + Repeated(n, "key k# {policy=read}") + "\"}";
  const std::string levels = "key " + std::string(n, 'k') + " {policy=[" + Repeated(n, "read") + "]}";
  return {
      {"PUT acl/bootstrap", "", 403},
      {"GET acl/replication"},
      {"GET acl/policies"},
      {"PUT acl/policy/" + kDoomedId, policy, 200, {Op(Verb::kSet, Policy{kDoomedId, "new"})}},
      {"PUT acl/policy", policy, 500},  // The name is taken.
      {"GET acl/policy/" + kId},
      {"GET acl/policy/name/large"},
      {"DELETE acl/policy/" + kDoomedId, "", 200, {Op(Verb::kSet, Policy{kDoomedId, "new", "", RulesOfSize(n)})}},
      {"GET acl/roles?policy=" + kId},
      {"PUT acl/role/" + kDoomedId, role, 200, {Op(Verb::kSet, Role{kDoomedId, "new"})}},
      {"PUT acl/role", role, 500},
      {"GET acl/role/" + kDoomedId},
      {"GET acl/role/name/new"},
      {"DELETE acl/role/" + kDoomedId, "", 200, {Op(Verb::kSet, Role{kDoomedId, "new", "", {Numbered(n, "a#")}})}},
      {"GET acl/tokens"},
      {"PUT acl/token", token},
      {"PUT acl/token/" + kId + "/clone"},
      {"GET acl/token/self", "", 200, {}, "secret"},
      {"GET acl/token/" + kId},
      {"DELETE acl/token/" + kDoomedId},
      {"PUT acl/create", legacy},
      {"PUT acl/update", legacy},
      {"PUT acl/clone/legacy"},
      {"PUT acl/destroy/a0", "", 200, {Op(Verb::kSet, Token{"a0", "a0", std::string(n, 'd')})}},
      {"GET acl/info/a1"},
      {"GET acl/list"},
      {"POST acl/rules/translate", levels},
      {"GET acl/rules/translate/legacy"},
  };
}

// This server has no SignatureVerifier, so every login is refused.
RouteCases LoginCases(std::size_t n) {
  const std::string method = R"({"Name":"m","Type":"jwt","Config":{"JWKSURL":"http://keys","BoundAudiences":[)" +
                             Repeated(n, R"("a#")") + "]}}";
  const std::string rule =
      R"({"AuthMethod":"m","BindType":"role","BindName":"r","Description":")" + std::string(n, 'd') + "\"}";
  Operations owned{Op(Verb::kAdd, AuthMethod{"m"}), Op(Verb::kSet, BindingRule{.id = kDoomedId, .auth_method = "m"})};
  for (const std::string& id : Numbered(n, "m#")) {
    owned.push_back(Op(Verb::kSet, BindingRule{.id = id, .auth_method = "m"}));
    owned.push_back(Op(Verb::kSet, Token{.id = id, .secret = id, .auth_method = "m"}));
  }
  return {
      {"PUT acl/auth-method", method},
      {"PUT acl/auth-method/m", method},
      {"GET acl/auth-methods"},
      {"GET acl/auth-method/m"},
      {"PUT acl/binding-rule", rule, 200, owned},
      {"PUT acl/binding-rule/" + kDoomedId, rule},
      {"GET acl/binding-rules?authmethod=m"},
      {"GET acl/binding-rule/" + kDoomedId},
      {"DELETE acl/binding-rule/" + kDoomedId, "", 200, owned},
      {"POST acl/login", R"({"AuthMethod":"m","BearerToken":"e30.e30.)" + std::string(n, 'A') + "\"}", 403},
      {"POST acl/logout", "", 200, owned, "m0"},
      {"DELETE acl/auth-method/m", "", 200, owned},
      {"GET acl/templated-policies"},
      {"GET acl/templated-policy/name/builtin/service"},
      {"POST acl/templated-policy/preview/builtin/service", R"({"Name":"web"})"},
  };
}

RouteCases OtherCases(std::size_t n) {
  const std::string query = R"({"Name":"new","Template":{"Type":"name_prefix_match"},"Service":{"Service":")" +
                            Repeated(n, "${name.full}") + "\"}}";
  const Operations stored{Op(Verb::kSet, PreparedQuery{.id = kDoomedId, .name = "new"})};
  Operations imports;
  AddCatalog(n, "imported", &imports);
  Operations erasures = imports;
  for (Operation& operation : imports) operation.verb = Verb::kImport;
  for (Operation& operation : erasures) operation.verb = Verb::kErase;
  return {
      {"GET query"},
      {"PUT query/" + kDoomedId, query, 200, stored},
      {"POST query", query, 500},  // The name is taken.
      {"GET query/" + kDoomedId},
      {"DELETE query/" + kDoomedId, "", 200, stored},
      {"GET query/t1-x/explain"},
      {"GET query/web" + std::to_string(n) + "/execute?limit=1&near=_ip"},
      {"GET query/fat" + std::to_string(n) + "/execute"},
      {"PUT event/fire/plain"},
      {"GET event/list"},
      {"GET snapshot"},
      {"PUT snapshot", std::string(n, 'x'), 500},  // Its operations are measured below.
      {"GET quorate/import"},
      {"PUT quorate/import", EncodeOperations(imports).operations, 200, erasures},
      {"PUT quorate/import", EncodeOperations(erasures).operations, 200, imports},
  };
}

// The cases run in this order, and some rely on the writes of earlier ones.
RouteCases AllCases(std::size_t n) {
  RouteCases all;
  for (const RouteCases& cases :
       {KeyAndSessionCases(n), CatalogCases(n), AgentCases(n), AclCases(n), LoginCases(n), OtherCases(n)})
    all.insert(all.end(), cases.begin(), cases.end());
  return all;
}

class ConsulCostTest : public testing::Test {
 protected:
  static TestApi& ServerOfSize(std::size_t n) {
    static std::map<std::size_t, std::unique_ptr<TestApi>> servers;
    std::unique_ptr<TestApi>& server = servers[n];
    if (server == nullptr) server = MakeServer(n);
    return *server;
  }
};

TEST_F(ConsulCostTest, EveryRouteHasACostCase) {
  const RouteCases cases = AllCases(1);
  for (const Routes& routes :
       {KvRoutes(), TxnRoutes(), SessionRoutes(), CatalogRoutes(), AgentRoutes(), LivenessRoutes(), ClusterRoutes(),
        CoordinateRoutes(), EventRoutes(), QueryRoutes(), AclRoutes(), AuthMethodRoutes(), LoginRoutes(),
        TemplatedPolicyRoutes(), LegacyAclRoutes(), SnapshotRoutes()}) {
    for (const Route& route : routes) {
      if (route.method.empty()) continue;  // Such routes only respond with status 501.
      const std::string line = std::string(route.method) + " " + std::string(route.path.substr(4));
      const auto covers_route = [&line](const RouteCase& route_case) {
        return line.ends_with('/') ? route_case.line.starts_with(line)
                                   : route_case.line.substr(0, route_case.line.find('?')) == line;
      };
      EXPECT_TRUE(std::ranges::any_of(cases, covers_route)) << line;
    }
  }
}

TEST_F(ConsulCostTest, UnauthorizedRequestCostIsIndependentOfStateSize) {
  for (const RouteCase& route_case : AllCases(kN)) {
    EXPECT_TRUE(CostStaysFlat(kN, [&route_case](std::size_t n) {
      TestApi& server = ServerOfSize(n);
      const int proposals = server.member.group.proposals;
      const Cost cost =
          MeasureCost([&] { EXPECT_NE(server.RoundTrip(route_case.line, route_case.body, "").status, 0); });
      EXPECT_EQ(server.member.group.proposals, proposals) << route_case.line.substr(0, 80);
      return cost;
    })) << route_case.line.substr(0, 80);
  }
}

TEST_F(ConsulCostTest, EveryRouteCostIsLinearInRequestAndDataSize) {
  const std::map<std::size_t, RouteCases> cases{{kN, AllCases(kN)}, {10 * kN, AllCases(10 * kN)}};
  for (std::size_t i = 0; i < cases.at(kN).size(); ++i) {
    SCOPED_TRACE(cases.at(kN)[i].line.substr(0, 80));
    EXPECT_TRUE(CostGrowsLinearly(kN, [&](std::size_t n) {
      TestApi& server = ServerOfSize(n);
      const RouteCase& route_case = cases.at(n)[i];
      EXPECT_TRUE(server.Apply(route_case.setup).failures.empty());
      // Otherwise the request that fills the write buffer would pay for the rows of earlier ones.
      server.member.machine->FlushAll([](const Status& status) { EXPECT_TRUE(status.ok()); });
      server.RunUntilIdle();
      server.api.shared_answers() = {};  // A repeated measurement must render its list again.
      net::HttpResponse response;
      const Cost cost =
          MeasureCost([&] { response = server.RoundTrip(route_case.line, route_case.body, route_case.token); });
      EXPECT_EQ(response.status, route_case.status) << response.body.substr(0, 200);
      return cost;
    }));
  }
}

Cost CostOfApplying(std::size_t n, const Operations& operations) {
  TestApi server;
  Operations all;
  AddCatalog(n, "big", &all);
  AddFatService(n, "big", &all);
  for (const std::string& id : Numbered(n, "s#")) {
    all.push_back(Op(Verb::kSet, Session{.id = id, .node = "big", .checks = {"c0", kFatCheckPrefix + "0"}}));
    all.push_back(Op(Verb::kLock, Entry{id, id, 0, id}));
  }
  EXPECT_TRUE(server.Apply(all).failures.empty());
  server.member.clock.now_ns += kSecond;
  return MeasureCost([&] { EXPECT_TRUE(server.Apply(operations).failures.empty()); });
}

TEST_F(ConsulCostTest, InternalOperationCostIsLinearInDataSize) {
  const std::map<std::string, std::function<Operation(const std::string& number)>> operations{
      {"report",
       [](auto& number) {
         return Op(Verb::kReport, Check{"big", "c" + number, "", kCritical});
       }},
      {"renew",
       [](auto& number) {
         return Op(Verb::kRenew, Check{"big", kFatCheckPrefix + number});
       }},
      {"expire",
       [](auto& number) {
         return Op(Verb::kExpire, Timer{TimerName(TimerKind::kCheck, NodeScopedKey("big", kFatCheckPrefix + number))});
       }},
      {"set node", [](auto& number) { return Op(Verb::kSet, Node{.name = "big", .address = number}); }},
      {"unlock",
       [](auto& number) {
         return Op(Verb::kUnlock, Entry{"s" + number, "", 0, "s" + number});
       }},
      {"restore",
       [](auto& number) {
         return number == "0" ? Op(Verb::kClear, TopicMark())
                              : Op(Verb::kImport, Entry{number, std::string(2'000, 'v')});
       }},
  };
  for (const auto& [name, make] : operations) {
    EXPECT_TRUE(CostGrowsLinearly(kN, [&make = make](std::size_t n) {
      Operations list;
      for (const std::string& number : Numbered(n, "#")) list.push_back(make(number));
      return CostOfApplying(n, list);
    })) << name;
  }
}

TEST_F(ConsulCostTest, DeletingATreeWakesManyPrefixQueriesInLinearTime) {
  EXPECT_TRUE(CostGrowsLinearly(kN, [](std::size_t n) {
    TestApi server;
    const std::string stem(10 * kN, 'a');
    Operations tree;
    for (const std::string& key : Numbered(n, stem + "#")) tree.push_back(Op(Verb::kSet, Entry{key}));
    server.Apply(tree);
    std::list<TestExchange> queries(n);
    std::size_t length = 0;
    for (TestExchange& query : queries) server.Open(&query, "GET kv/" + stem.substr(0, length++) + "b?keys&index=999");
    server.RunUntilIdle();
    EXPECT_EQ(server.api.blocked_count(), n);
    return MeasureCost([&] { server.Apply({Op(Verb::kDeleteTree, Entry{"a"})}); });
  }));
}

// Below kLinkedTagsLevel, a log entry stores the tags once for each check. Applying the entry must not need much more
// memory than those rows.
TEST_F(ConsulCostTest, EntryBelowLinkedTagsLevelUsesMemoryProportionalToItsRows) {
  host::TestMember member(coord::kFeatureLevelMin);
  member.RaiseLevel(kLinkedTagsLevel - 1);  // As if it replayed an old log.
  const Strings tags(15'000);
  Operations all{Op(Verb::kSet, Node{"n1"}), Op(Verb::kSet, Service{"n1", "fat", "fat", tags})};
  for (const std::string& id : Numbered(40, "c#"))
    all.push_back(Op(Verb::kRedefine, Check{.node = "n1", .id = id, .service_id = "fat"}));
  const Cost cost = MeasureCost([&] { member.group.ApplyCommand(coord::EncodeCommand({{}, EncodeOperations(all)})); });
  const auto check = member.machine->consul().store().Find<Check>(NodeScopedKey("n1", "c39"));
  ASSERT_TRUE(check);
  EXPECT_EQ(check->service_tags, PackedStrings(tags));
  EXPECT_LT(cost.peak_bytes, 12 * 40 * 15'000);
}

TEST_F(ConsulCostTest, FilterOnChecksHoldsOneCheckAtATime) {
  const auto peak_at = [](std::size_t checks) {
    TestApi server;
    Operations all{Op(Verb::kSet, Service{"n1", "fat", "fat", Strings(5'000)})};
    for (const std::string& id : Numbered(checks, "c#"))
      all.push_back(Op(Verb::kSet, Check{.node = "n1", .id = id, .service_id = "fat"}));
    server.Apply(all);
    return MeasureCost(
               [&] { EXPECT_EQ(server.RoundTrip("GET health/service/fat?filter=x+in+Checks.ServiceTags").body, "[]"); })
        .peak_bytes;
  };
  const std::int64_t small_peak = peak_at(4);
  EXPECT_LE(peak_at(40), 2 * small_peak);
}

TEST_F(ConsulCostTest, ExpensivePatternsCostTheEventLoopNoMoreThanCheapOnes) {
  EXPECT_TRUE(CostStaysFlat(20, [](std::size_t patterns) {
    TestApi server;
    server.Apply({Op(Verb::kSet, Service{.node = "n1", .id = "a", .name = "a", .address = std::string(5'000, '0')})});
    const std::string filter = Repeated(patterns, "ServiceAddress matches `(.?){300}[0-7].{20}z`", " or ");
    // The length of the filter is the same at both sizes.
    const std::string padding = Repeated(200 - patterns, "ServiceAddress == `(.?){300}[0-7].{20}z`", " or ");
    TestExchange exchange;
    const std::string line =
        "GET catalog/services?filter=" + EscapeUrl(filter + (padding.empty() ? "" : " or ") + padding);
    const Cost cost = MeasureCost([&] {
      server.Open(&exchange, line);
      server.member.executor.RunDue();
    });
    EXPECT_EQ(server.background.size(), 1U);
    return cost;
  }));
}

}  // namespace
}  // namespace quorate::frontend::consul
