#include "cli/etcd_compat/etcd/etcd_member.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "base/time_units.h"

namespace quorate::cli {
namespace {

using Words = std::vector<std::string>;
using FlagValues = std::map<std::string, std::string, std::less<>>;

Result<EtcdMember> Configure(FlagValues flags, bool from_file = false) {
  EtcdSettings settings;
  settings.etcd_flags = std::move(flags);
  settings.from_file = from_file;
  return ConfigureEtcdMember(std::move(settings));
}

std::string RefusalMessage(FlagValues flags) {
  return Configure(std::move(flags)).status().message();
}

const FlagValues kThreeMemberFlags{{"name", "b"},
                                   {"listen-peer-urls", "http://0.0.0.0:2380"},
                                   {"initial-advertise-peer-urls", "http://b:2380"},
                                   {"listen-client-urls", "http://0.0.0.0:2379"},
                                   {"advertise-client-urls", "http://b:2379"},
                                   {"initial-cluster", "a=http://a:2380,b=http://b:2380,c=http://c:2380"}};

FlagValues WithOverrides(FlagValues flags, const FlagValues& overrides) {
  for (const auto& [name, value] : overrides) flags[name] = value;
  return flags;
}

TEST(EtcdMemberTest, NoFlagsGiveEtcdDefaults) {
  const Result<EtcdMember> member = Configure({});
  ASSERT_TRUE(member.ok()) << member.status().message();
  const server::ServeConfig& config = member->config;
  EXPECT_EQ(config.name, "default");
  EXPECT_EQ(config.data_dir, "default.etcd");
  EXPECT_EQ(config.self, ReplicaId(0x8e9e05c52164694d));  // The id that etcd computes for its defaults.
  EXPECT_EQ(config.cluster, ClusterId(0xcdf818194e3a8c32));
  EXPECT_EQ(config.listen_etcd, (std::vector<server::ClientAddress>{{{"localhost", 2379}, false}}));
  EXPECT_EQ(config.listen_peer, (server::HostPort{"localhost", 2380}));
  EXPECT_EQ(config.listen_admin.port, 0);
  EXPECT_EQ(config.heartbeat_ns, 100 * kMillisecond);
  EXPECT_EQ(config.election_ns, kSecond);
  EXPECT_EQ(config.advertise_etcd, Words{"http://localhost:2379"});
  EXPECT_TRUE(member->warnings.empty());
}

TEST(EtcdMemberTest, InitialClusterOrderDoesNotAffectIds) {
  const Result<EtcdMember> first = Configure(kThreeMemberFlags);
  const Result<EtcdMember> reordered = Configure(
      WithOverrides(kThreeMemberFlags, {{"initial-cluster", "c=http://c:2380, b=http://b:2380,\na=http://a:2380,"}}));
  ASSERT_TRUE(first.ok()) << first.status().message();
  ASSERT_TRUE(reordered.ok()) << reordered.status().message();
  EXPECT_EQ(first->config.cluster, reordered->config.cluster);
  EXPECT_EQ(first->config.self, reordered->config.self);
  EXPECT_EQ(first->config.members, reordered->config.members);
  EXPECT_EQ(first->config.listen_peer, (server::HostPort{"::", 2380}));
  EXPECT_EQ(first->config.advertise_peer, (server::HostPort{"b", 2380}));
  EXPECT_FALSE(first->config.join);
}

TEST(EtcdMemberTest, ExistingClusterStateJoinsThroughOtherMembers) {
  const Result<EtcdMember> member =
      Configure(WithOverrides(kThreeMemberFlags, {{"initial-cluster-state", "existing"}}));
  ASSERT_TRUE(member.ok()) << member.status().message();
  ASSERT_TRUE(member->config.join);
  EXPECT_EQ(member->config.join->size(), 2U);
  EXPECT_EQ(member->config.advertise_peer, (server::HostPort{"b", 2380}));
}

TEST(EtcdMemberTest, InitialClusterIsIgnoredWhenDataExists) {
  const std::string directory = testing::TempDir() + "etcd-member-" + std::to_string(::getpid());
  std::filesystem::create_directories(directory);
  const FlagValues unlisted_name = WithOverrides(kThreeMemberFlags, {{"initial-cluster", "x=http://x:2380"}});
  EXPECT_EQ(RefusalMessage(unlisted_name), "couldn't find local name \"b\" in the initial cluster configuration");
  std::ofstream(directory + "/cluster") << "x";
  EXPECT_TRUE(Configure(WithOverrides(unlisted_name, {{"data-dir", directory}})).ok());
  std::filesystem::remove_all(directory);
}

TEST(EtcdMemberTest, WildcardAddressIsAdvertisedUnchanged) {
  const FlagValues single_member{{"listen-client-urls", "http://0.0.0.0:2379"},
                                 {"advertise-client-urls", "http://0.0.0.0:2379"},
                                 {"listen-peer-urls", "http://0.0.0.0:2380"},
                                 {"initial-advertise-peer-urls", "http://0.0.0.0:2380"},
                                 {"initial-cluster", "default=http://0.0.0.0:2380"}};
  const Result<EtcdMember> member = Configure(single_member);
  ASSERT_TRUE(member.ok()) << member.status().message();
  EXPECT_EQ(member->config.advertise_etcd, Words{"http://0.0.0.0:2379"});
}

TEST(EtcdMemberTest, UrlSchemeDeterminesWhetherPortUsesTls) {
  const FlagValues with_certificates =
      WithOverrides(kThreeMemberFlags, {{"cert-file", "/c"}, {"key-file", "/k"}, {"trusted-ca-file", "/ca"}});
  const Result<EtcdMember> plaintext = Configure(with_certificates);
  ASSERT_TRUE(plaintext.ok()) << plaintext.status().message();
  EXPECT_FALSE(plaintext->config.etcd_tls.enabled());
  EXPECT_EQ(plaintext->warnings.size(), 1U);
  const std::string both = "https://10.0.0.1:2379,http://127.0.0.1:2379";
  const Result<EtcdMember> mixed = Configure(WithOverrides(with_certificates, {{"listen-client-urls", both}}));
  ASSERT_TRUE(mixed.ok()) << mixed.status().message();
  EXPECT_EQ(mixed->config.listen_etcd,
            (std::vector<server::ClientAddress>{{{"127.0.0.1", 2379}, false}, {{"10.0.0.1", 2379}, true}}));
  EXPECT_EQ(mixed->config.etcd_tls.ca_file, "/ca");
  EXPECT_TRUE(RefusalMessage(WithOverrides(kThreeMemberFlags, {{"listen-client-urls", both}}))
                  .starts_with("TLS key/cert (--cert-file, --key-file) must"));
  EXPECT_TRUE(RefusalMessage(WithOverrides(kThreeMemberFlags,
                                           {{"listen-peer-urls", "https://0.0.0.0:2380"}, {"peer-auto-tls", "true"}}))
                  .starts_with("--initial-cluster: http://a:2380 and --listen-peer-urls must have the same scheme"));
}

TEST(EtcdMemberTest, IgnoredFlagWarnsUnlessSetToEtcdDefault) {
  EXPECT_TRUE(Configure({{"snapshot-count", "100000"}, {"pre-vote", "1"}, {"proxy", "off"}})->warnings.empty());
  const Result<EtcdMember> member = Configure({{"snapshot-count", "10000"}, {"max-request-bytes", "33554432"}});
  ASSERT_TRUE(member.ok()) << member.status().message();
  ASSERT_EQ(member->warnings.size(), 2U);
  EXPECT_TRUE(member->warnings[0].starts_with("--snapshot-count has no effect: ")) << member->warnings[0];
  EXPECT_EQ(member->config.max_request_bytes, std::size_t{16} << 20);
}

TEST(EtcdMemberTest, UnsupportedFlagIsRejectedByName) {
  for (const auto& [name, value] : FlagValues{
           {"discovery", "http://d/x"}, {"discovery-srv", "example.com"}, {"enable-v2", "true"}, {"proxy", "on"}}) {
    EXPECT_TRUE(RefusalMessage({{name, value}}).starts_with("--" + name + ": ")) << name;
  }
}

TEST(EtcdMemberTest, InvalidFlagsFailWithEtcdErrorMessages) {
  EXPECT_EQ(RefusalMessage({{"listen-client-urls", "http://127.0.0.1:1"}}),
            "--advertise-client-urls is required when --listen-client-urls is set explicitly");
  EXPECT_TRUE(Configure({{"listen-client-urls", "http://127.0.0.1:1"}}, true).ok());
  EXPECT_EQ(RefusalMessage({{"listen-peer-urls", "http://example.com:2380"}}),
            "expected IP in URL for binding (http://example.com:2380)");
  for (const std::string flag : {"listen-peer-urls", "initial-advertise-peer-urls"})
    EXPECT_EQ(RefusalMessage({{flag, ""}}), "--" + flag + " needs at least one URL");
  EXPECT_EQ(RefusalMessage({{"election-timeout", "300"}}),
            "--election-timeout[300ms] should be at least as 5 times as --heartbeat-interval[100ms]");
  EXPECT_EQ(
      RefusalMessage(WithOverrides(kThreeMemberFlags, {{"initial-advertise-peer-urls", "http://10.0.0.9:2381"}})),
      "--initial-cluster has b=http://b:2380 but missing from --initial-advertise-peer-urls=http://10.0.0.9:2381");
  EXPECT_TRUE(RefusalMessage(WithOverrides(kThreeMemberFlags, {{"initial-cluster", "a=http://b:2380,b=http://b:2380"}}))
                  .ends_with("has duplicate url"));
}

}  // namespace
}  // namespace quorate::cli
