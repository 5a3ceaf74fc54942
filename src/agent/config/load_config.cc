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
#include "agent/config/ignored_settings.h"
#include "agent/config/reported_version.h"
#include "agent/config/security_settings.h"
#include "base/quantities.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/text_util.h"

namespace quorate::cli::consul {
namespace {

// Prefixes of the settings that Consul reloads and that have an effect here, apart from TLS.
constexpr std::string_view kReloadedSettings =
    "acl.enable_token_persistence, acl.tokens.agent, acl.tokens.config_file, acl.tokens.default, acl.tokens.dns,"
    "dns_config., enable_agent_tls_for_checks, log_level, node_meta, recursors";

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
  if (const std::uint32_t limit = ReadCount(settings, "dns_config.a_record_limit"); limit != 0)
    add("dns_config.a_record_limit", "a_record_limit", std::to_string(limit));
  if (const std::uint64_t timeout_ns = settings.Duration("dns_config.recursor_timeout"); timeout_ns != 0) {
    const std::uint64_t limited_ns = std::clamp(timeout_ns, kMillisecond, frontend::dns::kRecursorTimeoutNsMax);
    add("dns_config.recursor_timeout", "recursor_timeout", std::to_string(limited_ns / kMillisecond) + "ms");
  }
  if (const std::string strategy = settings.Text("dns_config.recursor_strategy"); !strategy.empty())
    add("dns_config.recursor_strategy", "recursor_strategy", strategy);
  config->agent.dns_cache = settings.Bool("dns_config.use_cache");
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
  api.stopped_member_timeout_ns = api.member_timeout_ns;  // Nobody runs the checks of a stopped server.
  const auto read_duration = [&](const std::string& path, std::uint64_t* ns) {
    const std::uint64_t given = settings.Duration(path);  // Zero selects the default.
    if (given > 0 && given < kSecond) config->warnings.push_back(path + " is raised to 1s");
    if (given > 0) *ns = std::max(given, kSecond);
  };
  read_duration("reconnect_timeout", &api.reconnect_timeout_ns);
  read_duration("session_ttl_min", &api.session_ttl_min_ns);
  for (const std::string path : {"node_id", "tagged_addresses", "advertise_addr_wan", "advertise_addr_ipv4",
                                 "advertise_addr_ipv6", "advertise_addr_wan_ipv4", "advertise_addr_wan_ipv6"}) {
    if (settings.Has(path))
      config->warnings.push_back(path + " has no effect: a server derives it from its name or address");
  }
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
  if (settings.Integer("log_rotate_max_files") >= 0) return;
  log.rotation.files_max = 1;
  config->warnings.emplace_back("log_rotate_max_files is raised to 1");
}

Result<ConsulConfig> BuildConsulConfig(const GoArguments& arguments, MergedSettings settings, LoadPurpose purpose) {
  ConsulConfig config;
  ASSIGN_OR_RETURN(config.agent.version, ReportedConsulVersion());
  config.member.api.version = config.agent.version;
  if (settings.Bool("auto_reload_config"))
    config.agent.describe_files = [arguments] { return DescribeConfigFiles(arguments); };
  ReadModeSettings(settings, arguments.IsOn("dev"), &config);
  ReadNodeSettings(settings, &config);
  ReadAddressSettings(settings, ListInterfaceAddresses(), &config);
  ReadDnsSettings(settings, &config);
  ReadSecuritySettings(settings, purpose == LoadPurpose::kStart, &config);
  ReadHttpSettings(settings, &config.agent);
  ServeBothFamilies(settings, &config);
  if (config.server) ReadServerSettings(settings, &config);
  ReadLogSettings(settings, &config);
  RETURN_IF_ERROR(settings.status());
  WarnOfIgnoredSettings(settings, &config);
  config.arguments = arguments;
  config.settings = std::move(settings);
  return config;
}

}  // namespace

Result<ConsulConfig> LoadConsulConfig(const GoArguments& arguments, LoadPurpose purpose) {
  if (!arguments.positional.empty())
    return Status::InvalidArgument("Unknown extra arguments: [" + arguments.positional.front() + "]");
  std::vector<std::string> warnings;
  ASSIGN_OR_RETURN(const std::vector<ConfigSource> sources, ReadConfigSources(arguments, &warnings));
  MergedSettings settings;
  AgentFiles files;
  for (const ConfigSource& source : sources) {
    RETURN_IF_ERROR(settings.Merge(source, &warnings));
    RETURN_IF_ERROR(AddDefinitions(source, &warnings, &files.definitions));
    RETURN_IF_ERROR(AddWatches(source, &files.watches));
  }
  RETURN_IF_ERROR(settings.ValidateDurations());
  ASSIGN_OR_RETURN(ConsulConfig config, BuildConsulConfig(arguments, std::move(settings), purpose));
  if (std::ranges::any_of(files.definitions, &AgentDefinition::had_sidecar))
    server::AddUnlessAccepted({"sidecar_service", "there is no service mesh"}, &config.agent.ignored_settings);
  config.agent.files = std::move(files);
  config.warnings.insert(config.warnings.begin(), warnings.begin(), warnings.end());
  return config;
}

Result<ConsulConfig> ReloadConsulConfig(const ConsulConfig& running, std::vector<std::string>* notices) {
  // All settings are validated, so that a mistake is reported before the next start depends on it.
  ASSIGN_OR_RETURN(ConsulConfig wanted, LoadConsulConfig(running.arguments, LoadPurpose::kValidate));
  // As in Consul, a reload cannot turn TLS on or off.
  const bool reloads_tls = wanted.tls.enabled() == running.tls.enabled() &&
                           wanted.tls.auto_encrypt == running.tls.auto_encrypt &&
                           wanted.agent.https.enabled() == running.agent.https.enabled();
  const auto reloadable = [reloads_tls](std::string_view path) {
    return path.starts_with("tls.") ? reloads_tls : PathStartsWithAny(path, kReloadedSettings);
  };
  for (const std::string& name : wanted.settings.Revert(running.settings, reloadable))
    notices->push_back(name + " has changed, and needs a restart");
  for (const std::string& warning : wanted.warnings) {
    if (std::ranges::count(running.warnings, warning) == 0) notices->push_back(warning);
  }
  ASSIGN_OR_RETURN(ConsulConfig next, BuildConsulConfig(running.arguments, wanted.settings, LoadPurpose::kStart));
  next.agent.files = std::move(wanted.agent.files);
  next.warnings = std::move(wanted.warnings);
  return next;
}

}  // namespace quorate::cli::consul
