#include "agent/config/load_config.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <map>
#include <utility>

#include "agent/config/address_settings.h"
#include "agent/config/agent_flags.h"
#include "agent/config/http_settings.h"
#include "agent/config/security_settings.h"
#include "base/quantities.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/text_util.h"

namespace quorate::cli::consul {
namespace {

std::uint32_t ReadCount(MergedSettings& settings, std::string_view path) {
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(settings.Integer(path), 0, INT32_MAX));
}

void ReadModeSettings(MergedSettings& settings, bool dev, ConsulConfig* config) {
  config->server = settings.Bool("server", dev);
  config->dev = dev && config->server;
  const bool bootstrap = settings.Bool("bootstrap");
  const std::uint32_t expected = ReadCount(settings, "bootstrap_expect");
  if (settings.Integer("bootstrap_expect") < 0) settings.Fail("bootstrap_expect", "cannot be negative");
  if (!config->server && (bootstrap || expected > 0))
    settings.Fail(bootstrap ? "bootstrap" : "bootstrap_expect", "requires 'server = true'");
  // Consul treats a `bootstrap_expect` of one as `bootstrap`.
  if (expected > 1 && dev) settings.Fail("bootstrap_expect", "is not allowed in dev mode");
  if (expected > 1 && bootstrap) settings.Fail("bootstrap_expect", "and 'bootstrap = true' are mutually exclusive");
  config->bootstrap_expect = bootstrap || config->dev ? 1 : expected;
  config->agent.leave_on_terminate = settings.Bool("leave_on_terminate", !config->server);
  config->agent.leave_on_interrupt = !settings.Bool("skip_leave_on_interrupt", config->server);

  config->pid_file = settings.Text("pid_file");
  config->data_dir = settings.Text("data_dir");
  if (config->data_dir.empty() && !config->dev) settings.Fail("data_dir", "cannot be empty");
  std::error_code ignored;
  if (std::filesystem::exists(config->data_dir, ignored) && !std::filesystem::is_directory(config->data_dir, ignored))
    settings.Fail("data_dir", "is not a directory");
}

void ReadNodeSettings(MergedSettings& settings, ConsulConfig* config) {
  config->datacenter = coord::consul::Lower(settings.Text("datacenter", config->datacenter));
  if (config->datacenter.empty() || !frontend::consul::IsPlainName(config->datacenter))
    settings.Fail("datacenter", "must consist of letters, digits, - and _");
  config->member.api.datacenter = config->datacenter;

  AgentArguments& agent = config->agent;
  agent.node = settings.Text("node_name");
  if (std::array<char, 256> host{}; agent.node.empty() && gethostname(host.data(), host.size() - 1) == 0)
    agent.node = host.data();
  agent.node = std::string(Trim(agent.node));
  if (agent.node.empty()) settings.Fail("node_name", "cannot be empty");
  agent.node_id = coord::consul::Lower(settings.Text("node_id"));
  if (!agent.node_id.empty() && !frontend::consul::IsUuid(agent.node_id)) settings.Fail("node_id", "must be a UUID");
  for (const auto& [key, value] : settings.Map("node_meta")) {
    agent.node_meta.push_back((key + "=").append(value));
    config->member.api.node_meta.push_back({key, value});
  }
  const std::string error = frontend::consul::ValidateMeta(config->member.api.node_meta);
  if (!error.empty()) settings.Fail("node_meta", "is invalid: " + error);
}

void ReadDnsSettings(MergedSettings& settings, ConsulConfig* config) {
  std::string& list = config->agent.dns;
  const auto add = [&](std::string_view path, const std::string& key, const std::string& value) {
    const std::string pair = key + "=" + value;
    const Status status = frontend::dns::ParseSettings(pair).status();
    if (!status.ok() || pair.find(',') != std::string::npos) return settings.Fail(path, "is invalid: " + pair);
    list.append(list.empty() ? "" : ",").append(pair);
  };
  const auto whole_seconds = [](std::uint64_t ns) { return std::to_string(ns / kSecond); };
  add("domain", "domain", settings.Text("domain", config->domain));
  if (const std::string domain = settings.Text("alt_domain"); !domain.empty()) add("alt_domain", "alt_domain", domain);
  add("dns_config.node_ttl", "node_ttl", whole_seconds(settings.Duration("dns_config.node_ttl")));
  add("dns_config.soa.min_ttl", "negative_ttl", std::to_string(ReadCount(settings, "dns_config.soa.min_ttl")));
  add("dns_config.only_passing", "only_passing", settings.Bool("dns_config.only_passing") ? "true" : "false");
  for (const auto& [service, ttl] : settings.Map("dns_config.service_ttl")) {
    const Result<std::int64_t> ns = frontend::consul::ParseGoDuration(ttl);
    if (!ns.ok()) return settings.Fail("dns_config.service_ttl", "is invalid: " + ns.status().message());
    add("dns_config.service_ttl", "service_ttl." + service, whole_seconds(std::max<std::int64_t>(*ns, 0)));
  }
  config->member.dns = *frontend::dns::ParseSettings(list);
  config->domain = config->member.dns.domain;
}

void ReadServerSettings(MergedSettings& settings, ConsulConfig* config) {
  config->member.api.removes_dead_members = settings.Bool("autopilot.cleanup_dead_servers", true);
  const std::int64_t multiplier = settings.Integer("performance.raft_multiplier", config->raft_multiplier);
  if (multiplier < 1 || multiplier > 10) settings.Fail("performance.raft_multiplier", "must be between 1 and 10");
  config->raft_multiplier = static_cast<std::uint32_t>(multiplier);
  frontend::consul::Options& api = config->member.api;
  api.end_sessions_of_dead_members = true;
  // Zero selects the default.
  if (const std::uint64_t timeout_ns = settings.Duration("reconnect_timeout"); timeout_ns != 0)
    api.reconnect_timeout_ns = std::max(timeout_ns, kSecond);
  api.session_ttl_min_ns = std::max(settings.Duration("session_ttl_min", api.session_ttl_min_ns), kSecond);
  const auto read_size = [&](const std::string& path, std::uint64_t* bytes) {
    const std::uint64_t given = ReadCount(settings, path);
    if (given > frontend::consul::kBodyBytesMax) config->warnings.push_back(path + " is lowered to 16 MiB");
    if (given > 0) *bytes = std::min(given, frontend::consul::kBodyBytesMax);
  };
  read_size("limits.kv_max_value_size", &api.value_bytes_max);
  read_size("limits.txn_max_req_len", &api.txn_bytes_max);
  api.txn_bytes_max = std::max(api.txn_bytes_max, api.value_bytes_max);
}

void ReadLogSettings(MergedSettings& settings, ConsulConfig* config) {
  static const std::map<std::string, LogLevel> kLevels{
      {"trace", LogLevel::kDebug},  {"debug", LogLevel::kDebug}, {"info", LogLevel::kInfo},  {"warn", LogLevel::kWarn},
      {"warning", LogLevel::kWarn}, {"err", LogLevel::kError},   {"error", LogLevel::kError}};
  const auto level = kLevels.find(coord::consul::Lower(settings.Text("log_level", config->dev ? "debug" : "info")));
  if (level == kLevels.end()) return settings.Fail("log_level", "must be trace, debug, info, warn or error");
  LogSetup& log = config->log;
  log.level = level->second;
  log.json = settings.Bool("log_json");
  log.outputs = {"stdout"};
  const std::string file = settings.Text("log_file");
  if (file.empty()) return;
  log.outputs.push_back(file.ends_with('/') ? file + "consul.log" : file);
  log.rotation.bytes_max = std::max<std::int64_t>(settings.Integer("log_rotate_bytes"), 0);
  log.rotation.files_max = ReadCount(settings, "log_rotate_max_files");
}

Result<ConsulConfig> BuildConsulConfig(const GoArguments& arguments, LoadPurpose purpose,
                                       std::vector<AgentDefinition>* definitions) {
  if (!arguments.positional.empty())
    return Status::InvalidArgument("Unknown extra arguments: [" + arguments.positional.front() + "]");
  ConsulConfig config;
  ASSIGN_OR_RETURN(const std::vector<ConfigSource> sources, ReadConfigSources(arguments, &config.warnings));
  MergedSettings settings;
  for (const ConfigSource& source : sources) {
    RETURN_IF_ERROR(settings.Merge(source));
    RETURN_IF_ERROR(AddDefinitions(source, &config.warnings, definitions));
  }
  ReadModeSettings(settings, arguments.IsOn("dev"), &config);
  ReadNodeSettings(settings, &config);
  ReadAddressSettings(settings, ListInterfaceAddresses(), &config);
  ReadDnsSettings(settings, &config);
  ReadSecuritySettings(settings, purpose == LoadPurpose::kStart, &config);
  ReadHttpSettings(settings, &config.agent);
  if (config.server) ReadServerSettings(settings, &config);
  ReadLogSettings(settings, &config);
  RETURN_IF_ERROR(settings.status());
  std::string unread;
  for (const std::string& name : settings.UnreadNames()) unread.append(unread.empty() ? "" : ", ").append(name);
  if (!unread.empty()) config.warnings.push_back("these settings have no effect: " + unread);
  return config;
}

}  // namespace

Result<ConsulConfig> LoadConsulConfig(const GoArguments& arguments, LoadPurpose purpose) {
  std::vector<AgentDefinition> unused;
  Result<ConsulConfig> config = BuildConsulConfig(arguments, purpose, &unused);
  RETURN_IF_ERROR(config.status());
  // A reload validates all settings, so that a mistake is reported before the next start depends on it.
  config->agent.load_definitions = [arguments]() -> Result<std::vector<AgentDefinition>> {
    std::vector<AgentDefinition> definitions;
    RETURN_IF_ERROR(BuildConsulConfig(arguments, LoadPurpose::kValidate, &definitions).status());
    return definitions;
  };
  return config;
}

}  // namespace quorate::cli::consul
