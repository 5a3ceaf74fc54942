#include "cli/etcd_compat/etcd/etcd_settings.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

namespace quorate::cli {
namespace {

using Words = std::vector<std::string>;

std::string ParseErrorMessage(const Words& args) {
  return ReadEtcdArguments(args).status().message();
}

Result<EtcdSettings> Gather(const Words& args, const Words& environment) {
  return GatherEtcdSettings(*ReadEtcdArguments(args), environment);
}

class EtcdConfigFileTest : public testing::Test {
 protected:
  ~EtcdConfigFileTest() override { std::filesystem::remove(path_); }

  Result<EtcdSettings> Read(const std::string& text) {
    std::ofstream(path_, std::ios::binary) << text;
    return ReadEtcdConfigFile(path_);
  }

  const std::string path_ = testing::TempDir() + "etcd-" + std::to_string(::getpid()) + ".yaml";
};

TEST(EtcdArgumentsTest, AcceptsAllGoFlagSyntaxes) {
  const Result<EtcdArguments> parsed = ReadEtcdArguments(
      {"-name", "a", "--data-dir=/d=1", "--auto-tls", "-pre-vote=F", "--name", "b", "--", "--name=c"});
  ASSERT_TRUE(parsed.ok()) << parsed.status().message();
  EXPECT_EQ(parsed->flags,
            (decltype(parsed->flags){{"auto-tls", "true"}, {"data-dir", "/d=1"}, {"name", "b"}, {"pre-vote", "F"}}));
  EXPECT_EQ(parsed->positional, Words{"--name=c"});
  EXPECT_EQ(ReadEtcdArguments({"--auto-tls", "true", "--name", "a"})->positional, (Words{"true", "--name", "a"}));
  EXPECT_TRUE(ReadEtcdArguments({"-h", "--nonsense"})->help);
}

TEST(EtcdArgumentsTest, InvalidFlagsFailWithGoErrorMessages) {
  EXPECT_EQ(ParseErrorMessage({"--peers", "x"}), "flag provided but not defined: -peers");
  EXPECT_EQ(ParseErrorMessage({"--name"}), "flag needs an argument: -name");
  EXPECT_EQ(ParseErrorMessage({"---name=x"}), "bad flag syntax: ---name=x");
  EXPECT_EQ(ParseErrorMessage({"--auto-tls=maybe"}), "invalid boolean value \"maybe\" for -auto-tls: parse error");
  EXPECT_EQ(ParseErrorMessage({"--snapshot-count", "many"}),
            "invalid value \"many\" for flag -snapshot-count: parse error");
  EXPECT_EQ(ParseErrorMessage({"--initial-cluster-state=old"}),
            "invalid value \"old\" for flag -initial-cluster-state: invalid value");
  EXPECT_EQ(ParseErrorMessage({"--listen-client-urls=127.0.0.1:2379"}),
            "invalid value \"127.0.0.1:2379\" for flag -listen-client-urls: URL scheme must be http, https, unix, or "
            "unixs: 127.0.0.1:2379");
}

TEST(EtcdSettingsTest, EnvVariablesSupplyUnsetFlags) {
  const Result<EtcdSettings> parsed = Gather(
      {"--name=a"}, {"ETCD_DATA_DIR=/d", "ETCD_WAL_DIR=", "ETCD_ENABLE_V2=true", "ETCD_SERVICE_HOST=x", "HOME=/root"});
  ASSERT_TRUE(parsed.ok()) << parsed.status().message();
  EXPECT_EQ(parsed->etcd_flags, (decltype(parsed->etcd_flags){{"data-dir", "/d"}, {"name", "a"}}));
  EXPECT_EQ(parsed->warnings, (Words{"ETCD_ENABLE_V2 is ignored: there is no v2 API",
                                     "unrecognized environment variable ETCD_SERVICE_HOST"}));
  EXPECT_EQ(parsed->Get("initial-cluster-token"), "etcd-cluster");
}

TEST(EtcdSettingsTest, ConflictingFlagAndEnvVariableAreRejected) {
  const Status conflict = Gather({"--name=a"}, {"ETCD_NAME=b"}).status();
  EXPECT_TRUE(
      conflict.message().starts_with("conflicting environment variable is shadowed by corresponding command-line"));
  EXPECT_EQ(Gather({"--name=a"}, {"ETCD_NAME=a"})->Get("name"), "a");
  EXPECT_EQ(Gather({}, {"ETCD_MAX_WALS=x"}).status().message(), "invalid value \"x\" for ETCD_MAX_WALS: parse error");
}

TEST(EtcdSettingsTest, QuorateOnlyFlagsAreReadFromQuorateEnvVariables) {
  EXPECT_EQ(Gather({}, {"QUORATE_MEMORY=1GiB", "QUORATE_NAME=x"})->quorate_flags,
            (decltype(EtcdSettings::quorate_flags){{"memory", "1GiB"}}));
}

TEST_F(EtcdConfigFileTest, ConfigFileOverridesFlagsAndEnvVariables) {
  ASSERT_TRUE(Read("name: from-file\n").ok());
  const Result<EtcdSettings> parsed = Gather({"--config-file", path_, "--name=a"}, {"ETCD_DATA_DIR=/d"});
  ASSERT_TRUE(parsed.ok()) << parsed.status().message();
  EXPECT_EQ(parsed->etcd_flags, (decltype(parsed->etcd_flags){{"name", "from-file"}}));
  EXPECT_EQ(Gather({}, {"ETCD_CONFIG_FILE=" + path_, "ETCD_DATA_DIR=/d"})->etcd_flags, parsed->etcd_flags);
}

TEST_F(EtcdConfigFileTest, ParsesEveryValueType) {
  const Result<EtcdSettings> parsed = Read(
      "# a comment\n"
      "name: 'a'\ndata-dir:\nwal-dir: ~\nsnapshot-count: 10000\nstrict-reconfig-check: yes\n"
      "log-outputs: [stderr, /var/log/etcd.log]\n"
      "experimental-watch-progress-notify-interval: 5000000000\n"
      "client-transport-security:\n  cert-file: /c\n  client-cert-auth: true\n"
      "peer-transport-security:\n  cert-file: /p\n  allowed-cn: x\n  allowed-hostname:\n"
      "enable-v2: true\nunheard-of: 1\n");
  ASSERT_TRUE(parsed.ok()) << parsed.status().message();
  EXPECT_EQ(parsed->etcd_flags,
            (decltype(parsed->etcd_flags){{"cert-file", "/c"},
                                          {"client-cert-auth", "true"},
                                          {"experimental-watch-progress-notify-interval", "5000000000ns"},
                                          {"log-outputs", "stderr,/var/log/etcd.log"},
                                          {"name", "a"},
                                          {"peer-cert-allowed-cn", "x"},
                                          {"peer-cert-file", "/p"},
                                          {"snapshot-count", "10000"},
                                          {"strict-reconfig-check", "true"}}));
  EXPECT_EQ(parsed->warnings.size(), 2U);
}

TEST_F(EtcdConfigFileTest, AcceptsBomAndCrlfButRejectsUtf16) {
  EXPECT_EQ(Read("\xef\xbb\xbfname: a\r\ndata-dir: /d\r\n")->etcd_flags,
            (decltype(EtcdSettings::etcd_flags){{"data-dir", "/d"}, {"name", "a"}}));
  EXPECT_TRUE(Read("")->etcd_flags.empty());
  EXPECT_NE(Read(std::string("\xff\xfen\0a\0", 6)).status().message().find("UTF-8"), std::string::npos);
}

TEST_F(EtcdConfigFileTest, ErrorsIncludeFileAndLineNumber) {
  EXPECT_EQ(Read("name: a\n\tdata-dir: b\n").status().message(),
            path_ + ":2: the line is indented with a tab, but YAML requires spaces");
  EXPECT_EQ(Read("name: a\n# \xe9t\xe9\n").status().message(),
            path_ + ":2: invalid trailing UTF-8 octet: save it as UTF-8");
  EXPECT_EQ(Read("name: a\nmax-wals: x\n").status().message(), path_ + ":2: max-wals: parse error");
  EXPECT_EQ(Read("- a\n").status().message(), path_ + ":1: expected lines of the form NAME: VALUE");
  EXPECT_EQ(Read("name:\n  a: b\n").status().message(), path_ + ":2: name takes a single value, not a mapping");
  EXPECT_EQ(ReadEtcdConfigFile("/nowhere/x").status().message(), "open /nowhere/x: No such file or directory");
}

}  // namespace
}  // namespace quorate::cli
