// Tests the ids of the ACL scheme `ip`, in both IP families.
#include "coord/znode/acls.h"

#include <gtest/gtest.h>

#include <string>

namespace quorate::coord {
namespace {

bool SubnetAdmits(const std::string& subnet, const std::string& address, bool matches_ipv6 = true) {
  ZnodeCaller caller;
  caller.ids.push_back({"ip", address});
  return IndexedAcl({{AclEntry::kAll, {"ip", subnet}}}).PermissionsOf(caller, matches_ipv6) != 0;
}

TEST(SubnetTest, EachSpellingYieldsItsAddress) {
  const struct {
    const char* text;
    absl::uint128 address;
  } cases[] = {
      {"10.1.2.3", 0x0a010203},
      {"10.1.2.3/8", 0x0a010203},
      {"::", 0},
      {"::1", 1},
      {"0:0:0:0:0:0:0:1", 1},
      {"fd00::/8", absl::MakeUint128(0xfd00'0000'0000'0000, 0)},
      {"FD00:0001::a:B", absl::MakeUint128(0xfd00'0001'0000'0000, 0x000a'000b)},
      {"1:2:3:4:5:6:7::", absl::MakeUint128(0x0001'0002'0003'0004, 0x0005'0006'0007'0000)},
      {"::2:3:4:5:6:7:8/128", absl::MakeUint128(0x0000'0002'0003'0004, 0x0005'0006'0007'0008)},
  };
  for (const auto& [text, address] : cases) {
    const std::optional<Subnet> subnet = Subnet::Parse(text);
    ASSERT_TRUE(subnet.has_value()) << text;
    EXPECT_TRUE(subnet->address == address) << text;
  }
}

TEST(SubnetTest, MalformedIdsAreRefused) {
  for (const char* text : {"", "host", "10.0.0", "10.0.0.256", "10.0.0.0/33", "10.0.0.1:2181"})
    EXPECT_FALSE(Subnet::Parse(text).has_value()) << text;
  for (const char* text :
       {":", ":::", ":1", "1:", "::1:", "1::2::3", "1:2:3:4:5:6:7", "1:2:3:4:5:6:7:8:9", "1:2:3:4::5:6:7:8", "::00001",
        "::g", "::-1", "::/", "::/129", "::/-1", "::/8/8", "[::1]", "fe80::1%eth0", "::ffff:10.0.0.1"})
    EXPECT_FALSE(Subnet::Parse(text).has_value()) << text;
}

TEST(SubnetTest, SubnetAdmitsOnlyAddressesOfItsFamilyAndPrefix) {
  const struct {
    const char *subnet, *inside, *outside;
  } cases[] = {
      {"10.0.0.0/8", "10.255.0.1", "11.0.0.1"},
      {"0.0.0.0/0", "10.0.0.1", "::1"},
      {"0.0.0.1", "0.0.0.1", "::1"},
      {"::/0", "fd00::1", "10.0.0.1"},
      {"0:0:0:0:0:0:0:1", "::1", "::2"},
      {"fd00::/8", "fdff::1", "fc00::1"},
      {"fd00::7/65", "fd00::7fff:0:0:1", "fd00::8000:0:0:1"},
      {"fd00::2/127", "fd00::3", "fd00::1"},
  };
  for (const auto& [subnet, inside, outside] : cases) {
    EXPECT_TRUE(SubnetAdmits(subnet, inside)) << subnet;
    EXPECT_FALSE(SubnetAdmits(subnet, outside)) << subnet;
  }
}

// Older members match no IPv6 id, and all members must apply a write alike.
TEST(SubnetTest, BelowTheFeatureLevelOnlyIpv4Matches) {
  EXPECT_FALSE(SubnetAdmits("::1", "::1", /*matches_ipv6=*/false));
  EXPECT_TRUE(SubnetAdmits("10.0.0.1", "10.0.0.1", /*matches_ipv6=*/false));
}

}  // namespace
}  // namespace quorate::coord
