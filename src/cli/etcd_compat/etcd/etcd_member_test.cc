#include "cli/etcd_compat/etcd/etcd_member.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

namespace quorate::cli {
namespace {

using Words = std::vector<std::string>;
using Given = std::map<std::string, std::string, std::less<>>;

Result<EtcdMember> Configure(Given given, bool from_file = false) {
  EtcdSettings settings;
  settings.given = std::move(given);
  settings.from_file = from_file;
  return ConfigureEtcdMember(std::move(settings));
}

std::string Refusal(Given given) {
  return Configure(std::move(given)).status().message();
}

const Given kThree{{"name", "b"},
                   {"listen-peer-urls", "http://0.0.0.0:2380"},
                   {"initial-advertise-peer-urls", "http://b:2380"},
                   {"listen-client-urls", "http://0.0.0.0:2379"},
                   {"advertise-client-urls", "http://b:2379"},
                   {"initial-cluster", "a=http://a:2380,b=http://b:2380,c=http://c:2380"}};

Given With(Given given, const Given& more) {
  for (const auto& [name, value] : more) given[name] = value;
  return given;
}

TEST(EtcdMemberTest, WithoutFlagsItIsEtcdsDefaultMember) {
  const Result<EtcdMember> member = Configure({});
  ASSERT_TRUE(member.ok()) << member.status().message();
  const server::ServeConfig& config = member->config;
  EXPECT_EQ(config.name, "default");
  EXPECT_EQ(config.data_dir, "default.etcd");
  EXPECT_EQ(config.self, ReplicaId(0x8e9e05c52164694d));  // what etcd computes, and tutorials show
  EXPECT_EQ(config.cluster, ClusterId(0xcdf818194e3a8c32));
  EXPECT_EQ(config.listen_etcd, (std::vector<server::ClientAddress>{{{"localhost", 2379}, false}}));
  EXPECT_EQ(config.listen_peer, (server::HostPort{"localhost", 2380}));
  EXPECT_EQ(config.listen_admin.port, 0);
  EXPECT_EQ(config.heartbeat_ns, 100'000'000U);
  EXPECT_EQ(config.election_ns, 1'000'000'000U);
  EXPECT_EQ(config.advertise_etcd, Words{"http://localhost:2379"});
  EXPECT_TRUE(member->remarks.empty());
}

TEST(EtcdMemberTest, TheOrderOfTheListDoesNotMatter) {
  const Result<EtcdMember> one = Configure(kThree);
  const Result<EtcdMember> other =
      Configure(With(kThree, {{"initial-cluster", "c=http://c:2380, b=http://b:2380,\na=http://a:2380,"}}));
  ASSERT_TRUE(one.ok()) << one.status().message();
  ASSERT_TRUE(other.ok()) << other.status().message();
  EXPECT_EQ(one->config.cluster, other->config.cluster);
  EXPECT_EQ(one->config.self, other->config.self);
  EXPECT_EQ(one->config.members, other->config.members);
  EXPECT_EQ(one->config.listen_peer, (server::HostPort{"0.0.0.0", 2380}));
  EXPECT_EQ(one->config.advertise_peer, (server::HostPort{"b", 2380}));
  EXPECT_FALSE(one->config.join);
}

TEST(EtcdMemberTest, AnAddedMemberAsksTheOthers) {
  const Result<EtcdMember> member = Configure(With(kThree, {{"initial-cluster-state", "existing"}}));
  ASSERT_TRUE(member.ok()) << member.status().message();
  ASSERT_TRUE(member->config.join);
  EXPECT_EQ(member->config.join->size(), 2U);
  EXPECT_EQ(member->config.advertise_peer, (server::HostPort{"b", 2380}));
}

TEST(EtcdMemberTest, WithDataTheClusterFlagsDoNotCount) {
  const std::string directory = testing::TempDir() + "etcd-member-" + std::to_string(::getpid());
  std::filesystem::create_directories(directory);
  const Given strange = With(kThree, {{"initial-cluster", "x=http://x:2380"}});
  EXPECT_EQ(Refusal(strange), "couldn't find local name \"b\" in the initial cluster configuration");
  std::ofstream(directory + "/cluster") << "x";
  EXPECT_TRUE(Configure(With(strange, {{"data-dir", directory}})).ok());
  std::filesystem::remove_all(directory);
}

TEST(EtcdMemberTest, WildcardsAreToldAsGiven) {
  const Given alone{{"listen-client-urls", "http://0.0.0.0:2379"},
                    {"advertise-client-urls", "http://0.0.0.0:2379"},
                    {"listen-peer-urls", "http://0.0.0.0:2380"},
                    {"initial-advertise-peer-urls", "http://0.0.0.0:2380"},
                    {"initial-cluster", "default=http://0.0.0.0:2380"}};
  const Result<EtcdMember> member = Configure(alone);
  ASSERT_TRUE(member.ok()) << member.status().message();
  EXPECT_EQ(member->config.advertise_etcd, Words{"http://0.0.0.0:2379"});
}

TEST(EtcdMemberTest, TheSchemeOfAUrlDecidesAboutTls) {
  const Given certified = With(kThree, {{"cert-file", "/c"}, {"key-file", "/k"}, {"trusted-ca-file", "/ca"}});
  const Result<EtcdMember> clear = Configure(certified);
  ASSERT_TRUE(clear.ok()) << clear.status().message();
  EXPECT_FALSE(clear->config.etcd_tls.enabled());
  EXPECT_EQ(clear->remarks.size(), 1U);
  const std::string both = "https://10.0.0.1:2379,http://127.0.0.1:2379";
  const Result<EtcdMember> mixed = Configure(With(certified, {{"listen-client-urls", both}}));
  ASSERT_TRUE(mixed.ok()) << mixed.status().message();
  EXPECT_EQ(mixed->config.listen_etcd,
            (std::vector<server::ClientAddress>{{{"127.0.0.1", 2379}, false}, {{"10.0.0.1", 2379}, true}}));
  EXPECT_EQ(mixed->config.etcd_tls.ca_file, "/ca");
  EXPECT_TRUE(
      Refusal(With(kThree, {{"listen-client-urls", both}})).starts_with("TLS key/cert (--cert-file, --key-file) must"));
  EXPECT_TRUE(Refusal(With(kThree, {{"listen-peer-urls", "https://0.0.0.0:2380"}, {"peer-auto-tls", "true"}}))
                  .starts_with("--initial-cluster: http://a:2380 and --listen-peer-urls must have the same scheme"));
}

TEST(EtcdMemberTest, WhatHasNoEffectIsNamedUnlessItIsEtcdsDefault) {
  EXPECT_TRUE(Configure({{"snapshot-count", "100000"}, {"pre-vote", "1"}, {"proxy", "off"}})->remarks.empty());
  const Result<EtcdMember> member = Configure({{"snapshot-count", "10000"}, {"max-request-bytes", "33554432"}});
  ASSERT_TRUE(member.ok()) << member.status().message();
  ASSERT_EQ(member->remarks.size(), 2U);
  EXPECT_TRUE(member->remarks[0].starts_with("--snapshot-count has no effect: ")) << member->remarks[0];
  EXPECT_EQ(member->config.max_request_bytes, std::size_t{16} << 20);
}

TEST(EtcdMemberTest, WhatPeopleRelyOnIsRefusedByName) {
  for (const auto& [name, value] : Given{{"discovery", "http://d/x"},
                                         {"discovery-srv", "example.com"},
                                         {"enable-v2", "true"},
                                         {"force-new-cluster", "true"},
                                         {"proxy", "on"}}) {
    EXPECT_TRUE(Refusal({{name, value}}).starts_with("--" + name + ": ")) << name;
  }
}

TEST(EtcdMemberTest, RefusalsAreEtcds) {
  EXPECT_EQ(Refusal({{"listen-client-urls", "http://127.0.0.1:1"}}),
            "--advertise-client-urls is required when --listen-client-urls is set explicitly");
  EXPECT_TRUE(Configure({{"listen-client-urls", "http://127.0.0.1:1"}}, true).ok());
  EXPECT_EQ(Refusal({{"listen-peer-urls", "http://example.com:2380"}}),
            "expected IP in URL for binding (http://example.com:2380)");
  for (const std::string flag : {"listen-peer-urls", "initial-advertise-peer-urls"})
    EXPECT_EQ(Refusal({{flag, ""}}), "--" + flag + " needs at least one URL");
  EXPECT_EQ(Refusal({{"election-timeout", "300"}}),
            "--election-timeout[300ms] should be at least as 5 times as --heartbeat-interval[100ms]");
  EXPECT_EQ(
      Refusal(With(kThree, {{"initial-advertise-peer-urls", "http://10.0.0.9:2381"}})),
      "--initial-cluster has b=http://b:2380 but missing from --initial-advertise-peer-urls=http://10.0.0.9:2381");
  EXPECT_TRUE(
      Refusal(With(kThree, {{"initial-cluster", "a=http://b:2380,b=http://b:2380"}})).ends_with("has duplicate url"));
}

}  // namespace
}  // namespace quorate::cli
