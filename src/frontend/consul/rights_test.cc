#include "frontend/consul/rights.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "frontend/consul/api_testing.h"

namespace quorate::frontend::consul {
namespace {

class ConsulRightsTest : public testing::Test {
 protected:
  using enum Resource;

  static Rights WithRules(std::string_view text, bool default_allow = false) {
    Rights rights(default_allow);
    const std::vector<Rule> rules = *ParseRules(text, Syntax::kCurrent);
    for (const Rule& rule : rules) rights.Add(rule);
    return rights;
  }
  // Returns the highest access to each name as one letter: (w)rite, (l)ist, (r)ead, or a dash for none.
  static std::string AccessTo(const Rights& rights, Resource resource, const Strings& names) {
    std::string letters;
    for (const std::string& name : names) {
      const bool lists = rights.Allows(AccessLevel::kList, resource, name);
      letters += rights.CanWrite(resource, name) ? "w" : lists ? "l" : rights.CanRead(resource, name) ? "r" : "-";
    }
    return letters;
  }
  std::shared_ptr<const Rights> Resolve(Token token) {
    token.id = token.secret = "t";
    server.Apply({Op(Verb::kImport, token)});
    return RightsOf("t");
  }
  std::shared_ptr<const Rights> RightsOf(std::string_view secret) { return *resolver.RightsOf(server.store(), secret); }

  TestApi server;
  Options options = server.api.options();
  AclResolver resolver{options, server.clock};
};

TEST_F(ConsulRightsTest, ExactRuleBeatsTheLongestPrefixWhichBeatsTheDefault) {
  const char* rules = "key_prefix { b {policy=read} bb {policy=deny} bbb {policy=list} } key bb {policy=write}";
  const Strings names{"a", "b", "bb", "bba", "bbbb", "bbc", "bc", "c"};
  EXPECT_EQ(AccessTo(WithRules(rules), kKey, names), "-rw-l-r-");
  EXPECT_EQ(AccessTo(WithRules(rules, true), kKey, names), "wrw-l-rw");
  EXPECT_TRUE(WithRules(rules, true).CanWrite(kOperator));
  EXPECT_FALSE(WithRules(rules, true).CanRead(kAcl));
}

TEST_F(ConsulRightsTest, RulesForOneTargetMergeToDenyOrElseTheHigherLevel) {
  Rights rights = WithRules("key { a {policy=write} a {policy=read} } key_prefix { b {policy=write} b {policy=deny} }");
  EXPECT_EQ(FormatRules(rights.RulesFor(kKey)),
            FormatRules({{kKey, "a", false, AccessLevel::kWrite}, {kKey, "b", true}}));
  EXPECT_TRUE(rights.RulesFor(kNode).empty());
  EXPECT_EQ(rights.bytes(), 2U * (1 + 96));
  rights.Add({kAcl, "", false, AccessLevel::kRead});
  rights.Add({kAcl, "", true, AccessLevel::kWrite});
  EXPECT_TRUE(rights.CanWrite(kAcl));
}

TEST_F(ConsulRightsTest, RightsOnATreeConsiderRulesAboveAndBelowItsPrefix) {
  for (const bool by_default : {false, true}) {
    for (const auto& [rules, reads_any, writes_all] :
         {std::tuple("", by_default, by_default),
          {"key { a {policy=read} ac {policy=read} }", by_default, by_default},
          {"key abc {policy=write}", true, by_default},
          {"key ab {policy=deny}", by_default, false},
          {"key_prefix a {policy=write}", true, true},
          {"key_prefix a {policy=read}", true, false},
          {"key_prefix a {policy=deny}", false, false},
          {"key_prefix { a {policy=deny} abc {policy=deny} abd {policy=read} }", true, false},
          {"key_prefix { a {policy=write} abc {policy=write} abd {policy=list} }", true, false}}) {
      EXPECT_EQ(WithRules(rules, by_default).CanReadAny(kKey, "ab"), reads_any) << rules;
      EXPECT_EQ(WithRules(rules, by_default).CanWriteTree("ab"), writes_all) << rules;
    }
  }
}

TEST_F(ConsulRightsTest, InstancesAndChecksAreVisibleWithReadAccessToTheirNodeAndService) {
  const Rights rights = WithRules("node yes {policy=read} service yes {policy=read}");
  for (const Node& node : {Node{"yes"}, Node{"no"}}) {
    const bool reads_node = node.name == "yes";
    EXPECT_EQ(rights.CanSeeIgnoringNode(Check{node.name}), reads_node);
    for (const Service& service : {Service{.name = "yes"}, Service{.name = "no"}}) {
      const Check check{.node = node.name, .service_name = service.name};
      EXPECT_EQ(rights.CanSee(Instance{&node, &service}), reads_node && service.name == "yes");
      EXPECT_EQ(rights.CanSeeIgnoringNode(check), service.name == "yes");
    }
  }
}

TEST_F(ConsulRightsTest, ChangeNeedsWriteAccessToTheNewRecordAndToTheRecordThatItReplaces) {
  const Rights rights = WithRules("node { own {policy=write} N1 {policy=write} } service own {policy=write}");
  const auto can_change = [&](const auto& record) { return rights.CanChange(server.store(), record); };
  server.Apply({Op(Verb::kSet, Service{"n1", "s", "own"})});
  EXPECT_TRUE(can_change(Node{"own"}));
  for (const Node& node : {Node{"new"}, Node{"N1"}, Node{"own", NodeIdOf("n1")}}) EXPECT_FALSE(can_change(node));
  EXPECT_TRUE(can_change(Service{"n1", "new", "own"}));
  EXPECT_FALSE(can_change(Service{"n1", "s", "other"}));
  EXPECT_FALSE(can_change(Service{"n1", "consul", "own"}));
  EXPECT_TRUE(can_change(Check{"own", "c"}));
  EXPECT_FALSE(can_change(Check{"n1", "c"}));
  EXPECT_TRUE(can_change(Check{.node = "n1", .id = "c", .service_id = "s"}));
  EXPECT_TRUE(can_change(Check{.node = "n1", .id = "c", .service_id = "new", .service_name = "own"}));
  EXPECT_FALSE(can_change(Check{.node = "n1", .id = "c", .service_id = "consul", .service_name = "own"}));
  EXPECT_FALSE(can_change(Check{.node = "n1", .id = kSerfHealth, .service_id = "s"}));
}

TEST_F(ConsulRightsTest, TokenCombinesItsLegacyRulesWithThePoliciesAndRolesOfThisDatacenter) {
  server.Apply({Op(Verb::kSet, Policy{"a", "a", "", "key a {policy=write}"}),
                Op(Verb::kSet, Policy{"b", "b", "", "key b {policy=read}", {"dc2", "dc1"}}),
                Op(Verb::kSet, Policy{"c", "c", "", "key c {policy=write}", {"dc2"}}),
                Op(Verb::kSet, Role{"r", "r", "", {{"a", "b"}}})});
  Token token{.grants = {{"gone", "A", "c"}}, .roles = {"gone", "R"}, .legacy_rules = "key d {policy=list}"};
  EXPECT_EQ(AccessTo(*Resolve(token), kKey, {"a", "aa", "b", "c", "dd"}), "w-r-l");
  token.legacy_type = "management";
  EXPECT_EQ(AccessTo(*Resolve(token), kKey, {"a", "dd"}), "w-");
}

TEST_F(ConsulRightsTest, IdentitiesAndTemplatesGrantWriteAccessOnlyToTheirOwnNameInTheirDatacenters) {
  const auto services_and_nodes = [this](const Grants& grants) {
    const auto rights = Resolve({.grants = grants});
    return AccessTo(*rights, kService, {"a", "aa", "far"}) + " " + AccessTo(*rights, kNode, {"a", "aa", "far"});
  };
  const std::vector<AclIdentity> identities{{"far", {"dc2"}}, {"a", {"dc1"}}};
  const std::vector<TemplatedPolicy> templated{
      {"gone"}, {"builtin/node", {true, "far"}, {"dc2"}}, {"builtin/node", {true, "a"}}};
  EXPECT_EQ(services_and_nodes({.services = identities}), "wrr rrr");
  EXPECT_EQ(services_and_nodes({.nodes = identities}), "rrr w--");
  EXPECT_EQ(services_and_nodes({.templated = templated}), "rrr w--");
}

TEST_F(ConsulRightsTest, ServiceIdentityMayWriteItsOwnSidecarProxy) {
  const auto rights = Resolve({.grants = {.services = {{"a"}}}});
  EXPECT_EQ(AccessTo(*rights, kService, {"a-sidecar-proxy", "b-sidecar-proxy"}), "wr");
}

TEST_F(ConsulRightsTest, ImportedRulesThatDoNotParseDenyEverything) {
  options.acl.default_allow = true;
  EXPECT_TRUE(Resolve({})->CanWrite(kKey, "a"));
  EXPECT_FALSE(Resolve({.legacy_rules = "{"})->CanRead(kKey, "a"));
}

TEST_F(ConsulRightsTest, TokensWithTheSameGrantsShareRightsThatOtherChangesDoNotRebuild) {
  server.Apply({Op(Verb::kSet, Policy{"p", "p", "", "key a {policy=read}"})});
  const auto first = Resolve({.grants = {{"p"}}});
  server.Apply({Op(Verb::kSet, Token{"login", "login", "", {{"p"}}}), Op(Verb::kSet, Policy{"other", "other"})});
  EXPECT_EQ(RightsOf("t"), first);
  EXPECT_EQ(RightsOf("login"), first);
}

TEST_F(ConsulRightsTest, EachChangeOfATokensSourcesAppliesAtOnce) {
  server.Apply({Op(Verb::kSet, Policy{"p", "p", "", "key a {policy=read}"}), Op(Verb::kSet, Role{"r", "r"})});
  EXPECT_EQ(AccessTo(*Resolve({.grants = {{"p"}}, .roles = {"r"}}), kKey, {"a", "b"}), "r-");
  const std::pair<Operation, const char*> steps[] = {
      {Op(Verb::kSet, Policy{"p", "p", "", "key a {policy=write}"}), "w-"},
      {Op(Verb::kSet, Role{"r", "r", "", {{"q"}}}), "w-"},
      {Op(Verb::kSet, Policy{"q", "q", "", "key b {policy=read}"}), "wr"},
      {Op(Verb::kImport, Policy{"q", "q", "", "key a {policy=deny}"}), "--"},
      {Op(Verb::kSet, Policy{"q", "q", "", "key a {policy=deny}", {"elsewhere"}}), "w-"},
      {Op(Verb::kSet, Policy{"q", "q", "", "key b {policy=read}"}), "wr"},
      {Op(Verb::kDelete, Role{"r"}), "w-"},
      {Op(Verb::kDelete, Policy{"p"}), "--"}};
  for (const auto& [change, access] : steps) {
    server.Apply({change});
    EXPECT_EQ(AccessTo(*RightsOf("t"), kKey, {"a", "b"}), access);
  }
}

TEST_F(ConsulRightsTest, RightsStayRightWhileOutdatedPoliciesFillAndClearTheCache) {
  Resolve({.grants = {{"p"}}});
  for (const std::string& key : Numbered(600, "k#")) {
    server.Apply({Op(Verb::kSet, Policy{"p", "p", "", "key " + key + " {policy=read}"})});
    ASSERT_EQ(RightsOf("t")->RulesFor(kKey).at(0).name, key);
  }
}

TEST_F(ConsulRightsTest, CachedRightsEndWhenTheTokenExpires) {
  const auto first = Resolve({.expires_ns = 100});
  server.clock.wall_ns = 99;
  EXPECT_EQ(RightsOf("t"), first);
  server.clock.wall_ns = 100;
  EXPECT_EQ(resolver.RightsOf(server.store(), "t").status(), AclNotFound());
}

TEST_F(ConsulRightsTest, DisabledAclsAllowEverything) {
  options.acl.enabled = false;
  for (const Resource resource : {kKey, kAcl}) EXPECT_TRUE(RightsOf("unknown")->CanWrite(resource));
}

TEST_F(ConsulRightsTest, EmptySecretMeansTheDefaultTokenOrElseTheAnonymousToken) {
  EXPECT_FALSE(RightsOf("")->CanRead(kKey));
  resolver.SetDefaultToken(TestApi::kMaster);
  EXPECT_TRUE(RightsOf("")->CanWrite(kAcl));
  EXPECT_FALSE(RightsOf(kAnonymousSecret)->CanRead(kKey));
}

}  // namespace
}  // namespace quorate::frontend::consul
