#include "frontend/consul/query/pattern.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace quorate::frontend::consul {
namespace {

TEST(ConsulPatternTest, ValidPatternMatchesAnywhereAndReturnsItsGroups) {
  const Pattern pattern("(a+)(x)?b");
  EXPECT_EQ(pattern.error(), "");
  EXPECT_EQ(pattern.group_count(), 2U);
  EXPECT_GT(pattern.instructions(), 3U);
  for (const char* text : {"aab", "-aab-"}) {
    EXPECT_TRUE(pattern.Matches(text));
    EXPECT_EQ(pattern.Groups(text), (std::vector<std::string>{"aab", "aa", ""}));
  }
  EXPECT_FALSE(pattern.Matches("b"));
  EXPECT_TRUE(pattern.Groups("b").empty());
}

TEST(ConsulPatternTest, InvalidOrOversizedPatternHasAnErrorAndMatchesNothing) {
  const std::string longest = "[" + std::string(4'094, 'a') + "]";
  EXPECT_TRUE(Pattern(longest).Matches("a"));
  EXPECT_EQ(Pattern("(a").error(), "error parsing regexp: missing closing ): `(a`");
  EXPECT_EQ(Pattern("[a").error(), "error parsing regexp: missing ]: [a");
  for (const Pattern& pattern : {Pattern("(a"), Pattern(longest + "?"), Pattern("a|(abcdefghijklmnop){1000}")}) {
    EXPECT_NE(pattern.error(), "");
    EXPECT_FALSE(pattern.Matches("a"));
    EXPECT_TRUE(pattern.Groups("a").empty());
    EXPECT_EQ(pattern.instructions() + pattern.group_count(), 0U);
  }
}

}  // namespace
}  // namespace quorate::frontend::consul
