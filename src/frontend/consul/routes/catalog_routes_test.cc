#include <gtest/gtest.h>

#include <string>
#include <tuple>

#include "base/testing/cost.h"
#include "frontend/consul/responses_testing.h"
#include "frontend/consul/routes/catalog_testing.h"

namespace quorate::frontend::consul {
namespace {

TEST(ConsulCatalogRoutesTest, DeregistrationNeedsTheLocalDatacenterAndTheRightToWriteTheRecord) {
  TestApi server;
  server.Apply({Op(Verb::kSet, Node{"a"}), Op(Verb::kSet, Service{"a", "web", "web"}),
                Op(Verb::kSet, Service{"a", "db", "db"}), Op(Verb::kSet, Check{"a", "disk"})});
  const std::string line = "PUT catalog/deregister";
  ExpectResponses(server,
                  {{line, R"({"Node":"a"})", "403 Permission denied"},
                   {line, R"({"Node":"a","ServiceID":"db"})", "403 Permission denied"},
                   {line, R"({"Node":"a","CheckID":"disk"})", "403 Permission denied"},
                   {line, R"({"Node":"a","CheckID":"x"})", "500 Unknown check 'x'"},
                   {line, R"({"Node":"a","ServiceID":"web"})", "200 true"}},
                  AddTokenWithRules(server, "web", R"(service "web" { policy = "write" })"));
  ExpectResponses(server, {{line, R"({"Node":"a","Datacenter":"mars"})", "500 No path to datacenter"},
                           {"GET catalog/services", "", R"(200 {"consul":[],"db":[]})"},
                           {line, R"({"Node":"a","Datacenter":"dc1"})", "200 true"},
                           {"GET catalog/services", "", R"(200 {"consul":[]})"}});
}

TEST(ConsulCatalogRoutesTest, ServiceListWithManyTagsIsMergedOffTheEventLoop) {
  TestApi server;
  const Strings tags = Numbered(20'000, std::string(40, 't') + "#");
  server.Apply({Op(Verb::kSet, Service{"n1", "web", "web", tags})});
  TestExchange list;
  const Cost on_loop = MeasureCost([&] {
    server.Open(&list, "GET catalog/services");
    server.member.executor.RunDue();
  });
  EXPECT_LT(on_loop.allocations, 1'000);  // Merging allocates once for each tag.
  EXPECT_EQ(server.background.size(), 1U);
  server.RunUntilIdle();
  EXPECT_EQ(Input(list.result.value().body)["web"].Items().size(), tags.size());
}

class ConsulCatalogApiTest : public ConsulCatalogFixture {
 protected:
  static constexpr char kRegister[] = "PUT catalog/register";
  static constexpr char kDeregister[] = "PUT catalog/deregister";

  ConsulCatalogApiTest() {
    Set(Node{"a", kSomeUuid, "host-a", "dc1", {}, {{"rack", "1:2"}, {"ssd", ""}}}, Node{"b", "", "host-b", "dc1"},
        Service{"a", "w1", "web", {"v1", "x"}}, Service{"b", "w2", "web", {"v2", "x"}}, Service{"a", "d", "db"},
        Check{.node = "a", .id = "disk", .status = kPassing},
        Check{.node = "a", .id = "http", .status = kWarning, .service_id = "w1"});
  }
};

TEST_F(ConsulCatalogApiTest, RegistrationStoresTheNodeTheServiceAndAllChecksWithDefaults) {
  UseRules("node c {policy=write} service api {policy=write}");
  Expect({{kRegister,
           R"({"Node":"c","Address":"h","Service":{"Service":"api"},"Check":{"CheckID":"1","Name":"x","Type":"own"},)"
           R"("Checks":[{"Name":"2","ServiceID":"api","Definition":{"TCP":"t","Interval":"1s"}}]})",
           "200 true"},
          {kRegister, R"({"Node":"c","Address":"moved","Check":{"Name":"3","ServiceID":"api"}})", "200 true"},
          {"GET catalog/service/api", "", R"(200 ..."Address":"moved","Datacenter":"dc1"..."ServiceID":"api"...)"}});
  EXPECT_EQ(Select("health/node/c", {"CheckID"}), "1 2 3");
  EXPECT_EQ(Select("health/node/c", {"Type"}), "own tcp ");
}

TEST_F(ConsulCatalogApiTest, SkipNodeUpdateAddsAMissingNodeAndKeepsAnExistingOne) {
  Expect({{kRegister, R"({"Node":"a","SkipNodeUpdate":true})", "200 true"},
          {kRegister, R"({"Node":"c","Address":"host-c","SkipNodeUpdate":true})", "200 true"}});
  EXPECT_EQ(Select("catalog/nodes", {"Address"}), "host-a host-b host-c 127.0.0.1");
}

TEST_F(ConsulCatalogApiTest, InvalidRegistrationIsRefusedAndStoresNothing) {
  const std::string node = R"({"Node":"c","Address":"h",)";
  Expect({{kRegister, "{}", "500 Must provide node"},
          {kRegister, R"({"Node":"c"})", "500 Must provide address if SkipNodeUpdate is not set"},
          {kRegister, node + R"("Datacenter":"mars"})", "500 No path to datacenter"},
          {kRegister, node + R"("Service":{"Service":"s","Kind":"connect-proxy"}})", "400 ...no service mesh..."},
          {kRegister, node + R"("Service":{"ID":"s"}})", "500 Must provide service name with ID"},
          {kRegister, node + R"("Check":{"Name":"k","Node":"a"}})", R"(500 check node "a" does not match node "c")"},
          {kRegister, node + R"("Check":{"Name":"k","ServiceID":"x"}})", "500 Unknown service 'x' for check 'k'"},
          {kRegister, R"({"Node":"n1","Address":"h","ID":")" + std::string(kSomeUuid) + "\"}",
           "500 failed inserting node: Error while renaming Node ID..."}});
  EXPECT_EQ(Select("catalog/nodes", {"Node"}), "a b n1");
  TestApi open([](Options& options, ApiContext&) { options.acl.enabled = false; });
  ExpectResponses(open, {{kRegister, node + R"("Check":{"Name":"k","ServiceID":"x"}})",
                          R"(500 failed inserting check: Missing service registration on node "c")"}});
}

TEST_F(ConsulCatalogApiTest, RegistrationWithoutNodeWriteSucceedsOnlyIfItLeavesTheNodeUnchanged) {
  UseRules("service web {policy=write}");
  const std::string unchanged = R"({"Node":"b","Address":"host-b")";
  const int proposals = server.member.group.proposals;
  Expect({{kRegister, R"({"Node":"c","SkipNodeUpdate":true})", kForbidden},
          {kRegister, R"({"Node":"b","Address":"moved"})", kForbidden},
          {kRegister, unchanged + R"(,"Service":{"Service":"db"}})", kForbidden},
          {kRegister, unchanged + R"(,"Check":{"Name":"k"}})", kForbidden},
          {kRegister, unchanged + "}", "200 true"}});
  EXPECT_EQ(server.member.group.proposals, proposals);
  Expect({{kRegister, R"({"Node":"b","SkipNodeUpdate":true,"Service":{"Service":"web"}})", "200 true"}});
  EXPECT_EQ(Stored<Service>("web", "b").name, "web");
}

TEST_F(ConsulCatalogApiTest, NodeWriteAllowsTheDeregistrationOfAnyRecordOfTheNode) {
  UseRules("node a {policy=write} service_prefix `` {policy=read}");
  Expect({{kDeregister, R"({"Node":"a","ServiceID":1})", kUndecodable},
          {kDeregister, R"({"ServiceID":"d"})", "500 Must provide node"},
          {kDeregister, R"({"Node":"a","ServiceID":"absent"})", "200 true"},
          {kDeregister, R"({"Node":"a","ServiceID":"d"})", "200 true"},
          {kDeregister, R"({"Node":"a","CheckID":"http"})", "200 true"}});
  EXPECT_EQ(Select("catalog/node/a", {"Services"}), "w1");
  EXPECT_EQ(Select("health/node/a", {"CheckID"}), "disk");
}

TEST_F(ConsulCatalogApiTest, ParametersNarrowAndOrderTheLists) {
  for (const auto& [target, field, expected] :
       {std::tuple{"catalog/nodes?node-meta=rack:1:2&node-meta=ssd", "Node", "a"},
        {"catalog/nodes?node-meta=rack&node-meta=ssd", "Node", ""},
        {"catalog/nodes?near=b", "Node", "b a n1"},
        {"catalog/nodes?near=_agent", "Node", "n1 a b"},
        {"catalog/nodes?filter=Node!=b", "Node", "a n1"},
        {"catalog/nodes?peer=other", "Node", ""},
        {"catalog/service/web?tag=x", "ServiceID", "w1 w2"},
        {"catalog/service/web?tag=x&tag=v2", "ServiceID", "w2"},
        {"health/state/any", "CheckID", "disk http serfHealth"},
        {"health/state/passing?node-meta=ssd", "CheckID", "disk"},
        {"health/checks/WEB", "CheckID", "http"}}) {
    EXPECT_EQ(Select(target, {field}), expected) << target;
  }
}

TEST_F(ConsulCatalogApiTest, HealthOfAServiceIsFilteredByItsChecks) {
  for (const auto& [query, expected] : {std::tuple{"", "w1 w2"},
                                        {"passing", "w2"},
                                        {"passing=1", "w2"},
                                        {"passing=false", "w1 w2"},
                                        {"passing=x", "400 Invalid value for ?passing"},
                                        {"filter=Checks.Status==warning", "w1"},
                                        {"filter=Checks.Status==passing", "w1"},
                                        {"filter=Checks.Status==critical", ""},
                                        {"filter=Checks+is+empty", "w2"},
                                        {"filter=Node.Node==b", "w2"}}) {
    EXPECT_EQ(Select(std::string("health/service/web?") + query, {"Service", "ID"}), expected) << query;
  }
  Set(Check{.node = "a", .id = "http", .status = kPassing, .service_id = "w1"});
  EXPECT_EQ(Select("health/service/web?passing", {"Service", "ID"}), "w1 w2");
}

TEST_F(ConsulCatalogApiTest, ServiceNamesHaveTheMergedTagsOfTheMatchingInstances) {
  Expect({{"GET catalog/services", "", R"(200 {"consul":[],"db":[],"web":["v1","v2","x"]})"},
          {"GET catalog/services?node-meta=ssd", "", R"(200 {"db":[],"web":["v1","x"]})"},
          {"GET catalog/services?filter=Node==b", "", R"(200 {"web":["v2","x"]})"},
          {"GET catalog/services?peer=other", "", "200 {}"}});
}

TEST_F(ConsulCatalogApiTest, ImportedRecordsAreNotListedBeforeTheirNode) {
  server.Apply({Op(Verb::kImport, Service{"c", "early", "early"}), Op(Verb::kImport, Check{"c", "early"})});
  EXPECT_EQ(Select("catalog/services"), "consul db web");
  Expect({{"GET health/node/c", "", "200 []"}});
}

TEST_F(ConsulCatalogApiTest, NodeIsFoundByNameOrIdWithItsServicesAsAMapOrAList) {
  Set(Node{"bare"});
  EXPECT_EQ(Select("catalog/node/A", {"Services"}), "d w1");
  EXPECT_EQ(Select("catalog/node/a?filter=Service==web", {"Services"}), "w1");
  EXPECT_EQ(Select(std::string("catalog/node-services/") + kSomeUuid, {"Services", "ID"}), "d w1");
  Expect({{"GET catalog/node/bare", "", R"(200 {"Node":{"ID":"","Node":"bare",...},"Services":{}})"},
          {"GET catalog/node-services/bare", "", R"(200 ...},"Services":null})"},
          {"GET catalog/node-services/bare?filter=Port==1", "", R"(200 ...},"Services":[]})"},
          {"GET catalog/node/absent", "", "200 null"},
          {"GET catalog/node/a?peer=other", "", "200 null"},
          {"GET catalog/node-services/absent", "", R"(200 {"Node":null,"Services":null})"}});
}

TEST_F(ConsulCatalogApiTest, ListsOmitUnreadableNodesAndServices) {
  UseRules("node a {policy=read} service web {policy=read}");
  EXPECT_EQ(Select("catalog/nodes", {"Node"}), "a");
  EXPECT_EQ(Select("catalog/services"), "web");
  EXPECT_EQ(Select("catalog/service/web", {"ServiceID"}), "w1");
  EXPECT_EQ(Select("catalog/node/a", {"Services"}), "w1");
  Expect({{"GET catalog/node/b", "", "200 null"}, {"GET health/service/db", "", "200 []"}});
  UseRules("node a {policy=read}");
  EXPECT_EQ(Select("health/state/any", {"CheckID"}), "disk");
  Expect({{"GET catalog/services", "", "200 {}"}, {"GET catalog/service/web", "", "200 []"}});
}

TEST_F(ConsulCatalogApiTest, InvalidFilterIsRefusedByEveryKindOfList) {
  const std::string long_pattern = "?filter=ID+matches+`(" + std::string(300, 'a') + "`";
  for (const std::string line :
       {"GET catalog/nodes", "GET catalog/services", "GET catalog/node/a", "GET agent/services"}) {
    Expect({{line + "?filter=X==1&index=999", "", R"(500 ...Selector "X" is not valid)"},
            {line + long_pattern, "", "500 ...Failed to compile regular expression..."}});
  }
}

TEST_F(ConsulCatalogApiTest, BlockingQueryIsWokenOnlyByChangesThatCanAffectIt) {
  std::string version;
  for (const auto& [target, expected] : {std::tuple{"catalog/nodes", "node "},
                                         {"catalog/services", "service "},
                                         {"catalog/services?node-meta=ssd", "node service "},
                                         {"catalog/services?filter=NodeMeta.rack==1", "node service "},
                                         {"health/checks/web?node-meta=ssd", "node service check"},
                                         {"catalog/node/b", "node service "},
                                         {"catalog/node/a", ""},
                                         {"catalog/service/db", ""},
                                         {"health/service/web", "node service check"},
                                         {"health/connect/web", "node service check"},
                                         {"health/node/b", "node check"},
                                         {"health/state/any", "check"},
                                         {"health/state/any?node-meta=ssd", "node check"}}) {
    version += 'v';
    std::string woken_by;
    if (IsWokenBy(target, Op(Verb::kSet, Node{"b", "", version}))) woken_by += "node ";
    if (IsWokenBy(target, Op(Verb::kSet, Service{"b", "w2", "web", {}, version}))) woken_by += "service ";
    if (IsWokenBy(target, Op(Verb::kSet, Check{"b", "disk", version}))) woken_by += "check";
    EXPECT_EQ(woken_by, expected) << target;
  }
}

TEST_F(ConsulCatalogApiTest, BlockingQueryByNodeIdFollowsTheNodeThatHasTheId) {
  const std::string target = std::string("catalog/node/") + kSomeUuid;
  EXPECT_TRUE(IsWokenBy(target, Op(Verb::kDelete, Service{"a", "d"})));
  EXPECT_TRUE(IsWokenBy(target, Op(Verb::kDelete, Node{"a"})));
  EXPECT_TRUE(IsWokenBy(target, Op(Verb::kSet, Node{"c", kSomeUuid})));
}

}  // namespace
}  // namespace quorate::frontend::consul
