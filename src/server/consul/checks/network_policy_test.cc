#include "server/consul/checks/network_policy.h"

#include <gtest/gtest.h>

// Tests which addresses a value of --check-networks allows.
namespace quorate::server::consul {
namespace {

bool IsAllowed(const char* networks, const char* address) {
  return CheckAddressAllowed(*net::ParseNetworks(networks), *net::IpAddress::Parse(address)).ok();
}

TEST(NetworkPolicyTest, OnlyAddressesInListedNetworksAreAllowed) {
  for (const char* address : {"10.16.0.0", "10.31.255.255", "::ffff:10.16.0.1", "fd00::1", "192.0.2.7"}) {
    EXPECT_TRUE(IsAllowed("10.16.0.0/12, fd00::/8, 192.0.2.7", address)) << address;
    EXPECT_FALSE(IsAllowed("", address)) << address;
  }
  for (const char* address : {"10.15.255.255", "10.32.0.0", "fc00::1", "192.0.2.6"}) {
    EXPECT_FALSE(IsAllowed("10.16.0.0/12, fd00::/8, 192.0.2.7", address)) << address;
  }
  EXPECT_FALSE(IsAllowed("::/0", "::ffff:10.0.0.1"));
}

TEST(NetworkPolicyTest, LoopbackAndLinkLocalAreAllowedOnlyIfListedExplicitly) {
  for (const char* address : {"127.0.0.1", "127.9.9.9", "::1", "0.0.0.0", "::", "::ffff:127.0.0.1", "169.254.7.7",
                              "::ffff:169.254.7.7", "fe80::1"}) {
    EXPECT_FALSE(IsAllowed("0.0.0.0/0, ::/0, 126.0.0.0/7, 169.0.0.0/8", address)) << address;
    EXPECT_TRUE(IsAllowed(address, address)) << address;
  }
  EXPECT_TRUE(IsAllowed("169.254.0.0/16", "169.254.7.7"));
  EXPECT_FALSE(IsAllowed("0.0.0.0/0, 127.0.0.0/8, 169.254.8.0/24", "169.254.7.7"));
}

TEST(NetworkPolicyTest, MetadataAddressesOutsideLinkLocalRangesAreAllowedOnlyIfListedExplicitly) {
  for (const char* address : {"fd00:ec2::254", "fd00:ec2::23", "fd20:ce::254", "100.100.100.200"}) {
    EXPECT_FALSE(IsAllowed("0.0.0.0/0, ::/0, fd00::/8, 100.64.0.0/10", address)) << address;
    EXPECT_TRUE(IsAllowed(address, address)) << address;
  }
  for (const char* address : {"fd00:ec3::254", "fd20:ce::255", "100.100.100.201"})
    EXPECT_TRUE(IsAllowed("0.0.0.0/0, ::/0", address)) << address;
}

}  // namespace
}  // namespace quorate::server::consul
