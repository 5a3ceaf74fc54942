#include "frontend/sasl/principal_rules.h"

#include <gtest/gtest.h>

namespace quorate::server::zookeeper {
namespace {

TEST(PrincipalRulesTest, FirstMatchingRuleGivesTheName) {
  struct Case {
    std::string rules;
    std::vector<std::string> components;
    std::string realm;
    std::optional<std::string> name;
  };
  const Case cases[] = {
      {"DEFAULT", {"kafka", "host"}, "HOME", "kafka"},
      {"DEFAULT", {"kafka"}, "OTHER", std::nullopt},
      {"", {"kafka"}, "HOME", std::nullopt},
      {"RULE:[2:$1@$0](kafka@OTHER)s/@.*//DEFAULT", {"kafka", "host"}, "OTHER", "kafka"},
      {"RULE:[2:$1@$0](kafka@OTHER)s/@.*//DEFAULT", {"kafka"}, "OTHER", std::nullopt},
      {"RULE:[2:$1@$0](kafka@OTHER)s/@.*//DEFAULT", {"bob", "host"}, "HOME", "bob"},
      {"RULE:[1:$1@$0](kafka@OTHER)s/@.*//", {"kafka"}, "OTHER.EVIL", std::nullopt},
      {" RULE:[1:a-$1]\n RULE:[1:b-$1] ", {"bob"}, "OTHER", "a-bob"},
      {"RULE:[2:$2-$1]s/o/0/", {"bob", "host"}, "HOME", "h0st-bob"},
      {"RULE:[2:$2-$1]s/o/0/g", {"bob", "host"}, "HOME", "h0st-b0b"},
      {"RULE:[1:$1]s/(b)(o)/$2\\$$1/", {"bob"}, "HOME", "o$bb"},
      {"RULE:[1:$1@$0]DEFAULT", {"bob"}, "HOME", std::nullopt},
  };
  for (const Case& one : cases) {
    const Result<PrincipalRules> rules = PrincipalRules::Parse(one.rules);

    ASSERT_TRUE(rules.ok()) << one.rules;
    EXPECT_EQ(rules->ShortName(one.components, one.realm, one.realm == "HOME"), one.name) << one.rules;
  }
}

TEST(PrincipalRulesTest, MalformedOrUnsupportedRuleIsRejected) {
  for (const char* text : {"default", "RULE:", "RULE:[0:$0]", "RULE:[1:$2]", "RULE:[1:$]", "RULE:[1:$1](a",
                           "RULE:[1:$1]([)", "RULE:[1:$1]s/a/$1/", "RULE:[1:$1]s/(?=a)/b/", "RULE:[1:$1]/L"}) {
    EXPECT_EQ(PrincipalRules::Parse(text).status().code(), StatusCode::kInvalidArgument) << text;
  }
}

}  // namespace
}  // namespace quorate::server::zookeeper
