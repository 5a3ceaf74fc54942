#include "node/config/zookeeper/jaas.h"

#include <gtest/gtest.h>

namespace quorate::server::zookeeper {
namespace {

TEST(JaasTest, FileWithSeveralSectionsYieldsTheModulesOfTheRequestedOne) {
  const auto modules = ParseJaas(
      "Client { a.Digest required username=\"bob\"; };\n"
      "Server { b.Digest required user_bob=\"secret\"; }\n"
      "QuorumServer { c.Digest required; };\n",
      "jaas.conf", "Server");
  ASSERT_TRUE(modules.ok()) << modules.status().message();
  ASSERT_EQ(modules->size(), 1U);
  EXPECT_EQ(modules->front().name, "b.Digest");
  EXPECT_EQ(modules->front().options, (std::map<std::string, std::string>{{"user_bob", "secret"}}));
}

TEST(JaasTest, UnclosedSectionIsRejectedWithFileAndLine) {
  const auto modules = ParseJaas("Server {\n b.Digest required user_bob=\"secret\";", "jaas.conf", "Server");
  ASSERT_FALSE(modules.ok());
  EXPECT_EQ(modules.status().message(), "jaas.conf:2: expected \"}\"");
}

}  // namespace
}  // namespace quorate::server::zookeeper
