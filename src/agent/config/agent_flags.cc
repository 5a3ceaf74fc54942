#include "agent/config/agent_flags.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <utility>

#include "agent/config/schema.h"
#include "toolkit/fields.h"
#include "toolkit/go_text.h"

namespace quorate::cli::consul {
namespace {

struct SettingFlag {
  std::string_view name, path;
};

constexpr SettingFlag kSettingFlags[] = {
    {"advertise", "advertise_addr"},
    {"advertise-wan", "advertise_addr_wan"},
    {"allow-write-http-from", "http_config.allow_write_http_from"},
    {"alt-domain", "alt_domain"},
    {"auto-reload-config", "auto_reload_config"},
    {"bind", "bind_addr"},
    {"bootstrap", "bootstrap"},
    {"bootstrap-expect", "bootstrap_expect"},
    {"check_output_max_size", "check_output_max_size"},
    {"client", "client_addr"},
    {"data-dir", "data_dir"},
    {"datacenter", "datacenter"},
    {"dc", "datacenter"},
    {"default-query-time", "default_query_time"},
    {"disable-host-node-id", "disable_host_node_id"},
    {"disable-keyring-file", "disable_keyring_file"},
    {"dns-port", "ports.dns"},
    {"domain", "domain"},
    {"enable-local-script-checks", "enable_local_script_checks"},
    {"enable-script-checks", "enable_script_checks"},
    {"encrypt", "encrypt"},
    {"grpc-port", "ports.grpc"},
    {"grpc-tls-port", "ports.grpc_tls"},
    {"http-port", "ports.http"},
    {"https-port", "ports.https"},
    {"join", "start_join"},
    {"join-wan", "start_join_wan"},
    {"log-file", "log_file"},
    {"log-json", "log_json"},
    {"log-level", "log_level"},
    {"log-rotate-bytes", "log_rotate_bytes"},
    {"log-rotate-duration", "log_rotate_duration"},
    {"log-rotate-max-files", "log_rotate_max_files"},
    {"max-query-time", "max_query_time"},
    {"node", "node_name"},
    {"node-id", "node_id"},
    {"node-meta", "node_meta"},
    {"non-voting-server", "non_voting_server"},
    {"pid-file", "pid_file"},
    {"primary-gateway", "primary_gateways"},
    {"protocol", "protocol"},
    {"raft-protocol", "raft_protocol"},
    {"read-replica", "read_replica"},
    {"recursor", "recursors"},
    {"rejoin", "rejoin_after_leave"},
    {"retry-interval", "retry_interval"},
    {"retry-interval-wan", "retry_interval_wan"},
    {"retry-join", "retry_join"},
    {"retry-join-wan", "retry_join_wan"},
    {"retry-max", "retry_max"},
    {"retry-max-wan", "retry_max_wan"},
    {"segment", "segment"},
    {"serf-lan-allowed-cidrs", "serf_lan_allowed_cidrs"},
    {"serf-lan-bind", "serf_lan"},
    {"serf-lan-port", "ports.serf_lan"},
    {"serf-wan-allowed-cidrs", "serf_wan_allowed_cidrs"},
    {"serf-wan-bind", "serf_wan"},
    {"serf-wan-port", "ports.serf_wan"},
    {"server", "server"},
    {"server-port", "ports.server"},
    {"syslog", "enable_syslog"},
    {"ui", "ui"},
    {"ui-content-path", "ui_content_path"},
    {"ui-dir", "ui_dir"},
};

SettingType TypeOfFlag(const SettingFlag& flag) {
  return ConsulSettingTypes().at(std::string(flag.path));
}

// Returns a source that contains only the setting of `flag`.
Result<ConfigSource> SourceOfFlag(const SettingFlag& flag, const std::string& text) {
  using enum ConfigValue::Kind;
  const std::string name = "-" + std::string(flag.name);
  const SettingType type = TypeOfFlag(flag);
  ConfigValue value{.kind = type == SettingType::kBool ? kBool : kString, .text = text};
  if (type == SettingType::kInteger) {
    const Result<std::int64_t> number = ParseInt(text, 10);
    if (!number.ok()) return Status::InvalidArgument("invalid value " + GoQuoted(text) + " for flag " + name);
    value = {.kind = kNumber, .text = std::to_string(*number)};
  } else if (type == SettingType::kList) {
    value = {.kind = kList, .children = {value}};
  } else if (type == SettingType::kMap) {
    const std::size_t colon = text.find(':');
    if (colon == std::string::npos) return Status::InvalidArgument(name + ": " + GoQuoted(text) + " is not KEY:VALUE");
    value = {.kind = kObject, .children = {{kString, 0, text.substr(0, colon), text.substr(colon + 1)}}};
  }
  for (std::string_view path = flag.path; !path.empty();) {
    const std::size_t dot = path.rfind('.');
    value.key = path.substr(dot + 1);
    value = {.kind = kObject, .children = {value}};
    path = path.substr(0, dot == std::string_view::npos ? 0 : dot);
  }
  return ConfigSource{name, std::move(value)};
}

Status AddFlagSources(const GoArguments& arguments, bool lists, std::vector<ConfigSource>* sources) {
  for (const auto& [name, value] : arguments.flags) {
    const SettingFlag* flag = std::ranges::find(kSettingFlags, name, &SettingFlag::name);
    if (flag == std::end(kSettingFlags) || (TypeOfFlag(*flag) == SettingType::kList) != lists) continue;
    ASSIGN_OR_RETURN(ConfigSource source, SourceOfFlag(*flag, value));
    sources->push_back(std::move(source));
  }
  return Status::Ok();
}

Status AddFileSources(const std::string& path, ConfigFormat forced_format, std::vector<ConfigSource>* sources,
                      std::vector<std::string>* warnings) {
  std::error_code ignored;
  const bool is_directory = std::filesystem::is_directory(path, ignored);
  const Result<std::vector<std::string>> files = is_directory ? ListConfigDirectory(path) : std::vector{path};
  RETURN_IF_ERROR(files.status());
  for (const std::string& file : *files) {
    if (std::filesystem::is_directory(file, ignored) || std::filesystem::file_size(file, ignored) == 0) continue;
    ConfigFormat format = forced_format == ConfigFormat::kUnknown ? FormatOfFileName(file) : forced_format;
    // Consul goes by the name of a link's target.
    if (format == ConfigFormat::kUnknown) format = FormatOfFileName(std::filesystem::canonical(file, ignored).string());
    if (format == ConfigFormat::kUnknown && std::filesystem::exists(path, ignored)) {
      const std::string reason = file + ", extension must be .hcl or .json, or -config-format must be set";
      if (!is_directory) return Status::InvalidArgument("cannot read file " + reason);
      warnings->push_back("skipping file " + reason);
      continue;
    }
    ASSIGN_OR_RETURN(ConfigSource source, ReadConfigFile(file, format));
    if (format == ConfigFormat::kJson) KeepLastOfEqualKeys(source, &source.root, warnings);
    sources->push_back(std::move(source));
  }
  return Status::Ok();
}

}  // namespace

std::string DescribeConfigFiles(const GoArguments& arguments) {
  std::string description;
  for (const auto& [name, path] : arguments.flags) {
    if (name != "config-dir" && name != "config-file") continue;
    const Result<std::vector<std::string>> listed = ListConfigDirectory(path);
    for (const std::string& file : listed.ok() ? *listed : std::vector{path}) {
      struct stat info {};
      const bool is_skipped =
          listed.ok() && FormatOfFileName(file) == ConfigFormat::kUnknown && arguments.Text("config-format").empty();
      if (is_skipped || ::stat(file.c_str(), &info) != 0 || !S_ISREG(info.st_mode)) continue;
      description +=
          fmt::format("{} {} {} {}.{}\n", file, info.st_ino, info.st_size, info.st_mtim.tv_sec, info.st_mtim.tv_nsec);
    }
  }
  return description;
}

std::vector<GoFlag> ConsulAgentFlags() {
  std::vector<GoFlag> flags{{"config-dir", false, "Read the .hcl and .json files in a directory. May be repeated."},
                            {"config-file", false, "Read a configuration file. May be repeated."},
                            {"config-format", false, "Read all files as hcl or as json, whatever their names."},
                            {"dev", true, "Run a single server for development, which keeps no data."},
                            {"dry-run", true, "Fail if a setting that matters has no effect in Quorate, then exit."},
                            {"hcl", false, "Apply a fragment of HCL after all other settings. May be repeated."}};
  for (const SettingFlag& flag : kSettingFlags) {
    const SettingType type = TypeOfFlag(flag);
    const char* verb = type == SettingType::kList || type == SettingType::kMap ? "Add to " : "Set ";
    flags.push_back({flag.name, type == SettingType::kBool, verb + std::string(flag.path) + "."});
  }
  return flags;
}

Result<std::vector<ConfigSource>> ReadConfigSources(const GoArguments& arguments, std::vector<std::string>* warnings) {
  const std::string format_name = arguments.Text("config-format");
  if (!format_name.empty() && format_name != "hcl" && format_name != "json")
    return Status::InvalidArgument("-config-format must be either 'hcl' or 'json'");
  std::vector<ConfigSource> sources;
  RETURN_IF_ERROR(AddFlagSources(arguments, true, &sources));
  for (const auto& [name, path] : arguments.flags) {
    if (name != "config-dir" && name != "config-file") continue;
    RETURN_IF_ERROR(AddFileSources(path, FormatOfFileName("." + format_name), &sources, warnings));
  }
  RETURN_IF_ERROR(AddFlagSources(arguments, false, &sources));
  for (const auto& [name, text] : arguments.flags) {
    if (name != "hcl") continue;
    ASSIGN_OR_RETURN(ConfigSource source, ParseConfig("-hcl", text, ConfigFormat::kHcl));
    sources.push_back(std::move(source));
  }
  return sources;
}

}  // namespace quorate::cli::consul
