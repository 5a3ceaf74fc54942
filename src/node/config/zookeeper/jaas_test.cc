#include "node/config/zookeeper/jaas.h"

#include <gtest/gtest.h>

namespace quorate::server::zookeeper {
namespace {

std::optional<std::string> FindProperty(const std::string& name) {
  if (name == "secret") return "s3${nested}";
  return std::nullopt;
}

Result<std::vector<LoginModule>> ParseWithPassword(const std::string& value) {
  return ParseJaas("Server { b.Digest required user_bob=\"" + value + "\"; };", "jaas.conf", "Server", FindProperty);
}

TEST(JaasTest, PropertiesAreExpandedAsInJava) {
  const std::map<std::string, std::string> cases{{"${secret}", "s3${nested}"},
                                                 {"a${secret}b${secret}", "as3${nested}bs3${nested}"},
                                                 {"${{secret}}", "${{secret}}"},
                                                 {"${secret", "${secret"},
                                                 {"$secret}", "$secret}"}};
  for (const auto& [written, expected] : cases) {
    const auto modules = ParseWithPassword(written);

    ASSERT_TRUE(modules.ok()) << written;
    EXPECT_EQ(modules->front().options.at("user_bob"), expected) << written;
  }
}

TEST(JaasTest, UnsetPropertyIsRejectedWithoutQuotingThePassword) {
  const auto modules = ParseWithPassword("${hunter2}");

  ASSERT_FALSE(modules.ok());
  EXPECT_TRUE(modules.status().message().contains("is not set"));
  EXPECT_FALSE(modules.status().message().contains("hunter2"));
}

TEST(JaasTest, FileWithSeveralSectionsYieldsTheModulesOfTheRequestedOne) {
  const auto modules = ParseJaas(
      "Client { a.Digest required username=\"bob\"; };\n"
      "Server { b.Digest required user_bob=\"secret\"; }\n"
      "QuorumServer { c.Digest required; };\n",
      "jaas.conf", "Server", FindProperty);
  ASSERT_TRUE(modules.ok()) << modules.status().message();
  ASSERT_EQ(modules->size(), 1U);
  EXPECT_EQ(modules->front().name, "b.Digest");
  EXPECT_EQ(modules->front().options, (std::map<std::string, std::string>{{"user_bob", "secret"}}));
}

TEST(JaasTest, UnclosedSectionIsRejectedWithFileAndLine) {
  const auto modules =
      ParseJaas("Server {\n b.Digest required user_bob=\"secret\";", "jaas.conf", "Server", FindProperty);
  ASSERT_FALSE(modules.ok());
  EXPECT_EQ(modules.status().message(), "jaas.conf:2: expected \"}\"");
}

}  // namespace
}  // namespace quorate::server::zookeeper
