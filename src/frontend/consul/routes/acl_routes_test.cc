#include <gmock/gmock.h>

#include <string>

#include "frontend/consul/responses_testing.h"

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

}  // namespace
}  // namespace quorate::frontend::consul
