#include <gmock/gmock.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/time_units.h"
#include "coord/consul/indexes.h"
#include "frontend/consul/output.h"
#include "frontend/consul/responses_testing.h"
#include "frontend/consul/routes.h"
#include "frontend/consul/rules.h"
#include "frontend/consul/text_util.h"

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

TEST(ConsulAclRoutesTest, EveryAclRouteIsRefusedIfAclsAreDisabled) {
  TestApi server([](Options& options, ApiContext&) { options.acl.enabled = false; });
  for (const Routes& routes :
       {AclRoutes(), AuthMethodRoutes(), LoginRoutes(), TemplatedPolicyRoutes(), LegacyAclRoutes()}) {
    for (const Route& route : routes) {
      const std::string line = std::string(route.method).append(" ").append(route.path.substr(4));
      ExpectResponses(server, {{line, "", "401 ACL support disabled"}});
    }
  }
}

TEST(ConsulAclRoutesTest, PolicyCanBeCreatedReadUpdatedAndDeleted) {
  TestApi server;
  const std::string created = server.RoundTrip("PUT acl/policy", R"({"Name":"Team/a","Rules":"acl = \"read\""})").body;
  const std::string id = Input(created)["ID"].Text(), path = "acl/policy/" + id, head = R"({"ID":")" + id + "\",";
  EXPECT_TRUE(IsUuid(id));
  ExpectResponses(
      server,
      {{"GET " + path, "", "200 " + head + R"("Name":"Team/a","Description":"","Rules":"acl = \"read\"","Hash":"...)"},
       {"GET acl/policy/name/team%252FA", "", "200 " + created},
       {"GET acl/policies", "",
        "200 [..." + head + R"("Name":"Team/a","Description":"","Datacenters":null,"Hash":...)"},
       {"PUT acl/policy", R"({"Name":"team/a"})", R"(500 Invalid Policy: A Policy with Name "team/a" already exists)"},
       {"PUT " + path, R"({"Name":"b","Rules":"key {"})", "500 ..."},
       {"PUT " + path, head + R"("Name":"b","Description":"d","Datacenters":["x"]})",
        "200 " + head + R"("Name":"b","Description":"d","Rules":"","Datacenters":["x"],"Hash":"...)"}});
  EXPECT_NE(Input(server.RoundTrip("GET " + path).body)["Hash"].Text(), Input(created)["Hash"].Text());
  ExpectResponses(server, {{"DELETE " + path, "", "200 true"}, {"GET " + path, "", "403 ACL not found"}});
}

TEST(ConsulAclRoutesTest, OnlyAPolicyNameMayHaveAPrefixAndBuiltinIsReserved) {
  TestApi server;
  for (const std::string& name : Strings{"a b", "/a", "a/", "a/b/c", "!a/b", "a/!b", "Builtin/a"})
    ExpectResponses(server, {{"PUT acl/policy", R"({"Name":")" + name + "\"}", "500 Invalid Policy: invalid Name..."}});
  ExpectResponses(server, {{"PUT acl/policy", R"({"Name":"a/b"})", "200 ..."},
                           {"PUT acl/role", R"({"Name":"a/b"})", "500 Invalid Role: invalid Name..."}});
}

TEST(ConsulAclRoutesTest, BuiltinPolicyCanBeDescribedButNotRestrictedOrDeleted) {
  TestApi server;
  for (const auto& [id, name] :
       Pairs{{kManagementPolicy, "global-management"}, {kReadOnlyPolicy, "global-read-only"}}) {
    const Policy policy = *server.store().Find<Policy>(id);
    const auto update = [&policy](const Strings& datacenters) {
      Output out;
      out.Object().Text("Name", policy.name).Text("Description", "new").Text("Rules", policy.rules);
      return out.List("Datacenters", datacenters).Take();
    };
    ExpectResponses(
        server,
        {{"PUT acl/policy/" + id, update({}), R"(200 ..."Description":"new"...)"},
         {"PUT acl/policy/" + id, update({"dc1"}), "500 Changing the Rules for the builtin " + name + " policy..."},
         {"DELETE acl/policy/" + id, "", "500 Delete operation not permitted on the builtin " + name + " policy"}});
  }
}

TEST(ConsulAclRoutesTest, RoleShowsEachKindOfGrantAndOmitsLinksToDeletedPolicies) {
  TestApi server;
  server.Apply(
      {Op(Verb::kSet, Policy{"p", "one"}), Op(Verb::kSet, Policy{"q", "two"}), Op(Verb::kSet, Role{"r", "r"})});
  const std::string grants = R"("TemplatedPolicies":[{"TemplateName":"builtin/dns","Datacenters":["x"]},)"
                             R"({"TemplateName":"builtin/node","TemplateVariables":{"name":"n"}}],)"
                             R"("ServiceIdentities":[{"ServiceName":"web"},{"ServiceName":"db","Datacenters":["y"]}],)"
                             R"("NodeIdentities":[{"NodeName":"n","Datacenter":"z"}],)";
  const auto role = [&grants](const std::string& links) {
    return R"({"ID":"r","Name":"ops","Description":"",)" + links + grants + R"("Hash":"...})";
  };
  ExpectResponses(server, {{"PUT acl/role/r",
                            "{" + grants + R"("Name":"ops","Policies":[{"ID":"P"},{"Name":"TWO"},{"Name":"one"}]})",
                            "200 " + role(R"("Policies":[{"ID":"p","Name":"one"},{"ID":"q","Name":"two"}],)")},
                           {"DELETE acl/policy/p", "", "200 true"},
                           {"GET acl/roles", "", "200 [" + role(R"("Policies":[{"ID":"q","Name":"two"}],)") + "]"},
                           {"DELETE acl/policy/q", "", "200 true"},
                           {"GET acl/role/name/ops", "", "200 " + role("")},
                           {"DELETE acl/role/R", "", "200 true"},
                           {"GET acl/role/r", "", "404 "}});
}

TEST(ConsulAclRoutesTest, InvalidNewTokenIsRefused) {
  TestApi server;
  const std::string id = "11111111-1111-1111-1111-111111111111", secret = "22222222-2222-2222-2222-222222222222";
  const std::string ids = R"({"AccessorID":")" + id + R"(","SecretID":")" + secret + "\"";
  ExpectResponses(server, {{"PUT acl/token", ids + "}", "200 " + ids + "..."}});
  for (const auto& [body, reason] :
       Pairs{{R"({"AccessorID":"x"})", "Invalid Token: AccessorID is not a valid UUID"},
             {R"({"AccessorID":")" + secret + "\"}", "Invalid Token: AccessorID is already in use"},
             {R"({"SecretID":")" + id + "\"}", "Invalid Token: SecretID is already in use"},
             {R"({"SecretID":"00000000-0000-0000-0000-0000000000ff"})",
              "Invalid Token: UUIDs with the prefix ... reserved"},
             {R"({"AuthMethod":"m"})", "AuthMethod field is disallowed outside of Login"},
             {R"({"Roles":[{"Name":"none"}]})", R"(No such ACL role with name "none")"},
             {R"({"ServiceIdentities":[{"ServiceName":"a b"}]})", R"(Service identity "a b" has an invalid name...)"},
             {R"({"NodeIdentities":[{"NodeName":"a b","Datacenter":"d"}]})", "Node identity has an invalid name..."},
             {R"({"TemplatedPolicies":[{"TemplateName":"x"}]})", R"(no such ACL templated policy with Name "x")"}})
    ExpectResponses(server, {{"PUT acl/token", body, "500 " + reason}});
}

TEST(ConsulAclRoutesTest, NewTokenMayExpireAfterOneMinuteToOneDay) {
  TestApi server;
  server.clock.wall_ns = 10 * kSecond;
  const auto expires = [](const std::string& time) {
    return R"(200 ..."ExpirationTime":")" + time + R"(","CreateTime":"1970-01-01T00:00:10Z"...)";
  };
  for (const auto& [body, expected] :
       Pairs{{"", R"(200 ..."Local":false,"CreateTime":"1970-01-01T00:00:10Z"...)"},
             {R"({"ExpirationTTL":"1m"})", expires("1970-01-01T00:01:10Z")},
             {R"({"ExpirationTTL":"24h"})", expires("1970-01-02T00:00:10Z")},
             {R"({"ExpirationTime":"1970-01-01T01:00:00Z"})", expires("1970-01-01T01:00:00Z")},
             {R"({"ExpirationTTL":"59s"})", "500 ExpirationTime cannot be less than 1m0s in the future (was 59s)"},
             {R"({"ExpirationTTL":1})", "500 ExpirationTime cannot be less than 1m0s in the future (was 1ns)"},
             {R"({"ExpirationTTL":"24h1s"})",
              "500 ExpirationTime cannot be more than 24h0m0s in the future (was 24h0m1s)"},
             {R"({"ExpirationTime":"1970-01-01T00:01:00Z"})", "500 ExpirationTime cannot be less ... (was 50s)"},
             {R"({"ExpirationTTL":"-1h"})", "500 Token Expiration TTL should be > 0"},
             {R"({"ExpirationTime":"1970-01-01T00:00:10Z"})", "500 ExpirationTime cannot be before CreateTime"},
             {R"({"ExpirationTTL":"1h","ExpirationTime":"1970-01-01T01:00:00Z"})", "500 ... cannot both be set"}})
    ExpectResponses(server, {{"PUT acl/token", body, expected}});
}

TEST(ConsulAclRoutesTest, SecretIsShownOnlyToItsHolderAndToWritersAndNeverInAList) {
  TestApi server;
  server.Apply({Op(Verb::kSet, Role{"r", "ops"}),
                Op(Verb::kSet, Token{.id = "t", .secret = "s", .roles = {"r"}, .legacy_rules = " ", .local = true})});
  const std::string common = R"("Description":"","Roles":[{"ID":"r","Name":"ops"}],)";
  const auto token = [&common](const std::string& secret) {
    return R"(200 {"AccessorID":"t","SecretID":")" + secret + "\"," + common + R"("Rules":" ","Local":true,"Create...)";
  };
  ExpectResponses(server, {{"GET acl/token/T", "", token("s")},
                           {"GET acl/tokens?role=r", "",
                            R"(200 [{"AccessorID":"t",)" + common + R"("Legacy":true,"Local":true...)"}});
  ExpectResponses(server, {{"GET acl/token/t", "", token("\\u003chidden\\u003e")}},
                  AddTokenWithRules(server, "reader", R"(acl = "read")"));
  ExpectResponses(server, {{"GET acl/token/self", "", token("s")}}, "s");
}

TEST(ConsulAclRoutesTest, OwnTokenIsFoundOnlyIfTheRequestOrTheDefaultNamesIt) {
  TestApi server;
  for (const char* secret : {"", "unknown"})
    ExpectResponses(server, {{"GET acl/token/self", "", "403 ACL not found"}}, secret);
  ExpectResponses(server, {{"GET acl/token/self", "", "200 ...Anonymous Token..."}}, kAnonymousSecret);
  TestApi with_default([](Options& options, ApiContext&) { options.acl.default_token = TestApi::kMaster; });
  ExpectResponses(with_default, {{"GET acl/token/self", "", "200 ...Master Token..."}}, "");
}

TEST(ConsulAclRoutesTest, ListsApplyAllTheirFiltersAndOmitExpiredTokens) {
  TestApi server;
  server.clock.wall_ns = 5;
  const Grants others{.services = {{"db"}},
                      .templated = {{"builtin/node", {true, "web"}}, {"builtin/service", {true, "db"}}}};
  server.Apply(
      {Op(Verb::kImport, Token{"a", "a", "", {{"p"}, {{"db"}, {"Web"}}}}),
       Op(Verb::kImport, Token{"b", "b", "", {.templated = {{"builtin/service", {true, "Web"}}}}, {"r"}}),
       Op(Verb::kImport, Token{.id = "c", .secret = "c", .grants = others, .roles = {"r"}, .auth_method = "Jwt"}),
       Op(Verb::kImport, Token{.id = "expired", .secret = "e", .grants = {{"p"}}, .expires_ns = 5}),
       Op(Verb::kImport, Role{"r", "r", "", {{"p"}}}), Op(Verb::kImport, Role{"s", "s"})});
  const auto tokens = [&server](const std::string& query) {
    return FieldOfEachItem(server.RoundTrip("GET acl/tokens?" + query), "AccessorID");
  };
  EXPECT_EQ(tokens("").size(), 5U);  // Includes the anonymous token and the master token.
  EXPECT_EQ(tokens("policy=p"), Strings{"a"});
  EXPECT_EQ(tokens("role=r"), (Strings{"b", "c"}));
  EXPECT_EQ(tokens("authmethod=JWT"), Strings{"c"});
  EXPECT_EQ(tokens("servicename=WEB"), (Strings{"a", "b"}));
  EXPECT_EQ(tokens("servicename=web&role=r"), Strings{"b"});
  EXPECT_EQ(FieldOfEachItem(server.RoundTrip("GET acl/roles?policy=p"), "ID"), Strings{"r"});
  ExpectResponses(server, {{"GET acl/token/expired", "", "403 ACL not found"}});
}

TEST(ConsulAclRoutesTest, UpdateOfALoginTokenKeepsItsMethodAndByDefaultItsName) {
  TestApi server;
  server.Apply({Op(Verb::kImport, Token{.id = "t", .secret = "s", .name = "old", .auth_method = "m"})});
  ExpectResponses(server, {{"PUT acl/token/t", "", R"(200 ..."AuthMethod":"m","Name":"old"...)"},
                           {"PUT acl/token/t", R"({"AccessorID":"t","AuthMethod":"m","Name":"new"})",
                            R"(200 ..."Name":"new"...)"}});
}

TEST(ConsulAclRoutesTest, CloneCopiesTheRightsAndExpiryOfAnOrdinaryToken) {
  TestApi server;
  server.Apply({Op(Verb::kSet, Role{"r", "ops"}),
                Op(Verb::kSet, Token{"t", "s", "old", {.services = {{"web"}}}, {"r"}, "", "", true, 0, 90 * kSecond}),
                Op(Verb::kSet, Token{.id = "legacy", .secret = "l", .legacy_rules = " "}),
                Op(Verb::kImport, Token{.id = "login", .secret = "j", .auth_method = "m"})});
  ExpectResponses(server,
                  {{"PUT acl/token/t/clone", "",
                    R"(200 ..."Description":"old","ServiceIdentities":[{"ServiceName":"web"}],)"
                    R"("Roles":[{"ID":"r","Name":"ops"}],"Local":true,"ExpirationTime":"1970-01-01T00:01:30Z"...)"},
                   {"PUT acl/token/t/clone", R"({"Description":"new"})", R"(200 ..."Description":"new"...)"},
                   {"PUT acl/token/none/clone", "", "403 ACL not found"},
                   {"PUT acl/token/legacy/clone", "", "500 Cannot clone a legacy ACL with this endpoint"},
                   {"PUT acl/token/login/clone", "", "500 Cannot clone a token created from an auth method"}});
  EXPECT_EQ(FieldOfEachItem(server.RoundTrip("GET acl/tokens?role=r"), "AccessorID").size(), 3U);
  server.clock.wall_ns = 31 * kSecond;
  ExpectResponses(server, {{"PUT acl/token/t/clone", "", "500 ExpirationTime cannot be less than 1m0s..."}});
}

TEST(ConsulAclRoutesTest, AnyTokenCanBeDeletedExceptTheAnonymousOneAndThatOfTheRequest) {
  TestApi server;
  ExpectResponses(server,
                  {{"DELETE acl/token/OWN", "", "500 Deletion of the request's authorization token..."},
                   {std::string("DELETE acl/token/") + kAnonymousToken, "", "500 ... on the anonymous token"}},
                  AddTokenWithRules(server, "own", R"(acl = "write")"));
  ExpectResponses(server, {{"DELETE acl/token/own", "", "200 true"}, {"GET acl/token/own", "", "403 ACL not found"}});
}

TEST(ConsulAclRoutesTest, TokenKeepsItsNameAndTemplatedPolicies) {
  TestApi server;
  ExpectResponses(server, {{"PUT acl/token", R"({"Name":"n","TemplatedPolicies":[{"TemplateName":"builtin/dns"}]})",
                            R"(200 ..."TemplatedPolicies"..."Local":false,"Name":"n"...)"}});
}

TEST(ConsulAclRoutesTest, ReplicationIsReportedAsDisabledToAnyCaller) {
  TestApi server;
  ExpectResponses(server,
                  {{"GET acl/replication", "",
                    R"(200 {"Enabled":false,"Running":false,"SourceDatacenter":"","ReplicationType":"",)"
                    R"("ReplicatedIndex":0,"ReplicatedRoleIndex":0,"ReplicatedTokenIndex":0,)"
                    R"("LastSuccess":"0001-01-01T00:00:00Z","LastError":"0001-01-01T00:00:00Z"})"}},
                  "unknown");
}

TEST(ConsulAclRoutesTest, PolicyTemplatesCanBeListedReadAndPreviewed) {
  TestApi server;
  const std::string read = "GET acl/templated-policy/name/", preview = "POST acl/templated-policy/preview/";
  const std::string dns = R"({"TemplateName":"builtin/dns","Schema":"","Template":"node_prefix ...queries."})";
  ExpectResponses(
      server,
      {{"GET acl/templated-policies", "", R"(200 {"builtin/api-gateway":{...},"builtin/dns":)" + dns + ",...}}"},
       {read + "builtin/dns", "", "200 " + dns},
       {read + "builtin/node", "", R"(200 ..."Schema":"{...\"required\":[\"name\"]}"...)"},
       {read + "x", "", "400 Invalid templated policy Name: x"},
       {preview + "x", "", "400 Invalid templated policy Name: x"},
       {preview + "builtin/node", "{", "400 Failed to decode request body: ..."},
       {preview + "builtin/node", "", "400 validation error for templated policy..."},
       {preview + "builtin/node", R"({"Name":"n7"})",
        R"(200 {"ID":"...","Name":"synthetic-policy-...","Description":"... templated policy: builtin/node",)"
        R"("Rules":"node \"n7\" {...","Hash":"...","CreateIndex":0,"ModifyIndex":0})"}});
}

class ConsulAclBootstrapTest : public testing::Test {
 protected:
  static std::string Refusal(Index index) {
    return "403 Permission denied: ACL bootstrap no longer allowed (reset index: " + std::to_string(index) + ")";
  }

  TestApi server{[](Options& options, ApiContext&) { options.acl.master_token.clear(); }};
  const std::string line = "PUT acl/bootstrap";
};

TEST_F(ConsulAclBootstrapTest, ValidSecretBecomesAManagementToken) {
  const std::string secret = "11111111-1111-1111-1111-111111111111";
  ExpectResponses(server,
                  {{line, "{", "400 Bad request: Token decoding failed: ..."},
                   {line, R"({"BootstrapSecret":"x"})", "500 Invalid Token: SecretID is not a valid UUID"},
                   {line, R"({"BootstrapSecret":")" + secret + "\"}",
                    R"(200 {"ID":")" + secret + R"(",..."SecretID":")" + secret + "..."},
                   {"PUT acl/token", "", "200 ..."}},
                  secret);
}

TEST_F(ConsulAclBootstrapTest, OnlyTheFirstBootstrapSucceedsEvenIfItsTokenIsDeleted) {
  TestExchange first;
  server.Open(&first, line);
  const std::string concurrent = StatusAndBody(server.RoundTrip(line));
  Input token(first.result.value().body);
  EXPECT_EQ(concurrent, Refusal(token["CreateIndex"].Unsigned()));
  server.Apply({Op(Verb::kDelete, Token{token["AccessorID"].Text()})});
  const int proposals = server.member.group.proposals;
  ExpectResponses(server, {{line, "", concurrent}});
  EXPECT_EQ(server.member.group.proposals, proposals);
}

TEST_F(ConsulAclBootstrapTest, ImportedTokenPreventsABootstrap) {
  server.Apply({Op(Verb::kImport, Token{"t", "s"})});
  ExpectResponses(server, {{line, "", Refusal(0)}});
}

}  // namespace
}  // namespace quorate::frontend::consul
