// Tests logins, and the routes for the auth methods and binding rules that define them.
#include <gtest/gtest.h>

#include <cstddef>
#include <functional>
#include <string>
#include <utility>

#include "base/time_units.h"
#include "frontend/consul/login/signature_verifier.h"
#include "frontend/consul/responses_testing.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {
namespace {

class ConsulLoginTest : public testing::Test, public SignatureVerifier {
 protected:
  static constexpr char kConfig[] = R"({"JWKSURL":"keys","ClaimMappings":{"sub":"user"}})";

  ConsulLoginTest() {
    server.clock.wall_ns = 1'000 * kSecond;
    server.Apply({Op(Verb::kSet, AuthMethod{.id = "Jwt", .type = "jwt", .config = kConfig})});
  }
  void LoadKeys(const KeySource& source, std::function<void(const Status&)> done) override {
    EXPECT_EQ(source.jwks_url, "keys");
    server.member.executor.Post([this, done = std::move(done)] {
      if (!concurrent_change.empty()) server.Apply(concurrent_change);
      done(verdict);
    });
  }
  void Verify(const KeySource& source, std::string jwt, std::function<void(const Result<std::string>&)> done) override {
    EXPECT_EQ(jwt, "a.b.c");
    LoadKeys(source,
             [this, done = std::move(done)](const Status& status) { status.ok() ? done(claims) : done(status); });
  }

  // `fields` is empty or ends with a comma.
  static std::string MethodBody(const std::string& fields, const std::string& config = kConfig) {
    return "{" + fields + R"("Config":)" + config + "}";
  }
  static std::string LoginBody(const std::string& fields = "") {
    return "{" + fields + R"("AuthMethod":"JWT","BearerToken":"a.b.c"})";
  }
  void SetRule(const std::string& id, const std::string& type, const std::string& name,
               const std::string& selector = "") {
    server.Apply({Op(Verb::kSet, BindingRule{id, "", "Jwt", selector, type, name})});
  }
  void ExpectLogin(const std::string& expected, const std::string& body = LoginBody()) {
    ExpectResponses(server, {{"POST acl/login", body, expected}}, "unknown");
  }

  Status verdict;
  std::string claims = R"({"exp":1000,"sub":"Ann"})";
  Operations concurrent_change;  // Applied while the verifier works.
  TestApi server{[this](Options& options, ApiContext& context) {
    options.acl.required = true;
    context.signature_verifier = this;
  }};
};

TEST_F(ConsulLoginTest, AuthMethodCanBeCreatedReadUpdatedAndDeleted) {
  const std::string fields = R"("Name":"New","Type":"jwt","DisplayName":"n","Description":"d","TokenLocality":"local",)"
                             R"("MaxTokenTTL":"1m0s","TokenNameFormat":"${value.user}",)";
  const std::string created = "200 " + MethodBody(fields + R"("CreateIndex":4,"ModifyIndex":4,)");
  ExpectResponses(server, {{"PUT acl/auth-method", MethodBody(fields), created},
                           {"GET acl/auth-method/NEW", "", created},
                           {"PUT acl/auth-method/New", MethodBody(fields), created},
                           {"PUT acl/auth-method/new", MethodBody(""), "200 ..."},
                           {"GET acl/auth-methods", "",
                            R"(200 [{"Name":"Jwt","Type":"jwt","CreateIndex":3,"ModifyIndex":3},)"
                            R"({"Name":"New","Type":"jwt","CreateIndex":4,"ModifyIndex":5}])"},
                           {"DELETE acl/auth-method/new", "", "200 true"},
                           {"GET acl/auth-method/new", "", "404 "}});
}

TEST_F(ConsulLoginTest, InvalidAuthMethodIsRefused) {
  for (const auto& [fields, expected] :
       Pairs{{R"("Name":"other",)", "400 Bad request: AuthMethod Name in URL and payload do not match"},
             {R"("NamespaceRules":[{}],)", "400 ...quorate has only the default Namespace"},
             {R"("MaxTokenTTL":"-1h",)", "400 Bad request: AuthMethod decoding failed: MaxTokenTTL cannot be negative"},
             {R"("MaxTokenTTL":"59s",)", "500 MaxTokenTTL 59s cannot be less than 1m0s"},
             {R"("MaxTokenTTL":"24h1s",)", "500 MaxTokenTTL 24h0m1s cannot be more than 24h0m0s"},
             {R"("Type":"oidc",)", "500 the Type field of an Auth Method is immutable"},
             {R"("TokenLocality":"x",)", "500 Invalid Auth Method: TokenLocality should be..."},
             {R"("TokenNameFormat":"${x}",)", "500 cannot apply TokenNameFormat: unknown variable accessed: x"}})
    ExpectResponses(server, {{"PUT acl/auth-method/jwt", MethodBody(fields), expected}});
  for (const auto& [config, reason] :
       Pairs{{"{}", "exactly one of ..."},
             {R"({"JWKSURL":"keys","OIDCDiscoveryURL":"d"})", "exactly one of ..."},
             {R"({"JWKSURL":"keys","JWTSupportedAlgs":["RS256","HS256"]})", "Invalid supported algorithm: HS256"},
             {R"({"JWKSURL":"keys","VerboseOIDCLogging":true,"Wrong":1})",
              R"(error decoding config: unknown field "Wrong")"}})
    ExpectResponses(server,
                    {{"PUT acl/auth-method/jwt", MethodBody("", config), "500 Invalid Auth Method: " + reason}});
  ExpectResponses(server,
                  {{"PUT acl/auth-method", "{}", "500 Invalid Auth Method: no Name is set"},
                   {"PUT acl/auth-method/a.b", "{}", "500 Invalid Auth Method: invalid Name..."},
                   {"PUT acl/auth-method/a", MethodBody(""), "500 Invalid Auth Method: Type should be one of: [jwt]"}});
}

TEST_F(ConsulLoginTest, AuthMethodAboveItsSizeLimitsIsRefused) {
  const auto padded = [](std::size_t config_bytes) {
    std::string config = kConfig;
    return MethodBody(R"("Type":"jwt",)", config.insert(1, config_bytes - config.size(), ' '));
  };
  const auto mapping = [](std::size_t count) {
    return MethodBody("", R"({"JWKSURL":"keys","ClaimMappings":{)" + Repeated(count, R"("#":"#")") + "}}");
  };
  const std::string line = "PUT acl/auth-method/" + std::string(128, 'm');
  ExpectResponses(server, {{line, padded(64 << 10), "200 ..."},
                           {line, padded((64 << 10) + 1), "500 Invalid Auth Method: Config has more than 64 KiB"},
                           {line + "m", padded(100), "500 Invalid Auth Method: invalid Name..."},
                           {line, mapping(128), "200 ..."},
                           {line, mapping(129), "500 Invalid Auth Method: ClaimMappings has more than 128 entries"}});
}

TEST_F(ConsulLoginTest, AuthMethodIsNotStoredIfItsKeysDoNotLoadOrItIsDeletedMeanwhile) {
  concurrent_change = {Op(Verb::kDelete, AuthMethod{"jwt"})};
  ExpectResponses(server, {{"PUT acl/auth-method/jwt", MethodBody(""), "500 ...index is stale"}});
  verdict = Status::NotFound("no keys");
  ExpectResponses(server,
                  {{"PUT acl/auth-method/jwt", MethodBody(R"("Type":"jwt",)"), "500 Invalid Auth Method: no keys"},
                   {"GET acl/auth-methods", "", "200 []"}});
}

TEST_F(ConsulLoginTest, WithoutAVerifierMethodsAreStoredButNoLoginSucceeds) {
  server.api.group().signature_verifier = nullptr;
  ExpectResponses(server, {{"PUT acl/auth-method/jwt", MethodBody(""), "200 ..."}});
  ExpectLogin("403 ACL not found");
}

TEST_F(ConsulLoginTest, BindingRuleCanBeCreatedReadUpdatedAndDeleted) {
  const std::string fields = R"("Description":"d","AuthMethod":"Jwt","Selector":"value.user == Ann",)"
                             R"("BindType":"templated-policy","BindName":"builtin/node","BindVars":{"name":"n"})";
  const std::string created = server.RoundTrip("PUT acl/binding-rule", "{" + fields + "}").body;
  const std::string id = Input(created)["ID"].Text(), path = "acl/binding-rule/" + id;
  EXPECT_TRUE(IsUuid(id));
  EXPECT_EQ(created, R"({"ID":")" + id + "\"," + fields + R"(,"CreateIndex":4,"ModifyIndex":4})");
  ExpectResponses(
      server,
      {{"GET " + path, "", "200 " + created},
       {"PUT " + path, created, "200 " + created},
       {"GET acl/binding-rules", "", "200 [" + created + "]"},
       {"GET acl/binding-rules?authmethod=JWT", "", "200 [" + created + "]"},
       {"GET acl/binding-rules?authmethod=other", "", "200 []"},
       {"PUT " + path, R"({"BindType":"role","BindName":"r"})",
        R"(200 ..."AuthMethod":"Jwt","Selector":"","BindType":"role","BindName":"r","CreateIndex":4,"ModifyIndex":5})"},
       {"DELETE " + path, "", "200 true"},
       {"GET " + path, "", "404 "}});
}

TEST_F(ConsulLoginTest, BindingRuleWithAWrongIdOrMethodIsRefused) {
  SetRule("b", "role", "r");
  server.Apply({Op(Verb::kSet, AuthMethod{"imported", "oidc"})});
  const std::string line = "PUT acl/binding-rule";
  ExpectResponses(server,
                  {{line, "{", "400 Bad request: BindingRule decoding failed: ..."},
                   {line + "/b", R"({"ID":"c"})", "400 Bad request: BindingRule ID in URL and payload do not match"},
                   {line + "/c", "{}", "500 cannot find binding rule c"},
                   {line + "/b", R"({"AuthMethod":"x"})", "500 the AuthMethod field of an Binding Rule is immutable"},
                   {line, "{}", "500 Invalid Binding Rule: no AuthMethod is set"},
                   {line, R"({"AuthMethod":"x"})", R"(500 cannot find auth method with name "x")"},
                   {line, R"({"AuthMethod":"imported"})", "500 Invalid Auth Method: Type should be one of: [jwt]"}});
}

TEST_F(ConsulLoginTest, EachKindOfGrantSufficesForALogin) {
  server.Apply({Op(Verb::kSet, Role{"r", "ann"}), Op(Verb::kSet, Policy{"p", "ann"})});
  for (const auto& [type, grant] : Pairs{{"service", R"("ServiceIdentities":[{"ServiceName":"ann"}])"},
                                         {"node", R"("NodeIdentities":[{"NodeName":"ann","Datacenter":"dc1"}])"},
                                         {"role", R"("Roles":[{"ID":"r","Name":"ann"}])"},
                                         {"policy", R"("Policies":[{"ID":"p","Name":"ann"}])"}}) {
    SetRule("a", type, "${value.user}");
    SetRule("duplicate", type, "ann");
    ExpectLogin(R"(200 ..."token created via login",)" + grant + R"(,"Local":true,"AuthMethod":"Jwt","CreateTime"...)");
  }
  SetRule("a", "templated-policy", "builtin/dns");
  SetRule("duplicate", "role", "missing");
  ExpectLogin(R"(200 ...login","TemplatedPolicies":[{"TemplateName":"builtin/dns"}],"Local"...)");
}

TEST_F(ConsulLoginTest, TokenHasTheSettingsOfItsMethodAndTheGrantsOfTheMatchingRules) {
  const std::string fields = R"("TokenLocality":"global","MaxTokenTTL":"24h","TokenNameFormat":"${value.user}",)";
  ExpectResponses(server, {{"PUT acl/auth-method/jwt", MethodBody(fields), "200 ..."}});
  SetRule("a", "service", "a", "value.user == Ann");
  SetRule("b", "service", "b", "value.user == Bob");
  SetRule("c", "service", "c");
  ExpectLogin(R"(200 ...via login: {\"k\":\"v\"}","ServiceIdentities":[{"ServiceName":"a"},{"ServiceName":"c"}],)"
              R"("Local":false,"AuthMethod":"Jwt","Name":"Ann","ExpirationTime":"1970-01-02T00:16:40Z"...)",
              LoginBody(R"("Meta":{"k":"v"},)"));
  claims = R"({"exp":1000,"sub":")" + std::string(kNameBytesMax + 1, 'x') + "\"}";
  ExpectLogin("403 Permission denied: cannot apply TokenNameFormat: the interpolated name is too long");
}

TEST_F(ConsulLoginTest, RuleAppliesOnceIfLongSelectorsMoveTheLoginToTheBackground) {
  SetRule("a", "templated-policy", "builtin/dns");
  for (const char* id : {"b", "c", "d"}) SetRule(id, "service", id, "value.user == " + std::string(16'000, 'x'));
  TestExchange login;
  server.Open(&login, "POST acl/login", LoginBody());
  server.member.executor.RunDue();
  EXPECT_EQ(server.background.size(), 1U);
  server.RunUntilIdle();
  EXPECT_EQ(Input(login.result.value().body)["TemplatedPolicies"].Items().size(), 1U);
}

TEST_F(ConsulLoginTest, LoginThatFailsAnyStepProposesNothing) {
  const int proposals = server.member.group.proposals;
  SetRule("a", "role", "${value.user}");
  ExpectLogin("403 Permission denied");
  SetRule("b", "service", "web");
  claims = R"({"exp":1000,"sub":"a b"})";
  ExpectLogin(R"(403 Permission denied: computed "role" bind name for bind target is invalid: "a b")");
  claims = R"({"exp":939,"sub":"Ann"})";
  ExpectLogin("403 Permission denied: error validating claims: the token is expired (exp)");
  verdict = Denied("bad signature");
  ExpectLogin("403 Permission denied: bad signature");
  server.Apply({Op(Verb::kSet, AuthMethod{"Jwt", "oidc"})});
  ExpectLogin("500 Invalid Auth Method: Type should be one of: [jwt]");
  ExpectLogin("403 ACL not found", R"({"AuthMethod":"x","BearerToken":"a.b.c"})");
  EXPECT_EQ(server.member.group.proposals, proposals);
}

TEST_F(ConsulLoginTest, MalformedOrOversizedLoginIsRefusedBeforeTheReadBarrier) {
  server.member.group.fate = replica::Fate::kNoLeader;
  const auto with_meta = [](std::size_t bytes) {
    return LoginBody(R"("Meta":{)" + std::string(bytes - 2, ' ') + "},");
  };
  std::string largest = with_meta(4 << 10);
  largest.resize(64 << 10, ' ');
  ExpectLogin("500 No cluster leader", largest);
  ExpectLogin("413 ...", largest + " ");
  ExpectLogin("400 Bad request: Failed to decode request body: Meta has more than 4 KiB", with_meta((4 << 10) + 1));
  for (const char* body : {R"({"BearerToken":"a.b"})", R"({"BearerToken":"a.b.c.d"})"})
    ExpectLogin("403 Permission denied: the bearer token is not a JWT", body);
}

TEST_F(ConsulLoginTest, LoginFailsIfItsMethodChangesDuringTheSignatureCheck) {
  SetRule("a", "service", "web");
  for (const Verb verb : {Verb::kSet, Verb::kDelete}) {
    concurrent_change = {Op(verb, AuthMethod{.id = "Jwt", .type = "jwt", .description = "new", .config = kConfig})};
    ExpectLogin("500 the auth method changed during the login: try again");
  }
}

TEST(ConsulLogoutTest, LogoutDeletesOnlyALoginTokenThatTheRequestNames) {
  TestApi server([](Options& options, ApiContext&) { options.acl.default_token = "s"; });
  server.Apply({Op(Verb::kImport, Token{.id = "t", .secret = "s", .auth_method = "m"})});
  for (const auto& [secret, expected] : Pairs{{TestApi::kMaster, "403 Permission denied"},
                                              {"", "403 ACL not found"},
                                              {"s", "200 true"},
                                              {"s", "403 ACL not found"}})
    ExpectResponses(server, {{"POST acl/logout", "", expected}}, secret);
}

}  // namespace
}  // namespace quorate::frontend::consul
