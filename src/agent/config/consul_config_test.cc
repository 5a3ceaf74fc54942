#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <net/if.h>

#include <string>
#include <utility>
#include <vector>

#include "agent/agent_tokens.h"
#include "agent/config/address_template.h"
#include "agent/config/agent_flags.h"
#include "agent/config/load_config.h"

namespace quorate::cli::consul {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using TextPairs = std::vector<std::pair<std::string, std::string>>;

std::string Outline(const ConfigValue& value) {
  std::string text = value.key + "<" + std::to_string(static_cast<int>(value.kind)) + value.text;
  for (const ConfigValue& child : value.children) text += Outline(child);
  return text + ">";
}

std::string OutlineOrError(const std::string& text, ConfigFormat format) {
  const Result<ConfigSource> source = ParseConfig("f", text, format);
  return source.ok() ? Outline(source->root) : source.status().message();
}

Result<ConsulConfig> LoadFlags(std::vector<std::string> words, LoadPurpose purpose = LoadPurpose::kStart) {
  words.insert(words.begin(), {"-data-dir=/nonexistent", "-bind=10.0.0.1"});
  const Result<GoArguments> arguments = ParseGoFlags(words, ConsulAgentFlags());
  return arguments.ok() ? LoadConsulConfig(*arguments, purpose) : arguments.status();
}

InterfaceAddresses SampleInterfaces() {
  const auto ip = [](const char* text) { return *net::IpAddress::Parse(text); };
  return {{"lo", ip("127.0.0.1"), 8, IFF_UP | IFF_LOOPBACK}, {"docker0", ip("172.17.0.1"), 16, IFF_UP},
          {"eth0", ip("fe80::1"), 64, IFF_UP, true},         {"eth0", ip("10.0.2.15"), 24, IFF_UP, true},
          {"eth1", ip("93.184.216.34"), 24, IFF_UP},         {"eth2", ip("192.168.1.2"), 24, 0}};
}

TEST(ConsulAuditTest, AuditBlockIsAcceptedWithAWarningAboutItsSinks) {
  const auto config = LoadFlags({"-server", "-hcl", R"(audit { enabled = true  sink "a" { type = "file" } })"});
  ASSERT_TRUE(config.ok()) << config.status().message();
  EXPECT_TRUE(config->audit);
  EXPECT_TRUE(
      std::ranges::any_of(config->warnings, [](const std::string& text) { return text.starts_with("audit: "); }));
}

TEST(ConfigTreeTest, HclGivesTheSameTreeAsJson) {
  for (const auto& [hcl, json] : TextPairs{
           {"# a\n// b\n/* c\n*/", "{}"},
           {"a = 0x10, b = -1.5 c = 010 \"d e\" = true,", R"({"a":16,"b":-1.5,"c":8,"d e":true})"},
           {"a { b = 1 }\r\na = { b = [1, [], {}, ] }", R"({"a":{"b":1},"a":{"b":[1,[],{}]}})"},
           {R"(a "b" c { d-e.f = "#" })", R"({"a":{"b":{"c":{"d-e.f":"#"}}}})"},
           {R"(a = "\"\\\n\u00e9\x41 ${f("\.")}")", R"({"a":"\"\\\n\u00e9A ${f(\"\\.\")}"})"},
           {"a = <<EOF\n x\n\nEOFS\nEOF\nb = [<<-E\n  x\n   y\n  E\n]", R"({"a":" x\n\nEOFS\n","b":["x\n y\n"]})"},
           {R"( {"a": [",]", "\\",],})", R"({"a":[",]","\\"]})"}}) {
    EXPECT_EQ(OutlineOrError(hcl, ConfigFormat::kHcl), OutlineOrError(json, ConfigFormat::kJson));
    EXPECT_TRUE(ParseConfig("f", json, ConfigFormat::kJson).ok()) << json;
  }
}

TEST(ConfigTreeTest, MalformedHclIsRejectedWithItsLine) {
  std::string labels;
  for (int i = 0; i < 100'000; ++i) labels += "a ";
  for (const auto& [hcl, error] : TextPairs{{"a = 1\nb = c", "f:2: expected a value"},
                                            {"a = inf", "f:1: expected a value"},
                                            {"/*\n*/ a: 1", "f:2: expected `=` or `{`"},
                                            {"a b = 1", "f:1: expected `{`"},
                                            {"\na {\n", "f:3: expected a key, or the `}` of the block in line 2"},
                                            {"a = [1 2]", "f:1: expected `,` or `]`"},
                                            {"a = 1 }", "f:1: expected a key"},
                                            {"a = \"b\nc\"", "f:1: the string has no closing quote"},
                                            {R"(a = "C:\consul")", "f:1: invalid escape"},
                                            {"\na = <<E\nb\n", "f:2: the heredoc has no closing line"},
                                            {"/* a", "f:1: the comment has no end"},
                                            {"a = " + std::string(100'000, '['), "nested too deeply"},
                                            {labels, "nested too deeply"},
                                            {std::string(kConfigBytesMax + 1, ' '), "at most 8 MiB"}}) {
    EXPECT_THAT(OutlineOrError(hcl, ConfigFormat::kHcl), HasSubstr(error));
  }
  const std::string deep = "{\"a\":" + std::string(100, '[') + std::string(100, ']') + "}";
  EXPECT_THAT(OutlineOrError(deep, ConfigFormat::kJson), HasSubstr("nested too deeply"));
}

TEST(AddressTemplateTest, PipelinesSelectAddresses) {
  for (const auto& [text, expected] : TextPairs{
           {"{{GetPrivateIP}}", "10.0.2.15"},
           {"127.0.0.1 {{ GetPrivateIPs }}", "127.0.0.1 10.0.2.15 172.17.0.1"},
           {" {{- GetPublicIP -}} :1", "93.184.216.34:1"},
           {R"({{ GetInterfaceIP "eth0" }})", "10.0.2.15"},
           {"{{ GetInterfaceIP `lo` }}", ""},
           {R"({{ GetDefaultInterfaces | exclude "type" "IPv6" | attr "address" }})", "10.0.2.15"},
           {R"({{ GetPrivateInterfaces | include "network" "172.16.0.0/12" | attr "address" }})", "172.17.0.1"},
           {R"({{ GetAllInterfaces | include "name" "^eth" | include "flags" "forwardable|up" | join "name" "," }})",
            "eth0,eth0,eth1,eth2"},
           {R"({{ GetAllInterfaces | include "flags" "loopback|up" | join "name" "," }})", "lo"},
           {R"({{ GetAllInterfaces | include "rfc" "1918" | sort "-address" | limit 2 | join "address" " " }})",
            "192.168.1.2 172.17.0.1"},
           {R"({{ GetAllInterfaces | unique "name" | offset -3 | join "name" " " }})", "eth0 eth1 eth2"}}) {
    const Result<std::string> expanded = ExpandAddressTemplate(text, SampleInterfaces());
    EXPECT_EQ(expanded.ok() ? *expanded : expanded.status().message(), expected) << text;
  }
  for (const char* text : {"{{ GetPrivateIP", "{{}}", "{{ GetAllInterfaces }}", "{{ range . }}", R"({{ attr "name" }})",
                           R"({{ GetInterfaceIP "(" }})", R"({{ GetAllInterfaces | include "a" "b" | attr "name" }})",
                           R"({{ GetAllInterfaces | offset 9 | attr "name" }})"}) {
    EXPECT_FALSE(ExpandAddressTemplate(text, SampleInterfaces()).ok()) << text;
  }
}

TEST(AddressTemplateTest, DefaultAdvertiseAddressMustBeUnambiguous) {
  InterfaceAddresses interfaces = SampleInterfaces();
  EXPECT_THAT(ChooseAdvertiseAddress(interfaces, true).status().message(), HasSubstr("Multiple private IPv4"));
  EXPECT_THAT(ChooseAdvertiseAddress(interfaces, false).status().message(), HasSubstr("No public IPv6"));
  interfaces.erase(interfaces.begin() + 1);
  EXPECT_EQ(ChooseAdvertiseAddress(interfaces, true)->ToString(), "10.0.2.15");
  interfaces.resize(1);
  EXPECT_EQ(ChooseAdvertiseAddress(interfaces, true)->ToString(), "127.0.0.1");
}

TEST(ConsulConfigTest, DefaultsDependOnTheMode) {
  const ConsulConfig client = *LoadFlags({}), server = *LoadFlags({"--server", "-bootstrap-expect", "3"});
  EXPECT_TRUE(client.agent.leave_on_terminate && client.agent.leave_on_interrupt);
  EXPECT_FALSE(server.agent.leave_on_terminate || server.agent.leave_on_interrupt);
  EXPECT_TRUE(server.member.api.end_sessions_of_dead_members);
  EXPECT_EQ(server.bootstrap_expect, 3);
  EXPECT_EQ(server.agent.listen + " " + server.agent.listen_dns, "127.0.0.1:8500 127.0.0.1:8600");
  EXPECT_EQ(server.agent.advertise, "10.0.0.1");
  EXPECT_THAT(server.warnings, ElementsAre());
  const ConsulConfig dev = *LoadConsulConfig({{{"dev", "true"}}, {}}, LoadPurpose::kStart);
  EXPECT_TRUE(dev.server && dev.dev);
  EXPECT_EQ(dev.bind_address + " " + dev.agent.advertise, "127.0.0.1 127.0.0.1");
}

TEST(ConsulConfigTest, LaterSourcesReplaceValuesAndExtendListsAndMaps) {
  const ConsulConfig config = *LoadFlags(
      {"-hcl", R"(node_name = "hcl" retry_join = ["b:1", "::1"] node_meta { b = "2" } ports { serf_lan = 7 dns = -1 })",
       "-node=flag", "-retry-join=a", "-node-meta=a:x:y", "-node-meta=b:1", "-client=::1 10.0.0.1", "-hcl",
       R"(Ports { HTTP = 80 } reconnect_timeout = "9h" server = true advertise_addr_wan = "1.2.3.4")"});
  EXPECT_EQ(config.agent.node, "hcl");
  EXPECT_THAT(config.join, ElementsAre(env::HostPort{"a", 7}, env::HostPort{"b", 1}, env::HostPort{"::1", 7}));
  EXPECT_THAT(config.agent.node_meta, ElementsAre("a=x:y", "b=2"));
  EXPECT_EQ(config.agent.listen, "10.0.0.1:80,[::1]:80");
  EXPECT_EQ(config.agent.listen_dns, "");
  EXPECT_EQ(config.member.api.reconnect_timeout_ns, 9 * 3'600 * kSecond);
  EXPECT_THAT(config.agent.tagged_addresses, testing::Contains(coord::consul::Pair{"wan_ipv4", "1.2.3.4"}));
}

TEST(ConsulConfigTest, RepeatedListInHclBlocksAllOfItsEndpoints) {
  for (const char* hcl : {R"(http_config { block_endpoints = ["/a"] block_endpoints = ["/b"] block_endpoints = [] })",
                          R"(http_config { block_endpoints = ["/a"] } http_config { block_endpoints = ["/b"] })"}) {
    const ConsulConfig config = *LoadFlags({"-hcl", hcl});
    for (const std::string path : {"/a", "/b", "/c"})
      EXPECT_EQ(config.agent.http_filter({"GET", path, ""}, false).refusal.has_value(), path != "/c") << hcl;
  }
}

TEST(ConsulConfigTest, AdjustedOrIgnoredValueGetsItsOwnWarning) {
  for (const auto& [hcl, warning] :
       TextPairs{{R"(session_ttl_min = "1ms")", "session_ttl_min is raised"},
                 {R"(reconnect_timeout = "1ms")", "reconnect_timeout is raised"},
                 {"limits { kv_max_value_size = 99000000 }", "kv_max_value_size is lowered"},
                 {R"(tls_min_version = "tls10")", "tls_min_version is raised"},
                 {R"(log_file = "a" log_rotate_max_files = -1)", "log_rotate_max_files is raised"},
                 {R"(advertise_addr_wan = "10.0.0.2")", "advertise_addr_wan has no effect: "},
                 {"limits { rpc_rate = 1 }", "limits.rpc_rate has no effect: "}}) {
    EXPECT_THAT(LoadFlags({"-server", "-hcl", hcl})->warnings, ElementsAre(HasSubstr(warning)));
  }
}

TEST(ConsulConfigTest, FormerAndCurrentNamesHaveTheSameEffect) {
  for (const char* hcl :
       {R"(acl_datacenter = "dc1" acl_default_policy = "deny" acl_master_token = "m" acl_token = "d" ca_file = "ca"
           cert_file = "c" key_file = "k" verify_incoming_rpc = true verify_server_hostname = true
           tls_min_version = "tls13")",
        R"(acl { enabled = true default_policy = "deny" tokens { initial_management = "m" master = "x" default = "d" } }
           tls { defaults { ca_file = "ca" cert_file = "c" key_file = "k" verify_incoming = true
                            tls_min_version = "TLSv1_3" }
                 https { verify_incoming = false } internal_rpc { verify_server_hostname = true } })"}) {
    const ConsulConfig config = *LoadFlags({"-server", "-https-port=8501", "-hcl", hcl});
    const frontend::consul::AclOptions& acl = config.member.api.acl;
    EXPECT_TRUE(acl.enabled && !acl.default_allow);
    const Result<AgentTokens> tokens = AgentTokens::Load(config.agent);
    EXPECT_EQ(acl.master_token + tokens->for_agent() + tokens->for_files(), "mdd");
    EXPECT_EQ(acl.default_token, "");
    EXPECT_TRUE(config.tls.verify_incoming && config.tls.verify_outgoing && config.tls.only_tls13);
    EXPECT_EQ(config.tls.ca_file + config.agent.https.certificate_file, "cac");
    EXPECT_TRUE(!config.agent.https.client_cert_auth && config.agent.https.ca_file.empty());
    EXPECT_THAT(config.warnings, ElementsAre());
  }
}

TEST(ConsulConfigTest, SettingsWithoutEffectAreNamedOnce) {
  const ConsulConfig config = *LoadFlags({"-ui", "-ui", "-raft-protocol=3", "-disable-keyring-file",
                                          "-enable-script-checks", "-hcl", "connect { enabled = true }"});
  EXPECT_TRUE(config.agent.enable_local_script_checks);
  EXPECT_THAT(config.warnings,
              ElementsAre(HasSubstr("acts as enable_local_script_checks"),
                          "connect.enabled has no effect: there is no service mesh", HasSubstr("ui has no effect: "),
                          "these settings have no effect: disable_keyring_file, raft_protocol"));
}

TEST(ConsulConfigTest, InvalidAndUnenforceableSettingsStopTheStart) {
  for (const auto& [hcl, error] : TextPairs{
           {"\nverify_incomming = true", "-hcl:2: invalid config key verify_incomming; did you mean verify_incoming?"},
           {R"(dns_config { node_ttl = "1" })", "-hcl:1: dns_config.node_ttl is invalid"},
           {"watches = [1]", "-hcl:1: invalid watch"},
           {R"(watches { type = "keys" handler = "a" })", "the type must be"},
           {R"(watches { type = "key" handler = "a" })", "needs `key`"},
           {R"(watches { type = "nodes" })", "exactly one of"},
           {R"(watches { type = "nodes" handler = "a" args = ["a"] })", "exactly one of"},
           {R"(watches { type = "nodes" handler_type = "http" })", "needs `path`"},
           {R"(watches { type = "nodes" handler = "a" key = "a" })", "unknown field"},
           {R"(watches { type = "checks" handler = "a" service = "a" state = "any" })", "mutually exclusive"},
           {"acl.enabled = true", "write it as a block"},
           {R"(acl { enabled = "true" })", "acl.enabled: expected true or false, but found a string"},
           {R"(acl { enabled = true default_policy = "Deny" })", "must be allow or deny"},
           {R"(acl_datacenter = "other")", "acl_datacenter cannot be enforced"},
           {"auto_config { enabled = true }", "cannot be enforced"},
           {R"(segment = "a")", "cannot be enforced"},
           {R"(server = true serf_lan_allowed_cidrs = ["10.0.0.0/8"])", "cannot be enforced"},
           {R"(client_addr = "0.0.0.0" http_config { allow_write_http_from = ["127.0.0.0/8"] })", "cannot be enforced"},
           {R"(http_config { allow_write_http_from = ["10.0.0.0/8"] })", "cannot be enforced"},
           {"server = true verify_incoming = true", "verify_incoming needs cert_file"},
           {"verify_outgoing = true", "needs ca_file"},
           {"verify_incoming_https = true ports { https = 1 }", "needs ca_file"},
           {R"(encrypt = "YWJj")", "16, 24 or 32 bytes"},
           {R"(retry_join = ["provider=aws tag_key=a"])", "cloud auto-join"},
           {"bootstrap_expect = 3", "requires 'server = true'"},
           {R"(client_addr = "localhost")", "must hold IP addresses"},
           {"ports { http = 8600 }", "repeats the address"},
           {R"(advertise_addr = "0.0.0.0")", "cannot be 0.0.0.0"}}) {
    EXPECT_THAT(LoadFlags({"-hcl", hcl}).status().message(), HasSubstr(error)) << hcl;
  }
  EXPECT_TRUE(LoadFlags({"-allow-write-http-from=127.0.0.1/32"}).ok());
  EXPECT_TRUE(LoadFlags({"-hcl", "verify_outgoing = true"}, LoadPurpose::kValidate).ok());
  EXPECT_THAT(LoadFlags({"-server", "true"}).status().message(), HasSubstr("extra arguments"));
  EXPECT_THAT(LoadFlags({"-http-port=x"}).status().message(), HasSubstr("invalid value"));
  EXPECT_THAT(LoadFlags({"-node"}).status().message(), HasSubstr("needs an argument"));
}

}  // namespace
}  // namespace quorate::cli::consul
