#include <gtest/gtest.h>

#include <set>
#include <string>

#include "frontend/consul/responses_testing.h"
#include "frontend/consul/routes/catalog_testing.h"

namespace quorate::frontend::consul {
namespace {

TEST(ConsulQueryRoutesTest, InvalidQueryIsRefusedAndNotStored) {
  TestApi server;
  const std::string invalid = "500 Invalid prepared query: ";
  ExpectResponses(
      server, {{"POST query", R"({"Name":"q"})", invalid + "Must provide a Service name to query"},
               {"POST query", R"({"Service":{"Service":"s"}})", invalid + "Must be bound to a session"},
               {"POST query", R"({"Name":"q","Token":"<hidden>"})",
                invalid + "Bad Token '<hidden>', it looks like a query definition with a redacted token was submitted"},
               {"POST query", R"({"Name":"q","Service":{"Service":"s","Failover":{"NearestN":-1}}})",
                invalid + "Bad NearestN '-1', must be >= 0"},
               {"POST query", R"({"Name":"q","Service":{"Service":"s"},"DNS":{"TTL":"-1ns"}})",
                invalid + "DNS TTL '-1', must be >=0"},
               {"POST query", R"({"ID":"x"})", "500 ID must be empty when creating a new prepared query"},
               {"PUT query/x", R"({"Name":"q"})", "500 Cannot modify non-existent prepared query: 'x'"},
               {"GET query", "", "200 []"}});
}

TEST(ConsulQueryRoutesTest, NearIpPutsTheNodeWithTheClientsAddressFirst) {
  TestApi server;
  for (const Node& node : {Node{"a", "", "192.0.2"}, Node{"b", "", "192.0.2.1"}, Node{"c", "", "192.0.2.10"}})
    server.Apply({Op(Verb::kSet, node), Op(Verb::kSet, Service{node.name, "web", "web"})});
  server.Apply({Op(Verb::kSet, PreparedQuery{.id = "id", .name = "q", .service = "web", .near = "_ip"})});
  const auto nearest = [&server](const std::string& parameters) {
    const net::HttpResponse response = server.RoundTrip("GET query/q/execute?limit=1" + parameters);
    return Input(response.body)["Nodes"].Items().at(0)["Node"]["Node"].Text();
  };
  for (int shuffle = 0; shuffle < 5; ++shuffle) EXPECT_EQ(nearest("") + nearest("&near=c"), "bc");
}

// Each of the nodes a, b and n1 has an instance of "web". The query "q" has the id kSomeUuid.
class ConsulQueryApiTest : public ConsulCatalogFixture {
 protected:
  ConsulQueryApiTest() {
    Set(Node{"a", "", "a-long-host-name.example"}, Node{"b", "", "192.0.2.1"}, Session{.id = "s", .node = "a"},
        PreparedQuery{.id = kSomeUuid, .name = "q", .service = "web", .dns_ttl = "5s"});
    for (const char* node : {"a", "b", "n1"}) Set(Service{node, "web", "web"});
  }
  // Returns the path of the new query.
  std::string Create(const std::string& body) {
    const net::HttpResponse response = server.RoundTrip("POST query", body, secret);
    EXPECT_EQ(response.status, 200) << response.body;
    return "query/" + Input(response.body)["ID"].Text();
  }
  std::string Execute(const std::string& query = {}) {
    return Select("query/q/execute?" + query, {"Nodes", "Node", "Node"});
  }

  const std::string path_of_q = std::string("query/") + kSomeUuid;
};

TEST_F(ConsulQueryApiTest, QueryIsReadAsWrittenUntilItIsReplacedOrDeleted) {
  const std::string fields =
      R"("Name":"t","Session":"s","Token":"x","Template":{"Type":"name_prefix_match","Regexp":"r",)"
      R"("RemoveEmptyTags":true},"Service":{"Service":"db","Failover":{"NearestN":2,"Datacenters":["d"]},)"
      R"("OnlyPassing":true,"IgnoreCheckIDs":["c"],"Near":"a","Tags":["v"],"NodeMeta":{"n":"1"},)"
      R"("ServiceMeta":{"s":"2"},"Connect":false},"DNS":{"TTL":"1s"})";
  const std::string path = Create("{" + fields + "}");
  Expect({{"GET " + path, "", R"(200 [{"ID":"...",)" + fields + R"(,"CreateIndex":...}])"},
          {"GET " + path + "/execute", "", "500 prepared query templates can only be resolved up by name, not by ID"},
          {"PUT " + path, R"({"ID":"ignored","Name":"new","Service":{"Service":"db"}})", "200 "},
          {"GET " + path, "", R"(200 ..."Name":"new"...)"},
          {"DELETE " + path, "", "200 "},
          {"GET " + path, "", "404 Query not found"},
          {"GET query/new/execute", "", "404 Query not found"},
          {"DELETE " + path, "", "500 Cannot modify non-existent prepared query..."}});
}

TEST_F(ConsulQueryApiTest, MalformedRequestIsRefused) {
  const std::string valid = R"({"Name":"n","Service":{"Service":"s"},)";
  Expect({{"POST query", valid + R"("Token":1})", kUndecodable},
          {"POST query", valid + R"("DNS":{"TTL":"x"}})", "500 Invalid prepared query: Bad DNS TTL 'x': ..."},
          {"POST query", valid + R"("Template":{"Type":"x"}})", "500 failed compiling template: Bad Template.Type 'x'"},
          {"GET query/q", "", "500 ...UUID must be 36 characters"},
          {"GET query/q/execute?limit=x", "", R"(500 Bad limit: strconv.Atoi: parsing "x": invalid syntax)"}});
}

TEST_F(ConsulQueryApiTest, WriteNeedsTheRightToBothTheOldAndTheNewName) {
  UseRules("query mine {policy=write} query q {policy=read}");
  const std::string mine = R"({"Name":"mine","Service":{"Service":"s"}})", path = Create(mine);
  Expect({{"PUT " + path, R"({"Name":"other"})", kForbidden},
          {"PUT " + path_of_q, mine, kForbidden},
          {"DELETE " + path_of_q, "", kForbidden},
          {"POST query", R"({"Template":{"Type":"name_prefix_match"}})", kForbidden}});
}

TEST_F(ConsulQueryApiTest, UnnamedQueryIsReadableByItsIdButOnlyAclWriteListsItAndShowsItsToken) {
  UseRules("");
  const std::string path = Create(R"({"Session":"s","Token":"x","Service":{"Service":"db"}})");
  EXPECT_EQ(Select(path, {"Token"}), "<hidden>");
  UseRules("query_prefix `` {policy=read}");
  EXPECT_EQ(Select("query", {"Service", "Service"}), "web");
  EXPECT_EQ(Select(path_of_q, {"Token"}), "");
  UseRules("acl=write");
  Expect({{"GET query", "", R"(200 ..."Token":"x"...)"}});
}

TEST_F(ConsulQueryApiTest, NamedQueryIsHiddenWithoutTheRightToReadIt) {
  for (const char* rules : {"", "query other {policy=read}"}) {
    UseRules(rules);
    Expect(
        {{"GET query", "", "200 []"}, {"GET " + path_of_q, "", kForbidden}, {"GET query/q/explain", "", kForbidden}});
  }
}

TEST_F(ConsulQueryApiTest, ExecutionUsesTheTokenOfTheQueryIfItHasOne) {
  UseRules("service web {policy=read} node b {policy=read}");
  EXPECT_EQ(Execute(), "b");
  const std::string limited = secret;
  secret = kAnonymousSecret;
  EXPECT_EQ(Execute(), "");
  Set(PreparedQuery{.id = kSomeUuid, .name = "q", .token = limited, .service = "web"});
  EXPECT_EQ(Execute(), "b");
  server.Apply({Op(Verb::kDelete, Token{limited})});
  Expect({{"GET query/q/execute", "", "403 ACL not found"}});
}

TEST_F(ConsulQueryApiTest, ExecutionShufflesTheInstancesAndAppliesTheLimitAfterSorting) {
  std::set<std::string> orders;
  for (unsigned seed = 0; seed < 40; ++seed) {
    server.random.draws = seed;
    orders.insert(Execute("limit=4"));
    EXPECT_EQ(Execute("near=_agent&limit=1"), "n1");
  }
  EXPECT_EQ(orders, (std::set<std::string>{"a b n1", "a n1 b", "b a n1", "b n1 a", "n1 a b", "n1 b a"}));
}

TEST_F(ConsulQueryApiTest, NearIpSkipsNodesWithLongerAddresses) {
  for (int shuffle = 0; shuffle < 10; ++shuffle) EXPECT_EQ(Execute("near=_ip&limit=1"), "b");
}

TEST_F(ConsulQueryApiTest, ExplainShowsTheFilledTemplateOrWhyItCannotBeFilled) {
  Set(PreparedQuery{.id = "1", .name = "t/", .template_type = "name_prefix_match", .service = "${name.suffix}"},
      PreparedQuery{.id = "2", .name = "bad", .template_type = "x"});
  EXPECT_EQ(Select("query/t/db/explain", {"Query", "Service", "Service"}), "db");
  Expect({{"GET query/bad/explain", "", "500 Bad Template.Type 'x'"}});
}

TEST_F(ConsulQueryApiTest, WithoutALeaderWritesFailAndStaleResultsReportThat) {
  Expect({{"GET query/q/execute", "",
           R"(200 {"Service":"web","Nodes":[..."Tags":null...],"DNS":{"TTL":"5s"},"Datacenter":"dc1","Failovers":0,)"
           R"("Index":0,"LastContact":0,"KnownLeader":true,"ConsistencyLevel":"leader"})"}});
  EXPECT_EQ(Select("query/q/explain", {"KnownLeader"}), "true");
  LoseLeader();
  for (const char* target : {"query/q/execute?stale", "query/q/explain?stale"}) {
    EXPECT_EQ(Select(target, {"KnownLeader"}), "false");
    EXPECT_EQ(ResponseHeader(Get(target), "X-Consul-Index"), "1");
  }
  Expect({{"PUT query/x", "{}", "500 No cluster leader"}, {"DELETE query/x", "", "500 No cluster leader"}});
}

TEST_F(ConsulQueryApiTest, BlockingReadIsWokenByAChangeOfTheQuery) {
  EXPECT_TRUE(IsWokenBy(path_of_q, Op(Verb::kSet, PreparedQuery{kSomeUuid, "renamed"})));
  EXPECT_TRUE(IsWokenBy("query", Op(Verb::kDelete, PreparedQuery{kSomeUuid})));
}

}  // namespace
}  // namespace quorate::frontend::consul
