#include "node/config/site_flags.h"

#include <gtest/gtest.h>

#include <tuple>

namespace quorate::server {
namespace {

auto BoundsInMs(const char* list) {
  ServeFlags flags;
  flags.max_staleness = list;
  const StalenessBounds bounds = Validate(flags)->max_staleness;
  return std::tuple(NsToMs(bounds.etcd_ns), NsToMs(bounds.zookeeper_ns), NsToMs(bounds.consul_ns));
}

TEST(SiteFlagsTest, BoundOfOneProtocolOverridesTheGeneralBound) {
  EXPECT_EQ(BoundsInMs(""), std::tuple(0, 0, 0));
  EXPECT_EQ(BoundsInMs("2s"), std::tuple(2'000, 2'000, 2'000));
  EXPECT_EQ(BoundsInMs("zookeeper=500ms"), std::tuple(0, 500, 0));
  EXPECT_EQ(BoundsInMs(" consul = 1m , 2s\r\n"), std::tuple(2'000, 2'000, 60'000));
}

TEST(SiteFlagsTest, InvalidValueIsRefusedWithTheNameOfItsFlag) {
  for (const auto& [field, flag, value] :
       {std::tuple(&ServeFlags::max_staleness, "--max-staleness: ", "2"),
        std::tuple(&ServeFlags::max_staleness, "--max-staleness: ", "dns=2s"),
        std::tuple(&ServeFlags::zone, "--zone: ", "West"), std::tuple(&ServeFlags::role, "--role: ", "witness")}) {
    ServeFlags flags;
    flags.*field = value;
    EXPECT_TRUE(Validate(flags).status().message().starts_with(flag)) << value;
  }
}

TEST(SiteFlagsTest, TieBreakerIsSmallAndTakesNoClientsUnlessFlagsSayOtherwise) {
  ServeFlags flags;
  EXPECT_EQ(Validate(flags)->memory_bytes, 512u << 20);
  flags.role = "tie-breaker";
  EXPECT_TRUE(Validate(flags)->listen_etcd.empty());
  EXPECT_NE(Validate(flags)->listen_admin.port, 0);
  EXPECT_EQ(Validate(flags)->memory_bytes, 64u << 20);
  EXPECT_EQ(Validate(flags)->worker_threads, 0u);
  flags.listen_etcd = "127.0.0.1:2379";
  flags.memory = "1GiB";
  flags.reactors = "2";
  EXPECT_EQ(Validate(flags)->listen_etcd.size(), 1u);
  EXPECT_EQ(Validate(flags)->memory_bytes, 1u << 30);
  EXPECT_EQ(Validate(flags)->worker_threads, 2u);
}

}  // namespace
}  // namespace quorate::server
