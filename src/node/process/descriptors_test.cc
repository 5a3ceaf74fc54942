#include "node/process/descriptors.h"

#include <gtest/gtest.h>

namespace quorate::server {
namespace {

TEST(DescriptorsTest, ClientsGetWhatTheServerItselfLeaves) {
  for (const std::uint64_t limit : {512u, 1024u, 4096u, 20'000u, 65'536u}) {
    const DescriptorPlan plan = PlanDescriptors(limit);
    const std::uint64_t shared = plan.client_connections + plan.surplus_connections + plan.admin_connections +
                                 static_cast<std::uint64_t>(plan.keyspace_files);
    EXPECT_LE(shared + 192, limit) << limit;
    EXPECT_GE(plan.client_connections, limit / 8) << limit;
  }
  EXPECT_EQ(PlanDescriptors(1 << 20).client_connections, 16'384u);
}

TEST(DescriptorsTest, HighLimitLetsOneServerHoldTenThousandAgentsWithSeveralWatches) {
  EXPECT_EQ(PlanDescriptors(20'000).surplus_connections, 0u);
  EXPECT_GE(DivideConnections(PlanDescriptors(65'536), false, true).consul, 40'000u);
}

TEST(DescriptorsTest, PortsStayWithinThePlanAndAHighLimitCostsEtcdNothing) {
  for (const bool zookeeper : {false, true}) {
    for (const bool consul : {false, true}) {
      for (const std::uint64_t limit : {1024u, 20'000u, 65'536u, 524'288u}) {
        const DescriptorPlan plan = PlanDescriptors(limit);
        const PortConnections ports = DivideConnections(plan, zookeeper, consul);
        EXPECT_LE(ports.etcd + ports.zookeeper + ports.consul, plan.client_connections + plan.surplus_connections);
        EXPECT_EQ(ports.zookeeper != 0, zookeeper);
        EXPECT_EQ(ports.consul != 0, consul);
      }
      EXPECT_GE(DivideConnections(PlanDescriptors(65'536), zookeeper, consul).etcd, 10'000u);
      EXPECT_EQ(DivideConnections(PlanDescriptors(524'288), zookeeper, consul).etcd, 16'384u);
    }
  }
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
