#include "frontend/consul/rules.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "frontend/consul/lexer.h"
#include "frontend/consul/policy_templates.h"

namespace quorate::frontend::consul {
namespace {

class ConsulRulesTest : public testing::Test {
 protected:
  // Writes each rule as resource:name=level. A star follows the name of a prefix rule.
  static std::string Brief(const std::vector<Rule>& rules) {
    constexpr const char* kResources[] = {"agent",   "event",   "key", "node",    "query",
                                          "service", "session", "acl", "keyring", "operator"};
    std::string text;
    for (const Rule& rule : rules) {
      text.append(text.empty() ? "" : " ").append(kResources[static_cast<int>(rule.resource)]).append(":");
      text.append(rule.name).append(rule.prefix && rule.resource < Resource::kAcl ? "*=" : "=");
      text += "rlwd"[static_cast<int>(rule.level)];
    }
    return text;
  }
  static std::string Parsed(std::string_view text, Syntax syntax = Syntax::kCurrent) {
    const Result<std::vector<Rule>> rules = ParseRules(text, syntax);
    return rules.ok() ? Brief(*rules) : rules.status().message();
  }
};

TEST_F(ConsulRulesTest, AllSpellingsOfHclAndJsonGiveTheSameRules) {
  for (const char* text :
       {R"(key "a" { policy = "list" } key_prefix "b.c" { policy = "deny" } acl = "read")",
        "\xef\xbb\xbf# x\nKEY `a`{Policy=list},// y\nkey_prefix/**/b.c/*/ z\n*/{policy=deny}\r\n\tacl=read # end",
        R"({"key":{"\u0061":{"policy":"list"}},"key_prefix":{"b.c":{"policy":"deny"}},"acl":"read","keyring":""})",
        R"({"key":[{"a":[{"policy":"list"}]},{}],"key_prefix":[{"b.c":[{"policy":"deny"}]}],"acl":"read","node":null})",
        R"(key a { policy = list policy = read other = write sentinel { policy = deny } empty {} } mesh = write
           key_prefix b.c { policy = [write, deny] } identity x { policy = odd } acl = read)"})
    EXPECT_EQ(Parsed(text), "key:a=l key:b.c*=d acl:=r") << text;
  EXPECT_EQ(Parsed("node { a { policy = write } b { policy = read } }"), "node:a=w node:b=r");
}

TEST_F(ConsulRulesTest, LegacyNamesArePrefixesAndCannotGrantAclRights) {
  EXPECT_EQ(Parsed("key a {policy=read} key_prefix b {policy=read} acl=write operator=write", Syntax::kLegacy),
            "key:a*=r operator:=w");
}

TEST_F(ConsulRulesTest, PrefixRuleForAResourceWithoutNamesGrantsNothing) {
  EXPECT_EQ(Parsed(R"(acl_prefix=write operator_prefix=read keyring_prefix "" {policy=write} acl=read)"), "acl:=r");
}

TEST_F(ConsulRulesTest, InvalidRuleIsNamedAndASyntaxErrorIsLocated) {
  for (const auto& [text, error] : {std::pair("key a { policy = reed }", R"(Invalid key policy: "reed" for "a")"),
                                    {"acl = read key a { polcy = read }", R"(Invalid key policy: "" for "a")"},
                                    {"node a { policy = list }", R"(Invalid node policy: "list" for "a")"},
                                    {"session = read", R"(Invalid session policy: "read" for "")"},
                                    {"key a = read", R"(Invalid key policy: "read" for "a")"},
                                    {"acl a { policy = read }", R"(Invalid acl policy: "read" for "a")"},
                                    {"key a {", "Failed to parse ACL rules: 1:8: expected a name or a value"},
                                    {"\nacl =\n [?", "Failed to parse ACL rules: 3:3: expected a name or a value"},
                                    {"key \"a", "Failed to parse ACL rules: 1:5: expected a text in quotes"},
                                    {"key `a", "Failed to parse ACL rules: 1:7: expected `"},
                                    {" /* a", "Failed to parse ACL rules: 1:2: expected */"}})
    EXPECT_EQ(Parsed(text), error) << text;
}

TEST_F(ConsulRulesTest, NestingIsLimitedToSixteenLevelsAndANameTo1024Bytes) {
  for (const int depth : {16, 17}) {
    for (const auto& [open, close] : {std::pair("x ", ""), {"x {", "}"}, {"x = {", "}"}}) {
      std::string text = "x = 1";
      for (int level = 0; level < depth; ++level) text.insert(0, open).append(close);
      const char* expected = depth == 16 ? "" : "Failed to parse ACL rules: they are nested too deeply";
      EXPECT_EQ(Parsed(text), expected) << text;
      EXPECT_EQ(Parsed(text.insert(0, "{").append("}")), expected) << text;
    }
    EXPECT_EQ(Parsed(std::string("x = ").append(depth, '[').append(depth, ']')).empty(), depth == 16);
  }
  EXPECT_EQ(Parsed(std::string(1'024, 'x') + " = 1"), "");
  EXPECT_EQ(Parsed(std::string(1'025, 'x') + " = 1"), "Failed to parse ACL rules: a name is too long");
}

TEST_F(ConsulRulesTest, FormattedRulesAreHclThatParsesBack) {
  const std::string text = "key \"a\\\"\" {\n  policy = \"list\"\n}\n\nacl = \"deny\"";
  EXPECT_EQ(FormatRules(*ParseRules(text, Syntax::kCurrent)), text);
  EXPECT_EQ(Parsed(FormatRules(ManagementRules())),
            "agent:*=w event:*=w key:*=w node:*=w query:*=w service:*=w session:*=w acl:=w keyring:=w operator:=w");
}

TEST_F(ConsulRulesTest, TemplatesGrantConsulsRightsAndNeedAPlainNameOnlyIfTheyUseIt) {
  for (const auto& [name, rules] :
       {std::pair("builtin/api-gateway", "node:*=r service:*=r service:X=w"),
        {"builtin/dns", "node:*=r service:*=r query:*=r"},
        {"builtin/node", "node:X=w service:*=r"},
        {"builtin/nomad-client", "agent:*=r node:*=r service:*=w key:*=r"},
        {"builtin/nomad-server", "acl:=w agent:*=r node:*=r service:*=w"},
        {"builtin/service", "service:X=w service:X-sidecar-proxy=w service:*=r node:*=r"}}) {
    ASSERT_TRUE(ValidateTemplatedPolicy({name, {true, "a-Z_9"}}).ok()) << name;
    EXPECT_EQ(Brief(FindPolicyTemplate(name)->Instantiate("X")), rules);
    const bool ignores_name = std::string_view(rules).find('X') == std::string_view::npos;
    for (const char* invalid : {"", "a b"})
      EXPECT_EQ(ValidateTemplatedPolicy({name, {true, invalid}}).ok(), ignores_name);
  }
  EXPECT_EQ(ValidateTemplatedPolicy({"x"}).message(), R"(no such ACL templated policy with Name "x")");
}

TEST_F(ConsulRulesTest, LexerConsumesOnlyWholeWordsAndStopsAtItsFirstError) {
  Lexer in(" not note_1-x");
  EXPECT_TRUE(in.ConsumeWord("not"));
  EXPECT_FALSE(in.ConsumeWord("not"));
  EXPECT_EQ(in.ReadWord(), "note_1");
  in.Fail("first");
  in.Fail("second");
  EXPECT_TRUE(in.AtEnd());
  EXPECT_EQ(in.error(), "first");
}

}  // namespace
}  // namespace quorate::frontend::consul
