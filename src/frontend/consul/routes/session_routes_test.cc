#include <gtest/gtest.h>

#include <string>

#include "frontend/consul/responses_testing.h"

namespace quorate::frontend::consul {
namespace {

class ConsulSessionRoutesTest : public testing::Test {
 protected:
  ConsulSessionRoutesTest() {
    server.Apply({Op(Verb::kSet, Node{"n2"}), Op(Verb::kSet, Check{"n1", "c", "c", kPassing}),
                  Op(Verb::kSet, Session{on_n1, "", "n1"}), Op(Verb::kSet, Session{on_n2, "", "n2"})});
  }
  Strings IdsAt(const std::string& path, const std::string& token = TestApi::kMaster) {
    return FieldOfEachItem(server.RoundTrip("GET session/" + path, "", token), "ID");
  }

  const std::string on_n1 = std::string(36, 'a'), on_n2 = std::string(36, 'b');
  TestApi server;
};

TEST_F(ConsulSessionRoutesTest, NewSessionHasConsulsDefaultsForAbsentFields) {
  for (const auto& [body, fields] :
       Pairs{{"", R"("Node":"n1","LockDelay":15000000000,"Behavior":"release","TTL":"","NodeChecks":["serfHealth"],)"},
             {R"({"LockDelay":0,"Behavior":"delete","TTL":"0s"})", R"("LockDelay":0,"Behavior":"delete","TTL":"0s",)"},
             {R"({"LockDelay":999,"Behavior":"release","TTL":"10s"})", R"("LockDelay":999000000000,)"},
             {R"({"LockDelay":1000,"TTL":"24h"})", R"("LockDelay":1000,)"},
             {R"({"Node":"n2","Checks":[]})", R"("Node":"n2",..."NodeChecks":[],)"},
             {R"({"Checks":["c"]})", R"("NodeChecks":["serfHealth"],"ServiceChecks":null,"Checks":["c"],)"},
             {R"({"NodeChecks":["c"],"Checks":["serfHealth"]})",
              R"("NodeChecks":["c"],"ServiceChecks":null,"CreateIndex")"},
             {R"({"NodeChecks":[],"Checks":["c"]})", R"("NodeChecks":[],"ServiceChecks":null,"CreateIndex")"}}) {
    const std::string id = Input(server.RoundTrip("PUT session/create", body).body)["ID"].Text();
    ExpectResponses(server, {{"GET session/info/" + id, "", "200 [{..." + fields + "...}]"}});
  }
}

TEST_F(ConsulSessionRoutesTest, InvalidRequestIsRefused) {
  const std::string line = "PUT session/create";
  ExpectResponses(server,
                  {{line, "{", "400 Request decode failed: ..."},
                   {line, R"({"Behavior":"x"})", "500 Invalid Behavior setting 'x'"},
                   {line, R"({"TTL":"x"})", R"(500 Session TTL 'x' invalid: time: invalid duration "x")"},
                   {line, R"({"TTL":"9s"})", "500 Invalid Session TTL '9000000000', must be between [10s=24h0m0s]"},
                   {line, R"({"TTL":"24h1ns"})", "500 Invalid Session TTL..."},
                   {line, R"({"TTL":"-1m"})", "500 Invalid Session TTL..."},
                   {line, R"({"Node":"none"})", "500 Missing node registration"}});
  for (const std::string& route : Strings{"GET session/info/", "PUT session/renew/", "PUT session/destroy/"})
    ExpectResponses(server, {{route, "", "400 Missing session"}, {route + "a", "", "500 ...must be 36 characters"}});
}

TEST_F(ConsulSessionRoutesTest, ListsSelectByNodeOrIdAndShowOnlyReadableSessions) {
  EXPECT_EQ(IdsAt("list"), (Strings{on_n1, on_n2}));
  EXPECT_EQ(IdsAt("node/N2"), Strings{on_n2});
  EXPECT_EQ(IdsAt("info/" + std::string(36, 'A')), Strings{on_n1});
  EXPECT_EQ(IdsAt("list", AddTokenWithRules(server, "t", R"(session "n2" { policy = "read" })")), Strings{on_n2});
  EXPECT_EQ(IdsAt("list", ""), Strings());
}

TEST_F(ConsulSessionRoutesTest, ChangeNeedsTheWriteRightOnTheNodeOfTheSession) {
  const std::string token =
      AddTokenWithRules(server, "t", R"(session "n1" { policy = "read" } session "n2" { policy = "write" })");
  for (const std::string& path : Strings{"create", "renew/" + on_n1, "destroy/" + on_n1})
    ExpectResponses(server, {{"PUT session/" + path, "", "403 Permission denied"}}, token);
  ExpectResponses(server,
                  {{"PUT session/renew/" + on_n2, "", R"(200 [{"ID":")" + on_n2 + "...}]"},
                   {"PUT session/destroy/" + on_n2, "", "200 true"}},
                  token);
  EXPECT_EQ(IdsAt("list"), Strings{on_n1});
}

// Without ACLs there is no read barrier, so the member may not know a new session yet.
TEST_F(ConsulSessionRoutesTest, ChangeOfAnUnknownSessionIsProposedOnlyWithoutAcls) {
  for (const bool acls : {true, false}) {
    TestApi empty([acls](Options& options, ApiContext&) { options.acl.enabled = acls; });
    const int proposals = empty.member.group.proposals;
    ExpectResponses(empty, {{"PUT session/renew/" + on_n1, "", "404 Session id '" + on_n1 + "' not found"},
                            {"PUT session/destroy/" + on_n1, "", "200 true"}});
    EXPECT_EQ(empty.member.group.proposals - proposals, acls ? 0 : 2);
  }
}

TEST_F(ConsulSessionRoutesTest, ReadAtTheCurrentIndexBlocksUntilItsSessionsChange) {
  const std::string query = "?index=" + ResponseHeader(server.RoundTrip("GET session/list"), "X-Consul-Index");
  TestExchange list, info;
  server.Open(&list, "GET session/list" + query);
  server.Open(&info, "GET session/info/" + on_n1 + query);
  server.RoundTrip("PUT session/destroy/" + on_n2);
  EXPECT_EQ(FieldOfEachItem(list.result.value(), "ID"), Strings{on_n1});
  EXPECT_FALSE(info.result);
  server.RoundTrip("PUT session/destroy/" + on_n1);
  EXPECT_EQ(StatusAndBody(info.result.value()), "200 []");
}

}  // namespace
}  // namespace quorate::frontend::consul
