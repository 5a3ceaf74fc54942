#include "node/config/config.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <map>
#include <string>
#include <vector>

#include "lifecycle/join_handler.h"
#include "node/config/config_file.h"
#include "node/directory/data_directory.h"
#include "node/membership/join.h"

namespace quorate::server {
namespace {

ServeFlags Three(const std::string& name) {
  ServeFlags flags;
  flags.name = name;
  flags.initial_cluster = "n1=127.0.0.1:1001,n2=127.0.0.1:1002,n3=127.0.0.1:1003";
  return flags;
}

TEST(ServeConfigTest, WithoutFlagsItIsALoneServerOnEtcdsPort) {
  const Result<ServeConfig> config = Validate({});
  ASSERT_TRUE(config.ok()) << config.status().message();
  EXPECT_EQ(config->listen_etcd, (std::vector<ClientAddress>{{{"127.0.0.1", 2379}}}));
  EXPECT_EQ(config->advertise_etcd, std::vector<std::string>{"http://127.0.0.1:2379"});
  EXPECT_EQ(config->listen_admin.ToString(), "127.0.0.1:7070");
  EXPECT_EQ(config->listen_peer.port, 0);
  EXPECT_EQ(config->members.size(), 1u);
}

TEST(ServeConfigTest, OnceAListenerIsNamedOnlyThoseNamedAreOpened) {
  ServeFlags flags;
  flags.listen_etcd = "127.0.0.1:5";
  EXPECT_EQ(Validate(flags)->listen_admin.port, 0);
}

TEST(ServeConfigTest, ClientsAreServedOnSocketFilesToo) {
  ServeFlags flags;
  flags.cert_file = "server.pem";
  flags.key_file = "server.key";
  flags.listen_etcd = "unix:///run/q.sock,unix://q.sock,127.0.0.1:5";
  const Result<ServeConfig> config = Validate(flags);
  ASSERT_TRUE(config.ok()) << config.status().message();
  EXPECT_EQ(config->listen_etcd, (std::vector<ClientAddress>{
                                     {{"unix:///run/q.sock", 0}}, {{"unix://q.sock", 0}}, {{"127.0.0.1", 5}, true}}));
  EXPECT_EQ(config->advertise_etcd, std::vector<std::string>{"https://127.0.0.1:5"}) << "what others can reach";
  flags.listen_etcd = "unix:///run/q.sock";
  EXPECT_EQ(Validate(flags)->advertise_etcd, std::vector<std::string>{"unix:///run/q.sock"});
  flags.advertise_etcd = "unix:///run/q.sock,10.0.0.1:5";
  EXPECT_EQ(Validate(flags)->advertise_etcd, (std::vector<std::string>{"unix:///run/q.sock", "https://10.0.0.1:5"}));
}

TEST(ServeConfigTest, EveryMemberComputesTheSameIdsAndATokenKeepsClustersApart) {
  const Result<ServeConfig> one = Validate(Three("n1"));
  const Result<ServeConfig> two = Validate(Three("n2"));
  ASSERT_TRUE(one.ok() && two.ok());
  EXPECT_EQ(one->members, two->members);
  EXPECT_EQ(MakeClusterId(one->members, one->token), MakeClusterId(two->members, two->token));
  EXPECT_NE(MakeClusterId(one->members, "a"), MakeClusterId(one->members, "b"));
  EXPECT_EQ(one->listen_peer.port, 1001);
}

TEST(ServeConfigTest, EachMistakeNamesItsFlag) {
  struct Case {
    std::string ServeFlags::*field;
    const char* value;
    const char* flag;
  };
  const Case cases[] = {
      {&ServeFlags::protocol, "vsr", "--protocol"},
      {&ServeFlags::listen_etcd, "2379", "--listen-etcd"},
      {&ServeFlags::listen_etcd, "0.0.0.0:2379", "--advertise-etcd"},
      {&ServeFlags::listen_etcd, "https://127.0.0.1:2379", "--listen-etcd"},
      {&ServeFlags::listen_peer, " https://127.0.0.1:2380", "--listen-peer"},
      {&ServeFlags::listen_etcd, "unix://", "--listen-etcd"},
      {&ServeFlags::listen_etcd, "127.0.0.1:5,2379", "--listen-etcd"},
      {&ServeFlags::cert_file, "server.pem", "--key-file"},
      {&ServeFlags::trusted_ca_file, "ca.pem", "--trusted-ca-file"},
      {&ServeFlags::client_cert_auth, "true", "--client-cert-auth"},
      {&ServeFlags::client_cert_auth, "perhaps", "--client-cert-auth"},
      {&ServeFlags::peer_key_file, "server.key", "--peer-cert-file"},
      {&ServeFlags::client_crl_file, "revoked.pem", "--client-crl-file"},
      {&ServeFlags::peer_cert_allowed_cn, "member", "--peer-cert-allowed-cn"},
      {&ServeFlags::cipher_suites, "AES", "--cipher-suites"},
      {&ServeFlags::tls_min_version, "TLS1.0", "--tls-min-version"},
      {&ServeFlags::initial_cluster, "n1=https://127.0.0.1:1", "--peer-cert-file"},
      {&ServeFlags::listen_admin, "127.0.0.1:70000", "--listen-admin"},
      {&ServeFlags::initial_cluster, "n1", "--initial-cluster"},
      {&ServeFlags::initial_cluster, "n1=127.0.0.1:1,n2=127.0.0.1:1", "--initial-cluster"},
      {&ServeFlags::initial_cluster, "n1=0.0.0.0:1", "--initial-cluster"},
      {&ServeFlags::name, "", "--name"},
      {&ServeFlags::log_level, "loud", "--log-level"},
      {&ServeFlags::log_outputs, ",", "--log-outputs"},
      {&ServeFlags::logger, "json", "--logger"},
  };
  for (const Case& mistake : cases) {
    ServeFlags flags;
    flags.*mistake.field = mistake.value;
    const Status status = Validate(flags).status();
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument) << mistake.value;
    EXPECT_NE(status.message().find(mistake.flag), std::string::npos) << status.message();
  }
}

TEST(ServeConfigTest, WithTlsTheAdvertisedUrlsAreHttps) {
  ServeFlags flags;
  flags.cert_file = flags.peer_cert_file = "server.pem";
  flags.key_file = flags.peer_key_file = "server.key";
  flags.client_cert_auth = "true";
  flags.listen_etcd = "https://127.0.0.1:1";
  const Result<ServeConfig> config = Validate(flags);
  ASSERT_TRUE(config.ok()) << config.status().message();
  EXPECT_EQ(config->advertise_etcd, std::vector<std::string>{"https://127.0.0.1:1"});
  EXPECT_EQ(PeerUrl(*config, config->advertise_peer), "https://127.0.0.1:2380");
  EXPECT_TRUE(config->etcd_tls.client_cert_auth);
  EXPECT_FALSE(config->peer_tls.client_cert_auth);
  flags.listen_etcd = "http://127.0.0.1:1";
  EXPECT_NE(Validate(flags).status().message().find("contradict"), std::string::npos);
  flags.listen_etcd = "https://127.0.0.1:1";
  flags.auto_tls = "true";
  EXPECT_FALSE(Validate(flags)->etcd_tls.self_signed) << "files count for more";
  flags.cert_file = flags.key_file = flags.client_cert_auth = "";
  EXPECT_TRUE(Validate(flags)->etcd_tls.self_signed);
}

TEST(ServeConfigTest, AdvertisePeerOverridesTheInitialClusterOnlyIfItIsReachable) {
  ServeFlags flags = Three("n1");
  for (const std::string address : {"", "0.0.0.0:2001", "127.0.0.1:2001"}) {
    flags.advertise_peer = address;
    const Result<ServeConfig> config = Validate(flags);
    ASSERT_TRUE(config.ok()) << config.status().message();
    const bool reachable = address == "127.0.0.1:2001";
    EXPECT_EQ(config->advertise_peer_explicit, reachable) << address;
    EXPECT_EQ(config->advertise_peer.ToString(), reachable ? "127.0.0.1:2001" : "127.0.0.1:1001") << address;
  }
}

TEST(ServeConfigTest, TlsNegotiatesHttpWithClientsButNotWithPeers) {
  ServeFlags flags;
  flags.cert_file = flags.peer_cert_file = "server.pem";
  flags.key_file = flags.peer_key_file = "server.key";
  const Result<ServeConfig> config = Validate(flags);
  ASSERT_TRUE(config.ok()) << config.status().message();
  EXPECT_TRUE(config->etcd_tls.http);
  EXPECT_FALSE(config->peer_tls.http);
}

TEST(ServeConfigTest, MalformedZooKeeperAddressIsRejected) {
  ServeFlags flags;
  flags.listen_zookeeper = "127.0.0.1:70000";
  const Status status = Validate(flags).status();
  EXPECT_EQ(status.code(), StatusCode::kInvalidArgument);
  EXPECT_NE(status.message().find("--listen-zookeeper"), std::string::npos) << status.message();
}

TEST(ServeConfigTest, HttpBesideHttpsIsInTheClear) {
  ServeFlags flags;
  flags.cert_file = "server.pem";
  flags.key_file = "server.key";
  flags.listen_etcd = "https://10.0.0.1:5,http://127.0.0.1:5";
  const Result<ServeConfig> config = Validate(flags);
  ASSERT_TRUE(config.ok()) << config.status().message();
  EXPECT_EQ(config->listen_etcd, (std::vector<ClientAddress>{{{"10.0.0.1", 5}, true}, {{"127.0.0.1", 5}, false}}));
  EXPECT_EQ(config->advertise_etcd, (std::vector<std::string>{"https://10.0.0.1:5", "http://127.0.0.1:5"}));
  flags.advertise_etcd = "http://127.0.0.1:5";
  EXPECT_EQ(Validate(flags)->advertise_etcd, std::vector<std::string>{"http://127.0.0.1:5"});
}

TEST(DataDirectoryTest, TheClusterFileRoundTripsAndNoFlippedBitIsBelieved) {
  const Result<ServeConfig> config = Validate(Three("n1"));
  const std::string file = EncodeClusterFile(
      {config->token, config->members, 77, true, config->cluster, config->self, config->initial_voters});
  const Result<ClusterFile> back = DecodeClusterFile(file);
  ASSERT_TRUE(back.ok());
  EXPECT_EQ(back->members, config->members);
  EXPECT_EQ(back->directory, 77u);
  EXPECT_TRUE(back->log_exists);
  EXPECT_EQ(back->cluster, MakeClusterId(config->members, config->token));
  EXPECT_EQ(back->self, config->self);
  EXPECT_EQ(back->initial_voters.size(), 3u);
  for (std::size_t i = 0; i < file.size(); ++i) {
    std::string damaged = file;
    damaged[i] = static_cast<char>(damaged[i] ^ 1);
    EXPECT_EQ(DecodeClusterFile(damaged).status().code(), StatusCode::kDataLoss) << i;
    EXPECT_FALSE(DecodeClusterFile(file.substr(0, i)).ok()) << i;
  }
}

TEST(ServeConfigTest, AJoinerAsksTheOthersAndIsNobodyYet) {
  ServeFlags flags;
  flags.name = "n4";
  flags.initial_cluster = "n1=127.0.0.1:1001,127.0.0.1:1002,n4=127.0.0.1:1004";
  flags.initial_cluster_state = "existing";
  const Result<ServeConfig> config = Validate(flags);
  ASSERT_TRUE(config.ok()) << config.status().message();
  ASSERT_EQ(config->join->size(), 2u);
  EXPECT_EQ(config->join->at(1).port, 1002);
  EXPECT_EQ(config->advertise_peer.port, 1004);
  EXPECT_EQ(config->listen_peer.port, 1004);
  EXPECT_FALSE(config->cluster);
  flags.initial_cluster_state = "old";
  EXPECT_EQ(Validate(flags).status().code(), StatusCode::kInvalidArgument);
}

TEST(ServeConfigTest, WhatAJoinerMustSayMattersOnlyWithoutData) {
  ServeFlags flags;
  flags.name = "n4";
  flags.initial_cluster_state = "existing";
  const std::pair<const char*, const char*> cases[] = {
      {"", "--initial-cluster"}, {"n4=127.0.0.1:1004", "--initial-cluster"}, {"n1=127.0.0.1:1001", "--listen-peer"}};
  for (const auto& [others, missing] : cases) {
    flags.initial_cluster = others;
    Result<ServeConfig> config = Validate(flags);
    ASSERT_TRUE(config.ok()) << "a member with data starts with " << others;
    const Status refused = AskToJoin(&*config);
    EXPECT_EQ(refused.code(), StatusCode::kInvalidArgument) << others;
    EXPECT_NE(refused.message().find(missing), std::string::npos) << refused.message();
  }
  flags.listen_peer = "127.0.0.1:1004";
  EXPECT_EQ(Validate(flags)->advertise_peer.port, 1004);
}

TEST(ServeConfigTest, TheQuotaIsEtcds) {
  ServeFlags flags;
  EXPECT_EQ(Validate(flags)->quota_bytes, std::int64_t{2} << 30);
  flags.quota_backend_bytes = "0";
  EXPECT_EQ(Validate(flags)->quota_bytes, std::int64_t{2} << 30);
  flags.quota_backend_bytes = "-1";
  EXPECT_EQ(Validate(flags)->quota_bytes, 0);
  flags.quota_backend_bytes = "4096";
  EXPECT_EQ(Validate(flags)->quota_bytes, 4096);
  flags.quota_backend_bytes = "8GiB";
  EXPECT_EQ(Validate(flags)->quota_bytes, std::int64_t{8} << 30);
  flags.quota_backend_bytes = "9223372036854775807";
  EXPECT_EQ(Validate(flags)->quota_bytes, INT64_MAX);
  flags.quota_backend_bytes = "4k";
  EXPECT_EQ(Validate(flags).status().code(), StatusCode::kInvalidArgument);
}

using Times = std::vector<const char*>;
// A new flag is asked, too, once it stands in the table.
TEST(ServeConfigTest, EveryFlagTakesWhatProgramsPrintOfItsKind) {
  const auto with = [](const FlagSpec& spec, const char* value) {
    ServeFlags flags;
    flags.*spec.field = value;
    if (spec.name == "listed-keys") flags.require_auth = "true";
    if (spec.name == "require-auth" || spec.name == "listed-keys") flags.tls_dir = "tls";  // They need certificates.
    return Validate(flags).status();
  };
  for (const FlagSpec& spec : ServeFlagSpecs()) {
    if (spec.kind == FlagKind::kTime) {
      const bool election = spec.name == "heartbeat-interval" || spec.name == "election-timeout";
      for (const char* time : election ? Times{"1s", "0.5s", "2500ms", " 1s\r\n"}
                                       : Times{"72h0m0s", "1h30m", "1.5h", "2500ms", " 5m\r\n"}) {
        EXPECT_TRUE(with(spec, time).ok()) << spec.name << " " << time << ": " << with(spec, time).message();
      }
      EXPECT_NE(with(spec, "5x").message().find("--" + std::string(spec.name)), std::string::npos);
    } else if (spec.kind == FlagKind::kSize) {
      const bool memory = spec.name == "memory";
      for (const char* size : {memory ? "8GiB" : "4MiB", memory ? "2GB" : "2MB", memory ? "268435456" : "1048576"}) {
        EXPECT_TRUE(with(spec, size).ok()) << spec.name << " " << size << ": " << with(spec, size).message();
      }
      EXPECT_NE(with(spec, "5x").message().find("--" + std::string(spec.name)), std::string::npos);
    } else if (spec.kind == FlagKind::kSwitch && spec.name != "client-cert-auth" &&
               spec.name != "peer-client-cert-auth") {
      for (const char* on : {"true", "True", "1", "false", "0"}) EXPECT_TRUE(with(spec, on).ok()) << spec.name;
    }
  }
}

TEST(ServeConfigTest, BlanksAroundTheAddressesOfAListDoNotCount) {
  ServeFlags flags;
  flags.name = "n2";
  flags.listen_etcd = " 127.0.0.1:5 , http://127.0.0.1:6/,";
  flags.initial_cluster = "n1 = 127.0.0.1:1001, n2=http://127.0.0.1:1002,\n n3= 127.0.0.1:1003 ,";
  const Result<ServeConfig> config = Validate(flags);
  ASSERT_TRUE(config.ok()) << config.status().message();
  EXPECT_EQ(config->listen_etcd, (std::vector<ClientAddress>{{{"127.0.0.1", 5}}, {{"127.0.0.1", 6}}}));
  EXPECT_EQ(config->members, Validate(Three("n2"))->members) << "the same ids";
  EXPECT_EQ(config->listen_peer.port, 1002);
  flags.initial_cluster_state = "existing";
  EXPECT_EQ(Validate(flags)->join->size(), 2u);
}

struct ConfigFileTest : ::testing::Test {
  Result<std::map<std::string, std::string>> Load(const std::string& content) {
    const std::string path = ::testing::TempDir() + "quorate_config_test.toml";
    std::ofstream(path, std::ios::binary) << content;
    return LoadConfigFile(path);
  }
};

TEST(ServeConfigTest, HeartbeatsAndElectionsAreInMillisecondsAndFitTogether) {
  const auto with = [](const char* heartbeat, const char* election) {
    ServeFlags flags;
    flags.heartbeat_interval = heartbeat;
    flags.election_timeout = election;
    return Validate(flags);
  };
  const auto ms = [](std::uint64_t count) { return count * 1'000'000; };
  EXPECT_EQ(with("100", "1000")->election_ns, ms(1000));
  EXPECT_EQ(with("100ms", "1s")->heartbeat_ns, ms(100));
  EXPECT_EQ(with("200", "")->election_ns, ms(1200)) << "what is not given goes with what is";
  EXPECT_EQ(with("", "90")->heartbeat_ns, ms(15));
  EXPECT_EQ(with("", "")->heartbeat_ns, ms(50));
  const std::string close = with("100", "400").status().message();
  EXPECT_EQ(close,
            "--election-timeout: 400ms is less than 5 times --heartbeat-interval (100ms): members would take a leader "
            "for dead");
  EXPECT_NE(with("0", "").status().message().find("--heartbeat-interval: at least 10ms"), std::string::npos);
  EXPECT_NE(with("", "60000").status().message().find("--election-timeout: at most 50000ms"), std::string::npos);
}

TEST(ServeConfigTest, TheLogIsSetAsEtcdsIs) {
  ServeFlags flags;
  EXPECT_EQ(Validate(flags)->log.outputs, std::vector<std::string>{"stderr"});
  EXPECT_FALSE(Validate(flags)->log.json);
  flags.log_level = "WARN";
  flags.log_outputs = "default, /var/log/quorate.log";
  flags.logger = "zap";
  const Result<ServeConfig> config = Validate(flags);
  ASSERT_TRUE(config.ok()) << config.status().message();
  EXPECT_EQ(config->log.level, LogLevel::kWarn);
  EXPECT_EQ(config->log.outputs, (std::vector<std::string>{"stderr", "/var/log/quorate.log"}));
  EXPECT_TRUE(config->log.json);
}

TEST_F(ConfigFileTest, NumbersSwitchesAndListsNeedNoQuotes) {
  const auto values = Load(
      "name = \"n1\"\nmax-txn-ops = 256\nmax_request_bytes = 4_194_304\nauto-tls = true\n"
      "listen-etcd = [\"127.0.0.1:5\", \"unix://s\"]\nlog-retention = \"72h0m0s\"\n");
  ASSERT_TRUE(values.ok()) << values.status().message();
  const std::map<std::string, std::string> expected = {{"name", "n1"},
                                                       {"max-txn-ops", "256"},
                                                       {"max-request-bytes", "4194304"},
                                                       {"auto-tls", "true"},
                                                       {"listen-etcd", "127.0.0.1:5,unix://s"},
                                                       {"log-retention", "72h0m0s"}};
  EXPECT_EQ(*values, expected);
  EXPECT_NE(Load("name = 2026-01-01\n").status().message().find(":1: name must be"), std::string::npos);
  EXPECT_NE(Load("\nnames = 1\n").status().message().find(":2: unknown key \"names\""), std::string::npos);
}

TEST_F(ConfigFileTest, MembersMayBeATable) {
  const auto values = Load("memory = 1.5e9\n[initial-cluster]\nn1 = \"10.0.0.1:2380\"\nn2 = \"10.0.0.2:2380\"\n");
  ASSERT_TRUE(values.ok()) << values.status().message();
  EXPECT_EQ(values->at("initial-cluster"), "n1=10.0.0.1:2380,n2=10.0.0.2:2380");
  EXPECT_EQ(values->at("memory"), "1500000000");
  EXPECT_NE(Load("[name]\na = 1\n").status().message().find("name must be a string"), std::string::npos);
}

TEST_F(ConfigFileTest, WhoMistypesIsToldWhatToWrite) {
  const auto refusal = [this](const std::string& content) {
    const std::string message = Load(content).status().message();
    return message.substr(std::min(message.size(), message.find(".toml") + 5));
  };
  EXPECT_EQ(refusal("\nmax-tnx-ops = 1\n"), ":2: unknown key \"max-tnx-ops\": did you mean max-txn-ops?");
  EXPECT_EQ(refusal("colour = 1\n"), ":1: unknown key \"colour\": `quorate serve --example-config` shows them all");
  EXPECT_EQ(refusal("listen-client-urls = \"http://127.0.0.1:2379\"\n"),
            ":1: unknown key \"listen-client-urls\": listen-client-urls is an etcd flag: the equivalent here is "
            "listen-etcd. `quorate "
            "etcd` accepts all etcd flags unchanged");
  EXPECT_EQ(refusal("# sizes\nmemory = 8GiB # much\n"), ":2: write the value in quotes: memory = \"8GiB\"");
  EXPECT_EQ(refusal("data-dir = /var/lib/quorate\n"), ":1: write the value in quotes: data-dir = \"/var/lib/quorate\"");
}

TEST(FlagSpecTest, WhatHoldsWithoutAFlagMayBeSaidToo) {
  const ServeFlags defaults;
  ServeFlags said;
  for (const FlagSpec& spec : ServeFlagSpecs()) {
    EXPECT_EQ(spec.kind == FlagKind::kSwitch, spec.value_name.empty()) << spec.name;
    EXPECT_TRUE((defaults.*spec.field).empty() || defaults.*spec.field == spec.default_value) << spec.name;
    said.*spec.field = spec.default_value;
  }
  const Result<ServeConfig> one = Validate(defaults);
  const Result<ServeConfig> other = Validate(said);
  ASSERT_TRUE(other.ok()) << other.status().message();
  EXPECT_EQ(one->listen_etcd, other->listen_etcd);
  EXPECT_EQ(one->listen_admin, other->listen_admin);
  EXPECT_EQ(one->members, other->members);
  EXPECT_EQ(one->advertise_etcd, other->advertise_etcd);
  EXPECT_EQ(one->quota_bytes, other->quota_bytes);
  EXPECT_EQ(one->log_keep_bytes, other->log_keep_bytes);
  EXPECT_EQ(one->heartbeat_ns, other->heartbeat_ns);
  EXPECT_EQ(one->election_ns, other->election_ns);
  EXPECT_EQ(one->snapshot_rate_bytes, other->snapshot_rate_bytes);
}

TEST(FlagSpecTest, TheFeatureLevelIsHeldBackOnRequest) {
  ServeFlags flags;
  EXPECT_EQ(Validate(flags)->feature_level_max, coord::kFeatureLevelMax);
  flags.feature_level_max = "12";
  EXPECT_EQ(Validate(flags)->feature_level_max, 12u);
  flags.feature_level_max = "11";
  EXPECT_TRUE(
      Validate(flags).status().message().starts_with("--feature-level-max: this version needs feature level 12"));
  flags.feature_level_max = "1000";
  EXPECT_EQ(Validate(flags)->feature_level_max, coord::kFeatureLevelMax) << "a later build's";
  flags.feature_level_max = "0";
  EXPECT_EQ(Validate(flags).status().message(), "--feature-level-max: \"0\" is not a number from 1 to 2147483647");
}

TEST(FlagSpecTest, WhoWritesAnotherNameIsToldOurs) {
  EXPECT_EQ(SuggestFlag("-listen-client-urls=http://0.0.0.0:2379", "--"),
            "--listen-client-urls is an etcd flag: the equivalent here is --listen-etcd. `quorate etcd` accepts all "
            "etcd flags unchanged");
  EXPECT_EQ(SuggestFlag("--max-wals", "--"),
            "--max-wals is an etcd flag that has no equivalent here. `quorate etcd` accepts all etcd flags unchanged");
  EXPECT_EQ(SuggestFlag("--data-dri", "--"), "did you mean --data-dir?");
  EXPECT_EQ(SuggestFlag("--colour", "--"), "");
}

TEST_F(ConfigFileTest, AWindowsFileIsReadOrRefusedInWords) {
  EXPECT_EQ(Load("\xEF\xBB\xBFname = \"n1\"\r\nprotocol = \"zab\"\r\n")->at("protocol"), "zab");
  const std::string wide("\xFF\xFEn\0a\0", 6);
  EXPECT_TRUE(Load(wide).status().message().ends_with("save it as UTF-8")) << Load(wide).status().message();
}

JoinHost HostOfThree() {
  return {ClusterId(7),
          "token",
          "raft",
          2,
          {{ReplicaId(1), "n1", {"http://127.0.0.1:1001"}, {}, false},
           {ReplicaId(4), "", {"http://127.0.0.1:1004"}, {}, true}}};
}

JoinRequest Question(const char* name, std::uint16_t port, const char* protocol = "raft", std::uint32_t level = 2) {
  JoinRequest request;
  request.name = name;
  request.peer.host = "127.0.0.1";
  request.peer.port = port;
  request.protocol = protocol;
  request.feature_level = level;
  return request;
}

TEST(JoinTest, WhoIsInTheTableIsToldWhoItIs) {
  const JoinAnswer answer = AnswerJoin(Question("n4", 1004), HostOfThree());
  EXPECT_EQ(answer.refusal, "");
  const std::optional<JoinAnswer> back = DecodeJoinAnswer(EncodeJoinAnswer(answer));
  ASSERT_TRUE(back.has_value());
  EXPECT_EQ(back->self, ReplicaId(4));
  EXPECT_EQ(back->cluster, ClusterId(7));
  EXPECT_EQ(back->token, "token");
  ASSERT_EQ(back->members.size(), 2u);
  EXPECT_EQ(back->members[0].peer.ToString(), "127.0.0.1:1001");
}

TEST(JoinTest, EveryRefusalSaysWhatToDo) {
  const auto refusal = [](const JoinRequest& request) { return AnswerJoin(request, HostOfThree()).refusal; };
  EXPECT_EQ(refusal(Question("n5", 1005)),
            "you are not a member: run quorate member add n5 --peer 127.0.0.1:1005 first");
  EXPECT_NE(refusal(Question("n1", 1001)).find("quorate member replace n1"), std::string::npos);
  EXPECT_NE(refusal(Question("n4", 1004, "zab")).find("--protocol raft"), std::string::npos);
  EXPECT_NE(refusal(Question("n4", 1004, "raft", 1)).find("feature level 2"), std::string::npos);
}

TEST(JoinTest, QuestionsRoundTripAndGarbageIsNone) {
  const std::string wire = EncodeJoinRequest(Question("n4", 1004));
  EXPECT_EQ(DecodeJoinRequest(wire)->peer.ToString(), "127.0.0.1:1004");
  for (std::size_t size = 0; size < wire.size(); ++size) {
    EXPECT_FALSE(DecodeJoinRequest(std::string_view(wire).substr(0, size)).has_value()) << size;
  }
  EXPECT_FALSE(DecodeJoinAnswer("garbage").has_value());
}

TEST(DataDirectoryTest, ThePeersFileRoundTrips) {
  const PeerDirectories peers{{ReplicaId(1), 10}, {ReplicaId(2), 20}};
  EXPECT_EQ(*DecodePeersFile(EncodePeersFile(peers)), peers);
  EXPECT_FALSE(DecodePeersFile("").ok());
}

}  // namespace
}  // namespace quorate::server
