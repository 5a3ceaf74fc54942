#include "node/membership/old_site.h"

#include <gtest/gtest.h>

namespace quorate::server {
namespace {

TEST(OldSiteTest, OnlyAnAncestorOfAnAuthenticatedCallerIsFenced) {
  const ClusterLineage first{ClusterId(1), {}};
  const ClusterLineage second{ClusterId(2), {first.cluster}};
  const ClusterLineage third{ClusterId(3), {first.cluster, second.cluster}};
  const ClusterLineage also_second{ClusterId(4), {first.cluster}};
  const ClusterLineage restored{ClusterId(5), {}};
  const std::tuple<ClusterLineage, ClusterLineage, FenceAnswer> cases[] = {
      {second, first, FenceAnswer::kFenced},       {third, first, FenceAnswer::kFenced},
      {third, second, FenceAnswer::kFenced},       {second, third, FenceAnswer::kRival},
      {second, also_second, FenceAnswer::kRival},  {restored, first, FenceAnswer::kUnrelated},
      {second, restored, FenceAnswer::kUnrelated}, {second, second, FenceAnswer::kSameCluster}};
  for (const auto& [caller, own, expected] : cases) {
    const ClusterLineage received = DecodeFenceRequest(EncodeFenceRequest(caller)).value_or(ClusterLineage());
    EXPECT_EQ(DecodeFenceAnswer(EncodeFenceAnswer(AnswerFenceRequest(received, own, true))), expected);
    EXPECT_NE(AnswerFenceRequest(received, own, false), FenceAnswer::kFenced);
  }
}

TEST(OldSiteTest, TruncatedRequestDoesNotDecode) {
  const std::string request = EncodeFenceRequest({ClusterId(2), {ClusterId(1)}});
  for (std::size_t size = 0; size < request.size(); ++size) EXPECT_FALSE(DecodeFenceRequest(request.substr(0, size)));
}

TEST(OldSiteTest, AddressIsCalledUntilItIsForgottenAndNeverAfterARestore) {
  const HostPort address{"::1", 2380};
  coord::PlacementPolicy policy;
  policy.SetZone("n1", "east");
  AddOldAddress(address, ClusterId(UINT64_MAX), &policy);
  EXPECT_EQ(policy.ZoneOf("[::1]:2380"), "superseded:18446744073709551615");  // Version 0.8.0 stores this.
  EXPECT_EQ(OldAddresses(policy, {ClusterId(UINT64_MAX)}), std::vector{address});
  EXPECT_TRUE(OldAddresses(policy, {}).empty());
  EXPECT_TRUE(ForgetOldAddress(address, &policy));
  EXPECT_FALSE(ForgetOldAddress(address, &policy));
  EXPECT_EQ(policy.ZoneOf("n1"), "east");
}

TEST(OldSiteTest, ReachableClientUrlsAreKeptUntilTheirPeerAddressIsForgotten) {
  const HostPort peer{"10.0.0.1", 2380};
  coord::PlacementPolicy policy;
  AddOldAddress(peer, ClusterId(1), &policy);
  for (const char* url : {"https://10.0.0.1:2379", "http://127.0.0.1:2379", "unix://etcd:1"})
    AddOldClientUrl(peer, url, &policy);
  EXPECT_EQ(policy.ZoneOf("https://10.0.0.1:2379"), "superseded-client:10.0.0.1:2380");  // This is stored on disk.
  const ClientAddress reachable{{"10.0.0.1", 2379}, true};
  EXPECT_EQ(OldClientAddresses(policy, peer), std::vector{reachable});
  EXPECT_EQ(OldAddresses(policy, {ClusterId(1)}), std::vector{peer});
  EXPECT_TRUE(ForgetOldAddress(peer, &policy));
  EXPECT_TRUE(policy.zones.empty());
}

}  // namespace
}  // namespace quorate::server
