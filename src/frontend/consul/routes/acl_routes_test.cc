#include <gmock/gmock.h>

#include <algorithm>
#include <string>
#include <vector>

#include "coord/consul/indexes.h"
#include "frontend/consul/responses_testing.h"
#include "frontend/consul/routes.h"
#include "frontend/consul/rules.h"

namespace quorate::frontend::consul {
namespace {

TEST(ConsulAclRoutesTest, BodyWithAFieldOfTheWrongTypeIsRefusedAndStoresNothing) {
  TestApi server;
  const int proposals = server.member.group.proposals;
  for (const std::string& kind : Strings{"Policy", "Role", "Token"}) {
    EXPECT_THAT(StatusAndBody(server.RoundTrip("PUT acl/" + Lower(kind), R"({"Name":"a","Description":1})")),
                testing::StartsWith("400 Bad request: " + kind + " decoding failed: json: cannot unmarshal number"));
  }
  EXPECT_EQ(server.member.group.proposals, proposals);
}

TEST(ConsulAclRoutesTest, InvalidChangeOfAPolicyOrRoleIsRefused) {
  TestApi server;
  const std::string management = std::string("PUT acl/policy/") + kManagementPolicy;
  ExpectResponses(server,
                  {{"PUT acl/policy/p", R"({"ID":"q"})", "400 Bad request: Policy ID in URL and payload do not match"},
                   {"PUT acl/role/r", R"({"Name":"a"})", "500 cannot find role r"},
                   {"PUT acl/role", "{}", "500 Invalid Role: no Name is set"},
                   {"PUT acl/role", R"({"Name":"a","Policies":[{"ID":"p"}]})", R"(500 No such ACL policy with ID "p")"},
                   {"PUT acl/role", R"({"Name":"a","NodeIdentities":[{"NodeName":"n"}]})",
                    "500 Node identity is missing the datacenter field"},
                   {management, R"({"Name":"a"})",
                    "500 Changing the Rules for the builtin global-management policy is not permitted"}});
}

TEST(ConsulAclRoutesTest, UpdateOfATokenCannotChangeItsImmutableFields) {
  TestApi server;
  server.Apply({Op(Verb::kSet, Token{.id = "t", .secret = "s", .created_ns = 5, .expires_ns = 9'000'000'000})});
  const std::string line = "PUT acl/token/t";
  ExpectResponses(
      server, {{line, R"({"AccessorID":"u"})", "400 Bad request: Token Accessor ID in URL and payload do not match"},
               {"PUT acl/token/u", "{}", R"(500 Cannot find token "u")"},
               {line, R"({"SecretID":"x"})", "500 Changing a tokens SecretID is not permitted"},
               {line, R"({"Local":true})", "500 cannot toggle local mode of t"},
               {line, R"({"ExpirationTTL":"1h"})", "500 Cannot change expiration time of t"},
               {line, R"({"ExpirationTime":"1970-01-01T00:00:08Z"})", "500 Cannot change expiration time of t"},
               {line, R"({"AuthMethod":"m"})", "500 Cannot change AuthMethod of t"},
               {line, R"({"Rules":"x"})", "500 Rules cannot be specified for this token"}});
  EXPECT_EQ(server.RoundTrip(line, R"({"SecretID":"s","ExpirationTime":"1970-01-01T00:00:09Z"})").status, 200);
  EXPECT_THAT(server.RoundTrip(line, R"({"Description":"new"})").body,
              testing::StartsWith(R"({"AccessorID":"t","SecretID":"s","Description":"new","Local":false,)"
                                  R"("ExpirationTime":"1970-01-01T00:00:09Z",)"
                                  R"("CreateTime":"1970-01-01T00:00:00.000000005Z")"));
}

// Sends a request for the record "x" to `route` with each kind of token that lacks the right, and with one that has it.
void ExpectOnlyAclRightAdmits(const Route& route, bool needs_write) {
  const std::string line =
      std::string(route.method).append(" ").append(route.path.substr(4)).append(route.path.ends_with('/') ? "x" : "");
  const std::string body = line == "PUT acl/update" ? R"({"ID":"x"})" : "{}", denied = "403 Permission denied";
  TestApi server;
  server.Apply({Op(Verb::kSet, Token{.id = "legacy", .secret = "x", .legacy_type = "client"})});
  std::vector<Rule> other_rights = ManagementRules();
  std::erase_if(other_rights, [](const Rule& rule) { return rule.resource == Resource::kAcl; });
  const std::string reader = AddTokenWithRules(server, "reader", R"(acl = "read")");
  const std::string writer = AddTokenWithRules(server, "writer", R"(acl = "write")");
  Strings refused{"", AddTokenWithRules(server, "other", FormatRules(other_rights))};
  if (needs_write) refused.push_back(reader);
  const int proposals = server.member.group.proposals;
  for (const std::string& token : refused) ExpectResponses(server, {{line, body, denied}}, token);
  ExpectResponses(server, {{line, body, "403 ACL not found"}}, "unknown");
  EXPECT_EQ(server.member.group.proposals, proposals) << line;
  EXPECT_NE(StatusAndBody(server.RoundTrip(line, body, needs_write ? writer : reader)), denied) << line;
}

// The test walks the route tables, so a new route must either check the right or be listed here.
TEST(ConsulAclRoutesTest, EveryRouteThatManagesAclsRefusesATokenWithoutTheAclRight) {
  const Strings need_no_right{"/v1/acl/bootstrap", "/v1/acl/replication", "/v1/acl/token/self", "/v1/acl/info/"};
  const Strings reveal_secrets{"/v1/acl/list", "/v1/snapshot", "/v1/quorate/import"};
  for (const Routes& routes :
       {AclRoutes(), AuthMethodRoutes(), TemplatedPolicyRoutes(), LegacyAclRoutes(), SnapshotRoutes()}) {
    for (const Route& route : routes) {
      if (std::ranges::count(need_no_right, route.path) != 0) continue;
      const bool writes = route.method == "PUT" || route.method == "DELETE";
      ExpectOnlyAclRightAdmits(route, writes || std::ranges::count(reveal_secrets, route.path) != 0);
    }
  }
}

TEST(ConsulAclRoutesTest, ReadAtTheCurrentIndexBlocksUntilTheAclsChange) {
  TestApi server;
  for (const std::string& path : Strings{"policies", "roles", "tokens", "token/self", "role/r", "list", "auth-methods",
                                         "auth-method/m", "binding-rules", "binding-rule/b"}) {
    const Index index = IndexOf(server.store(), TopicOf(TopicKind::kAcls));
    TestExchange read;
    server.Open(&read, "GET acl/" + path + "?index=" + std::to_string(index));
    server.RunUntilIdle();
    EXPECT_FALSE(read.result) << path;
    server.Apply({Op(Verb::kSet, Policy{"p", "p", path})});
    server.RunUntilIdle();
    EXPECT_TRUE(read.result) << path;
  }
}

TEST(ConsulAclRoutesTest, RequestWithoutTokenUsesTheDefaultTokenOrElseTheAnonymousToken) {
  TestApi server;
  AddTokenWithRules(server, "a", R"(key "a" { policy = "write" })");
  AddTokenWithRules(server, "b", R"(key "b" { policy = "write" })");
  server.Apply({Op(Verb::kSet, Token{kAnonymousToken, kAnonymousSecret, "", {{"a"}}})});
  ExpectResponses(server, {{"PUT kv/a", "", "200 true"}, {"PUT kv/b", "", "403 Permission denied"}}, "");
  ExpectResponses(server, {{"PUT agent/token/default", R"({"Token":"b"})", "200 "}});
  ExpectResponses(server, {{"PUT kv/a", "", "403 Permission denied"}, {"PUT kv/b", "", "200 true"}}, "");
  ExpectResponses(server, {{"PUT kv/b", "", "403 Permission denied"}}, "a");
}

TEST(ConsulAclRoutesTest, StoredPolicyThatDoesNotParseOverridesEvenTheManagementPolicy) {
  TestApi server;
  server.Apply({Op(Verb::kSet, Policy{"broken", "broken", "", "key {"}),
                Op(Verb::kSet, Token{"t", "secret", "", {{kManagementPolicy, "broken"}}})});
  for (const char* line : {"GET kv/a", "PUT kv/a", "GET acl/tokens", "GET agent/self"})
    ExpectResponses(server, {{line, "", "403 Permission denied"}}, "secret");
}

TEST(ConsulAclRoutesTest, InvalidBindingRuleIsRefusedAndNotStored) {
  TestApi server;
  server.Apply({Op(Verb::kSet, AuthMethod{.id = "m", .type = "jwt", .config = R"({"JWTValidationPubKeys":["k"]})"})});
  const auto refused = [](const std::string& fields, const std::string& reason) {
    return ExpectedResponse{"PUT acl/binding-rule", R"({"AuthMethod":"m",)" + fields + "}",
                            "500 Invalid Binding Rule: " + reason};
  };
  ExpectResponses(server, {refused(R"("BindName":"a")", "no BindType is set"),
                           refused(R"("BindType":"role")", "no BindName is set"),
                           refused(R"("BindType":"key","BindName":"a")", R"(unknown BindType "key")"),
                           {"GET acl/binding-rules", "", "200 []"}});
}

}  // namespace
}  // namespace quorate::frontend::consul
