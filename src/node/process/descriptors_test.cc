#include "node/process/descriptors.h"

#include <gtest/gtest.h>

namespace quorate::server {
namespace {

TEST(DescriptorsTest, ClientsGetWhatTheServerItselfLeaves) {
  for (const std::uint64_t limit : {512u, 1024u, 4096u, 20'000u, 65'536u}) {
    const DescriptorPlan plan = PlanDescriptors(limit);
    const std::uint64_t shared = plan.client_connections + plan.agent_connections + plan.admin_connections +
                                 static_cast<std::uint64_t>(plan.keyspace_files);
    EXPECT_LE(shared + 192, limit) << limit;
    EXPECT_GE(plan.client_connections, limit / 8) << limit;
  }
  EXPECT_EQ(PlanDescriptors(1 << 20).client_connections, 16'384u);
}

TEST(DescriptorsTest, HighLimitLetsOneServerHoldTenThousandAgentsWithSeveralWatches) {
  EXPECT_EQ(PlanDescriptors(20'000).agent_connections, 0u);
  EXPECT_GE(PlanDescriptors(65'536).agent_connections, 40'000u);
}

TEST(DescriptorsTest, KeyspaceGetsMoreOnlyIfClientsHaveAllTheyMayUse) {
  EXPECT_EQ(PlanDescriptors(16'384).keyspace_files, 512);
  EXPECT_EQ(PlanDescriptors(20'000).client_connections, 16'384u);
  EXPECT_EQ(PlanDescriptors(20'000).keyspace_files, 20'000 - 16'384 - 192 - 32);
  EXPECT_EQ(PlanDescriptors(1 << 20).keyspace_files, 8'192);
}

TEST(DescriptorsTest, WithHardlyAnySomebodyMayStillAsk) {
  EXPECT_EQ(PlanDescriptors(64).client_connections, 16u);
  EXPECT_EQ(PlanDescriptors(64).keyspace_files, 32);
}

}  // namespace
}  // namespace quorate::server
