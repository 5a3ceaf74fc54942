#include "toolkit/settings.h"

#include <cctype>
#include <cstdlib>
#include <filesystem>
#include <sstream>
#include <system_error>
#include <utility>

#include "backup/etcd/etcd_migration_advice.h"
#include "base/time_units.h"
#include "node/config/config_file.h"
#include "node/config/secrets.h"
#include "node/config/zoo_cfg.h"
#include "node/config/zookeeper/auth_settings.h"
#include "node/config/zookeeper/old_data.h"
#include "node/config/zookeeper/settings.h"
#include "node/directory/foreign_data.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

using server::FlagKind;
using server::FlagSpec;

constexpr std::size_t kOriginColumn = 50;
constexpr std::size_t kCommentWidth = 100;

// Strips trailing newlines, which values from secrets or files often have. Returns an empty string if the variable is
// unset.
std::string ReadFlagFromEnvironment(std::string_view flag) {
  const char* const value = std::getenv(EnvVariableName(flag).c_str());
  std::string text = value == nullptr ? "" : value;
  while (text.ends_with('\n') || text.ends_with('\r')) text.pop_back();
  return text;
}

// Returns for example `name = "n1"`. Numbers and booleans are not quoted.
std::string TomlAssignment(const FlagSpec& spec, const std::string& value) {
  const bool number = spec.kind == FlagKind::kNumber && !value.empty() && value[0] != '0' &&
                      value.find_first_not_of("0123456789") == std::string::npos;
  const bool unquoted = number || (spec.kind == FlagKind::kSwitch && (value == "true" || value == "false"));
  return std::string(spec.name) + " = " + (unquoted ? value : JsonString(value));
}

std::string TomlComment(const std::string& text) {
  std::string out = "#";
  std::size_t column = 1;
  std::istringstream words(text);
  for (std::string word; words >> word; column += 1 + word.size()) {
    if (column + 1 + word.size() > kCommentWidth) {
      out += "\n#";
      column = 1;
    }
    out += " " + word;
  }
  return out + "\n";
}

void AppendGroupHeading(const FlagSpec& spec, std::string_view* group, std::string* out) {
  const std::string_view title = server::FlagGroupTitle(spec.group);
  if (title == std::exchange(*group, title)) return;
  out->append("\n# ---- ").append(title).append("\n");
}

std::string FormatMilliseconds(std::uint64_t ns) {
  return std::to_string(NsToMs(ns)) + "ms";
}

// Returns the value of a flag that was not set, which can depend on other flags. Returns an empty string if it has
// none.
std::string EffectiveDefault(const FlagSpec& spec, const server::ServeConfig& config) {
  if (spec.name == "name") return config.name;
  if (spec.name == "data-dir") return config.data_dir;
  if (spec.name == "heartbeat-interval") return FormatMilliseconds(config.heartbeat_ns);
  if (spec.name == "election-timeout") return FormatMilliseconds(config.election_ns);
  if (spec.name == "memory") return std::to_string(config.memory_bytes >> 20) + "MiB";
  if (spec.name == "listen-etcd" && config.listen_etcd.empty()) return {};
  if (spec.name == "listen-admin" && config.listen_admin.port == 0) return {};
  return std::string(spec.default_value);
}

bool HasNonEmptyEntry(const std::string& directory, const char* file) {
  std::error_code error;
  const std::filesystem::path path = std::filesystem::path(directory) / file;
  return std::filesystem::exists(path, error) && !std::filesystem::is_empty(path, error) && !error;
}

std::string DescribeInitialMembers(const server::ServeConfig& config) {
  if (config.join) return ", joins a running cluster";
  if (config.members.size() == 1) return ", alone";
  std::string names;
  for (const server::Member& member : config.members) names += (names.empty() ? ", of " : ", ") + member.name;
  return names;
}

// The properties are comments, so that the output of --check-config remains a valid --config file.
std::string DescribeZooCfg(const std::string& path, const server::zookeeper::Properties& properties) {
  std::string out = "\n# ---- ZooKeeper's settings\n";
  for (const auto& [key, value] : properties.all()) {
    const std::string text = server::zookeeper::IsSecretKey(key) ? "(hidden)" : value.text;
    // An origin without a line number is the default that applies when there is a zoo.cfg.
    out += LineWithOrigin("# " + Printable(std::string(key).append("=").append(text)),
                          value.origin == path ? "default" : value.origin);
  }
  return out;
}

bool ConvertsZooKeeperData(const server::ServeConfig& config) {
  const server::zookeeper::Settings* const settings = config.zookeeper.get();
  return settings != nullptr && settings->ensemble.defines_members && settings->may_switch_in_place &&
         server::zookeeper::HasServedAsZooKeeper(settings->directories.front(), settings->directories.back());
}

}  // namespace

std::string EnvVariableName(std::string_view flag) {
  std::string variable = "QUORATE_";
  for (const char c : flag) variable += c == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return variable;
}

Status LoadSettings(const std::string& file, Settings* settings) {
  std::map<std::string, std::string> file_values;
  if (!file.empty()) {
    Result<std::map<std::string, std::string>> loaded = server::LoadConfigFile(file);
    if (!loaded.ok() && (file.ends_with(".yml") || file.ends_with(".yaml"))) {
      return Status::InvalidArgument(loaded.status().message() + ". --config reads TOML. For etcd's YAML, run " +
                                     "quorate etcd --config-file " + file + ", which also takes --check-config");
    }
    if (!loaded.ok()) return loaded.status();
    file_values = *std::move(loaded);
  }
  for (const FlagSpec& spec : server::ServeFlagSpecs()) {
    if (settings->origins.contains(spec.name)) continue;
    if (std::string value = ReadFlagFromEnvironment(spec.name); !value.empty()) {
      settings->flags.*spec.field = std::move(value);
      settings->origins[spec.name] = EnvVariableName(spec.name);
    } else if (const auto found = file_values.find(std::string(spec.name)); found != file_values.end()) {
      settings->flags.*spec.field = found->second;
      settings->origins[spec.name] = file;
    }
  }
  if (!settings->flags.zoo_cfg.empty()) {  // zoo.cfg supplies its own defaults for these two flags.
    if (!settings->origins.contains("name")) settings->flags.name.clear();
    if (!settings->origins.contains("data-dir")) settings->flags.data_dir.clear();
  }
  return Status::Ok();
}

std::string ExampleConfigFile(const Settings& settings) {
  std::string out =
      "# Settings of `quorate serve --config FILE`. A commented-out setting shows its default.\n"
      "# Flags override environment variables (data-dir is QUORATE_DATA_DIR), which override this file.\n"
      "# `quorate serve --check-config --config FILE` prints the effective settings and the source of each.\n";
  std::string_view group;
  for (const FlagSpec& spec : server::ServeFlagSpecs()) {
    if (server::FlagGroupTitle(spec.group).empty()) continue;
    AppendGroupHeading(spec, &group, &out);
    std::string text(spec.help);
    if (spec.default_value.empty() && !spec.value_name.empty()) text.append(": ").append(spec.value_name);
    if (!spec.unit.empty()) text.append(" (default unit: ").append(spec.unit).append(")");
    const bool given = settings.origins.contains(spec.name);
    out += "\n" + TomlComment(text) + (given ? "" : "#") +
           TomlAssignment(spec, given ? settings.flags.*spec.field : std::string(spec.default_value)) + "\n";
  }
  return out;
}

Result<std::string> CheckAndDescribeMember(const server::ServeConfig& config) {
  const bool has_data = HasNonEmptyEntry(config.data_dir, "cluster");
  const bool is_etcds = !has_data && HasNonEmptyEntry(config.data_dir, "member");
  if (is_etcds && !config.uses_etcd_flags)
    return Status::FailedPrecondition(server::etcd_file::MigrationAdvice(config));
  RETURN_IF_ERROR(server::RefuseForeignData(config.data_dir, config.zookeeper.get()));
  if (!has_data && !config.join) RETURN_IF_ERROR(server::CheckSelf(config));
  RETURN_IF_ERROR(server::CheckSecrets(config));
  if (is_etcds) {
    return TomlComment("member " + config.name + DescribePorts(config)) +
           TomlComment("It converts etcd's data in " + config.data_dir +
                       " as soon as a majority of that cluster runs Quorate.");
  }
  if (!has_data && ConvertsZooKeeperData(config)) {
    return TomlComment("member " + config.name + DescribePorts(config)) +
           TomlComment("It converts ZooKeeper's data in " + config.zookeeper->directories.front() +
                       " as soon as a majority of that ensemble runs Quorate.");
  }
  return TomlComment("member " + config.name + (has_data ? "" : DescribeInitialMembers(config)) +
                     DescribePorts(config)) +
         TomlComment(has_data ? "It goes on with the data in " + config.data_dir + ", which knows the members."
                              : "It begins with a new data directory, " + config.data_dir + ".");
}

std::string LineWithOrigin(std::string setting, const std::string& origin) {
  setting.resize(std::max(setting.size() + 1, kOriginColumn), ' ');
  return setting + "# " + origin + "\n";
}

Result<std::string> CheckSettings(const Settings& settings) {
  ASSIGN_OR_RETURN(const server::ServeConfig config, server::Validate(settings.flags));
  Result<std::string> out = CheckAndDescribeMember(config);
  if (!out.ok()) return out;
  server::ServeFlags flags = settings.flags;  // A zoo.cfg fills in some of those that were not given.
  ASSIGN_OR_RETURN(const server::zookeeper::Properties properties, server::zookeeper::LoadProperties(&flags));
  if (flags.initial_cluster != settings.flags.initial_cluster) flags.initial_cluster.pop_back();  // The last comma.
  std::string_view group;
  for (const FlagSpec& spec : server::ServeFlagSpecs()) {
    const auto given = settings.origins.find(spec.name);
    std::string origin = given != settings.origins.end() ? given->second : "";
    if (flags.*spec.field != settings.flags.*spec.field) origin = flags.zoo_cfg;
    const std::string value = origin.empty() ? EffectiveDefault(spec, config) : flags.*spec.field;
    if (value.empty()) continue;
    AppendGroupHeading(spec, &group, &*out);
    const bool is_key_value_list = spec.value_name == "KEY=VALUE,...";
    *out += LineWithOrigin(TomlAssignment(spec, is_key_value_list ? server::zookeeper::RedactSecrets(value) : value),
                           origin.empty() ? "default" : origin);
  }
  if (!flags.zoo_cfg.empty()) *out += DescribeZooCfg(flags.zoo_cfg, properties);
  if (!config.zookeeper) return out;
  for (const std::string& warning : config.zookeeper->warnings) *out += TomlComment("Warning: " + Printable(warning));
  return out;
}

}  // namespace quorate::cli
