#include <gtest/gtest.h>

#include <string>

#include "frontend/consul/responses_testing.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {
namespace {

TEST(ConsulLegacyAclTest, TokenHasTheRightsOfItsRulesOrTypeUntilItIsDestroyed) {
  TestApi server;
  server.clock.wall_ns = 1;
  ExpectResponses(server,
                  {{"PUT acl/create", R"({"ID":"s","Rules":"key \"a\" {policy=\"write\"}"})", R"(200 {"ID":"s"})"}});
  ExpectResponses(server, {{"PUT kv/ab", "", "200 true"}, {"PUT kv/b", "", "403 Permission denied"}}, "s");
  const std::string id = Input(server.RoundTrip("GET acl/token/self", "", "s").body)["AccessorID"].Text();
  EXPECT_TRUE(IsUuid(id));
  server.clock.wall_ns = 2;
  ExpectResponses(server, {{"PUT acl/update", R"({"ID":"s","Type":"management"})", R"(200 {"ID":"s"})"}});
  ExpectResponses(server, {{"GET acl/token/" + id, "", R"(200 ..."CreateTime":"1970-01-01T00:00:00.000000001Z"...)"}},
                  "s");
  ExpectResponses(
      server,
      {{"PUT acl/destroy/s", "", "200 true"}, {"GET acl/info/s", "", "200 []"}, {"PUT acl/destroy/s", "", "200 true"}});
}

TEST(ConsulLegacyAclTest, CloneGetsANewSecretWhichSufficesToReadIt) {
  TestApi server;
  const std::string original =
      Input(server.RoundTrip("PUT acl/create", R"({"Name":"n","Rules":" "})").body)["ID"].Text();
  const std::string clone = Input(server.RoundTrip("PUT acl/clone/" + original).body)["ID"].Text();
  EXPECT_TRUE(IsUuid(clone));
  EXPECT_NE(clone, original);
  ExpectResponses(server,
                  {{"GET acl/info/" + clone, "",
                    R"(200 [{"ID":")" + clone + R"(","Name":"n","Type":"client","Rules":" ","CreateIndex":...}])"}},
                  "unknown");
}

TEST(ConsulLegacyAclTest, NewerTokenIsHiddenAndProtectedButTheAnonymousTokenCanBeUpdated) {
  TestApi server;
  AddTokenWithRules(server, "new", "");
  EXPECT_EQ(FieldOfEachItem(server.RoundTrip("GET acl/list"), "ID"), Strings{TestApi::kMaster});
  ExpectResponses(server,
                  {{"GET acl/info/new", "", "200 []"},
                   {"PUT acl/clone/new", "", "403 Permission denied"},
                   {"PUT acl/update", R"({"ID":"new"})", "500 Cannot use legacy endpoint to modify a non-legacy token"},
                   {"PUT acl/update", R"({"ID":"anonymous"})", R"(200 {"ID":"anonymous"})"}});
}

TEST(ConsulLegacyAclTest, InvalidRequestIsRefused) {
  TestApi server;
  ExpectResponses(server, {{"PUT acl/create", "{", "400 Request decode failed: ..."},
                           {"PUT acl/create", R"({"Type":"x"})", "500 Invalid ACL Type"},
                           {"PUT acl/create", R"({"Rules":"key {"})", "500 ACL rule compilation failed: ..."},
                           {"PUT acl/update", "", "400 ACL ID must be set"},
                           {"GET acl/info/", "", "400 Missing ACL"},
                           {"PUT acl/clone/none", "", "403 Permission denied"},
                           {"PUT acl/destroy/anonymous", "", "403 Permission denied: Cannot delete anonymous token"}});
}

TEST(ConsulLegacyAclTest, RulesOfABodyOrATokenTranslateToPrefixRules) {
  TestApi server;
  const std::string rules = R"(key "a" { policy = "read" })",
                    translated = "200 key_prefix \"a\" {\n  policy = \"read\"\n}";
  server.Apply(
      {Op(Verb::kSet, Token{.id = "old", .secret = "o", .legacy_rules = rules}), Op(Verb::kSet, Token{"new", "n"})});
  ExpectResponses(server, {{"POST acl/rules/translate", rules, translated},
                           {"POST acl/rules/translate", "key {", "400 Bad request: ..."},
                           {"GET acl/rules/translate/old", "", translated},
                           {"GET acl/rules/translate/new", "", "500 The specified token does not have any rules set"},
                           {"GET acl/rules/translate/none", "", "403 ACL not found"}});
}

}  // namespace
}  // namespace quorate::frontend::consul
