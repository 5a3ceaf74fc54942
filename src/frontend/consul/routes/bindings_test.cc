#include "frontend/consul/routes/bindings.h"

#include <gtest/gtest.h>

#include <string>

#include "frontend/consul/api_testing.h"

namespace quorate::frontend::consul {
namespace {

TEST(ConsulBindingsTest, TokenNameFormatIsExpandedInASinglePass) {
  const std::string longest(kNameBytesMax, 'x'), error = "cannot apply TokenNameFormat: ";
  const BindVariables variables{{"a", "Ann"}, {"nested", "${a}"}, {"zero", std::string("x\0y", 3)}, {"long", longest}};
  for (const auto& [format, expected] : Pairs{{"", ""},
                                              {"${auth_method_type}-${auth_method_name}", "jwt-m"},
                                              {"<${  a  }${a}>", "<AnnAnn>"},
                                              {"$${a} $a }", "${a} $a }"},
                                              {"${nested}", "${a}"},
                                              {"${zero}", "xy"},
                                              {"${long}", longest},
                                              {"${long}x", error + "the interpolated name is too long"},
                                              {"${long}x${b}", error + "the interpolated name is too long"},
                                              {"${a", error + R"("${" is not closed)"},
                                              {"${b}", error + "unknown variable accessed: b"}}) {
    const Result<std::string> name = TokenNameOf({.id = "m", .type = "jwt", .token_name_format = format}, variables);
    EXPECT_EQ(name.ok() ? *name : name.status().message(), expected) << format;
  }
}

TEST(ConsulBindingsTest, BoundNameMustBePlainExceptForAPolicyPrefixThatTheRuleSupplies) {
  const TestApi server;
  const auto binds = [&server](const char* type, const char* name, const std::string& claim) {
    Token token;
    return ApplyBindingRule({.bind_type = type, .bind_name = name}, {{"c", claim}}, server.store(), "dc1", &token).ok();
  };
  EXPECT_TRUE(binds("policy", "team/${c}", "a"));
  EXPECT_FALSE(binds("role", "team/${c}", "a"));
  EXPECT_FALSE(binds("policy", "team/${c}", "a/b"));
  EXPECT_FALSE(binds("policy", "${c}", "builtin/global-read-only"));
  EXPECT_FALSE(binds("policy", "builtin${c}", "/global-read-only"));
  EXPECT_FALSE(binds("service", "${c}", ""));
  EXPECT_TRUE(binds("service", "${c}", std::string(256, 'x')));
  EXPECT_FALSE(binds("service", "${c}", std::string(257, 'x')));
}

TEST(ConsulBindingsTest, TemplatedPolicyIsGrantedOnlyForAPlainClaimInLowerCase) {
  const BindingRule rule{
      .bind_type = "templated-policy", .bind_name = "builtin/node", .bind_variables = {true, "${c}"}};
  const TestApi server;
  Token token;
  EXPECT_FALSE(ApplyBindingRule(rule, {{"c", "a b"}}, server.store(), "dc1", &token).ok());
  EXPECT_TRUE(ApplyBindingRule(rule, {{"c", "Ann"}}, server.store(), "dc1", &token).ok());
  ASSERT_EQ(token.grants.templated.size(), 1U);
  EXPECT_EQ(token.grants.templated[0].variables.name, "ann");
}

TEST(ConsulBindingsTest, RuleMayUseOnlyMappedClaimsAndBindVarsOnlyWithATemplate) {
  JwtConfig config;
  config.value_mappings = {{"sub", "user"}};
  const auto error = [&config](const char* type, const char* name, const char* variable = "") {
    const Status status =
        ValidateBindingRule({.bind_type = type, .bind_name = name, .bind_variables = {true, variable}}, config);
    return std::string(status.message());
  };
  const std::string unknown =
      "Invalid Binding Rule: invalid BindName or BindVars: unknown variable accessed: value.sub";
  for (const char* type : {"service", "node", "role", "policy"}) EXPECT_EQ(error(type, "${value.user}"), "");
  EXPECT_EQ(error("templated-policy", "builtin/node", "${value.user}"), "");
  EXPECT_EQ(error("templated-policy", "builtin/node", "${value.sub}"), unknown);
  EXPECT_EQ(error("role", "${value.sub}"), unknown);
  EXPECT_EQ(error("role", "r", "v"),
            "Invalid Binding Rule: BindVars cannot be set when BindType is not templated-policy");
}

TEST(ConsulBindingsTest, SelectorSeesValuesAndLists) {
  const auto matches = [](const char* selector) {
    Output out;
    return SelectorMatches({.selector = selector}, {{{"user", "ann"}}, {{"groups", {"dev", "ops"}}}}, out);
  };
  EXPECT_TRUE(matches(""));
  EXPECT_TRUE(matches(R"(value.user matches "^a" and ops in list.groups)"));
  EXPECT_FALSE(matches("admin in list.groups"));
  Output exhausted(1);
  EXPECT_FALSE(SelectorMatches({}, {}, exhausted));
}

TEST(ConsulBindingsTest, InvalidSelectorIsRefusedAndMatchesNothing) {
  const std::string long_pattern = "value.user not matches `(" + std::string(1'000, 'x') + "`";
  for (const std::string& selector : Strings{"value.user ==", "other.user != a", long_pattern}) {
    const BindingRule rule{.selector = selector, .bind_type = "role", .bind_name = "r"};
    EXPECT_TRUE(ValidateBindingRule(rule, {}).message().starts_with("invalid Binding Rule: Selector is invalid: "))
        << selector;
    Output out;
    EXPECT_FALSE(SelectorMatches(rule, {}, out)) << selector;
  }
}

TEST(ConsulBindingsTest, SelectorAbove16KiBIsRefused) {
  BindingRule rule{.selector = "value.user == ", .bind_type = "role", .bind_name = "r"};
  rule.selector.resize(16 << 10, 'x');
  EXPECT_TRUE(ValidateBindingRule(rule, {}).ok());
  rule.selector += 'x';
  EXPECT_EQ(ValidateBindingRule(rule, {}).message(), "invalid Binding Rule: Selector has more than 16 KiB");
}

}  // namespace
}  // namespace quorate::frontend::consul
