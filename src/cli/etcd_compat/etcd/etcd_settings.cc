#include "cli/etcd_compat/etcd/etcd_settings.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>

#include "base/quantities.h"
#include "cli/etcd_compat/etcd/bitnami.h"
#include "cli/etcd_compat/etcd/etcd_options.h"
#include "toolkit/fields.h"

namespace quorate::cli {
namespace {

constexpr std::string_view kEtcdEnvPrefix = "ETCD_";
constexpr std::array<std::string_view, 19> kQuorateOnlyFlags{"protocol",
                                                             "insecure",
                                                             "memory",
                                                             "snapshot-rate",
                                                             "log-retention",
                                                             "log-keep",
                                                             "listen-admin",
                                                             "insecure-admin-gateway",
                                                             "require-auth",
                                                             "etcd-version",
                                                             "drain-timeout",
                                                             "disk-stall-timeout",
                                                             "zone",
                                                             "role",
                                                             "max-staleness",
                                                             "journal",
                                                             "journal-exclude",
                                                             "journal-size",
                                                             "journal-retention"};

std::string EtcdEnvVariableName(std::string_view flag, std::string_view prefix = kEtcdEnvPrefix) {
  std::string variable(prefix);
  for (const char c : flag) variable += c == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return variable;
}

// Parses the flag at `*pos`, and the next argument if that is its value. Advances `*pos` past them.
Status ParseEtcdFlag(const std::vector<std::string>& args, std::size_t* pos, EtcdArguments* arguments) {
  const std::string& arg = args[(*pos)++];
  const std::string body = arg.substr(arg[1] == '-' ? 2 : 1);
  if (body.empty() || body[0] == '-' || body[0] == '=') return Status::InvalidArgument("bad flag syntax: " + arg);
  const std::size_t equals = body.find('=');
  const std::string name = body.substr(0, equals);
  std::optional<std::string> value;
  if (equals != std::string::npos) value = body.substr(equals + 1);
  if (body == "check-config") {
    arguments->check_config = true;
    return Status::Ok();
  }
  if (body == "dry-run") {
    arguments->dry_run = true;
    return Status::Ok();
  }
  const EtcdOption* const option = FindEtcdOption(name);
  if (option == nullptr) {
    arguments->help = name == "help" || name == "h";
    return arguments->help ? Status::Ok() : Status::InvalidArgument("flag provided but not defined: -" + name);
  }
  const bool is_switch = option->type == EtcdValueType::kSwitch;
  if (!value && !is_switch && *pos < args.size()) value = args[(*pos)++];
  if (!value && !is_switch) return Status::InvalidArgument("flag needs an argument: -" + name);
  const Status status = value ? CheckEtcdValue(*option, *value) : Status::Ok();
  if (!status.ok()) {
    return Status::InvalidArgument((is_switch ? "invalid boolean value " : "invalid value ") + GoQuoted(*value) +
                                   (is_switch ? " for -" : " for flag -") + name + ": " + status.message());
  }
  arguments->flags[name] = value.value_or("true");
  return Status::Ok();
}

Result<EtcdSettings> MergeEtcdEnvironment(const EtcdArguments& arguments, const std::vector<std::string>& environment) {
  EtcdSettings settings;
  settings.etcd_flags = arguments.flags;
  for (const std::string& line : environment) {
    const std::size_t equals = line.find('=');
    if (!line.starts_with(kEtcdEnvPrefix) || equals == std::string::npos) continue;
    const std::string variable = line.substr(0, equals);
    const std::string value = line.substr(equals + 1);
    const auto& all = EtcdOptions();
    const auto option = std::find_if(all.begin(), all.end(), [&](const EtcdOption& candidate) {
      return EtcdEnvVariableName(candidate.name) == variable;
    });
    if (option == all.end() || variable == "ETCD_VERSION") {  // Container images set ETCD_VERSION.
      settings.warnings.push_back("unrecognized environment variable " + variable);
    } else if (const auto flag = arguments.flags.find(option->name); flag != arguments.flags.end()) {
      if (value == flag->second) continue;  // Service units for etcd 3.3 repeat variables as flags.
      return Status::InvalidArgument(
          "conflicting environment variable is shadowed by corresponding command-line flag (either unset environment "
          "variable or disable flag): " +
          variable);
    } else if (option->name == "enable-v2") {  // etcd 3.6 ignores this variable too.
      settings.warnings.push_back(variable + " is ignored: there is no v2 API");
      if (const Result<bool> enabled = ParseBoolValue(value); enabled.ok() && *enabled)
        server::AddUnlessAccepted({variable, "clients of the v2 API fail, and its keys are not carried over"},
                                  &settings.ignored_settings);
    } else if (!value.empty()) {
      const Status status = CheckEtcdValue(*option, value);
      if (!status.ok()) {
        return Status::InvalidArgument("invalid value " + GoQuoted(value) + " for " + variable + ": " +
                                       status.message());
      }
      settings.etcd_flags[std::string(option->name)] = value;
    }
  }
  return settings;
}

std::map<std::string, std::string> NonEmptyVariables(const std::vector<std::string>& environment) {
  std::map<std::string, std::string> variables;
  for (const std::string& line : environment) {
    const std::size_t equals = line.find('=');
    if (equals != std::string::npos && equals + 1 < line.size())
      variables[line.substr(0, equals)] = line.substr(equals + 1);
  }
  return variables;
}

// Returns an empty string if the variable is unset or empty.
std::string FindEnvValue(const std::map<std::string, std::string>& variables, const std::string& name) {
  const auto found = variables.find(name);
  return found == variables.end() ? "" : found->second;
}

}  // namespace

std::string EtcdSettings::Get(std::string_view name) const {
  const auto found = etcd_flags.find(name);
  return found != etcd_flags.end() ? found->second : std::string(FindEtcdOption(name)->default_value);
}

std::string EtcdSettings::DataDir() const {
  const std::string data_dir = Get("data-dir");
  return data_dir.empty() ? Get("name") + ".etcd" : data_dir;
}

bool EtcdSettings::HasData() const {
  const std::filesystem::path directory = DataDir();
  std::error_code ignored;
  return std::filesystem::exists(directory / "cluster", ignored) ||
         std::filesystem::exists(directory / "member/snap/db", ignored);
}

Result<EtcdArguments> ReadEtcdArguments(const std::vector<std::string>& args) {
  EtcdArguments arguments;
  std::size_t pos = 0;
  while (pos < args.size() && args[pos].size() > 1 && args[pos][0] == '-' && !arguments.help) {
    if (args[pos] == "--") {
      ++pos;
      break;
    }
    RETURN_IF_ERROR(ParseEtcdFlag(args, &pos, &arguments));
  }
  arguments.positional.assign(args.begin() + static_cast<std::ptrdiff_t>(pos), args.end());
  return arguments;
}

Result<EtcdSettings> GatherEtcdSettings(const EtcdArguments& arguments, const std::vector<std::string>& environment) {
  const std::map<std::string, std::string> variables = NonEmptyVariables(environment);
  const auto flag = arguments.flags.find("config-file");
  std::string file = flag == arguments.flags.end() ? "" : flag->second;
  if (file.empty()) file = FindEnvValue(variables, EtcdEnvVariableName("config-file"));
  Result<EtcdSettings> settings =
      file.empty() ? MergeEtcdEnvironment(arguments, environment) : ReadEtcdConfigFile(file);
  if (!settings.ok()) return settings;
  settings->from_file = !file.empty();
  if (settings->from_file) {
    settings->warnings.push_back("using only the settings in " + file +
                                 ": other flags and ETCD_ variables are ignored");
  }
  for (const auto& [name, value] : settings->etcd_flags) {
    const bool typed = arguments.flags.contains(name);
    settings->origins[name] = settings->from_file ? file : typed ? "--" + name : EtcdEnvVariableName(name);
  }
  for (const std::string_view name : kQuorateOnlyFlags) {
    const std::string value = FindEnvValue(variables, EtcdEnvVariableName(name, "QUORATE_"));
    if (value.empty()) continue;
    settings->quorate_flags[std::string(name)] = value;
    settings->origins[std::string(name)] = EtcdEnvVariableName(name, "QUORATE_");
  }
  RETURN_IF_ERROR(RefuseBitnamiConventions(variables, *settings));
  return settings;
}

std::vector<std::string> QuorateOnlyVariables() {
  std::vector<std::string> variables;
  variables.reserve(kQuorateOnlyFlags.size());
  for (const std::string_view name : kQuorateOnlyFlags) variables.push_back(EtcdEnvVariableName(name, "QUORATE_"));
  return variables;
}

}  // namespace quorate::cli
