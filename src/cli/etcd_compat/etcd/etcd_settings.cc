#include "cli/etcd_compat/etcd/etcd_settings.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <optional>
#include <utility>

#include "cli/etcd_compat/etcd/etcd_options.h"

namespace quorate::cli {
namespace {

constexpr std::string_view kPrefix = "ETCD_";
constexpr std::array<std::string_view, 7> kOwnFlags{
    "protocol", "memory", "snapshot-rate", "log-retention", "log-keep", "listen-admin", "insecure-admin-gateway"};

std::string EtcdVariable(std::string_view flag, std::string_view prefix = kPrefix) {
  std::string variable(prefix);
  for (const char c : flag) variable += c == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return variable;
}

std::string GoQuoted(const std::string& text) {
  return "\"" + text + "\"";
}

// The flag of one word, and the word behind it where it takes one.
Status ReadFlag(const std::vector<std::string>& words, std::size_t* at, EtcdArguments* arguments) {
  const std::string& word = words[(*at)++];
  const std::string body = word.substr(word[1] == '-' ? 2 : 1);
  if (body.empty() || body[0] == '-' || body[0] == '=') return Status::InvalidArgument("bad flag syntax: " + word);
  const std::size_t equals = body.find('=');
  const std::string name = body.substr(0, equals);
  std::optional<std::string> value;
  if (equals != std::string::npos) value = body.substr(equals + 1);
  const EtcdOption* const option = FindEtcdOption(name);
  if (option == nullptr) {
    arguments->help = name == "help" || name == "h";
    return arguments->help ? Status::Ok() : Status::InvalidArgument("flag provided but not defined: -" + name);
  }
  const bool alone = option->value == EtcdValue::kSwitch;
  if (!value && !alone && *at < words.size()) value = words[(*at)++];
  if (!value && !alone) return Status::InvalidArgument("flag needs an argument: -" + name);
  const Status checked = value ? CheckEtcdValue(*option, *value) : Status::Ok();
  if (!checked.ok()) {
    return Status::InvalidArgument((alone ? "invalid boolean value " : "invalid value ") + GoQuoted(*value) +
                                   (alone ? " for -" : " for flag -") + name + ": " + checked.message());
  }
  arguments->flags[name] = value.value_or("true");
  return Status::Ok();
}

Result<EtcdSettings> FromEnvironment(const EtcdArguments& arguments, const std::vector<std::string>& environment) {
  EtcdSettings settings;
  settings.given = arguments.flags;
  for (const std::string& line : environment) {
    const std::size_t equals = line.find('=');
    if (!line.starts_with(kPrefix) || equals == std::string::npos) continue;
    const std::string variable = line.substr(0, equals);
    const std::string value = line.substr(equals + 1);
    const auto& all = EtcdOptions();
    const auto option =
        std::find_if(all.begin(), all.end(), [&](const EtcdOption& one) { return EtcdVariable(one.name) == variable; });
    if (option == all.end() || variable == "ETCD_VERSION") {  // images set that one
      settings.remarks.push_back("unrecognized environment variable " + variable);
    } else if (const auto flag = arguments.flags.find(option->name); flag != arguments.flags.end()) {
      if (value == flag->second) continue;  // units of etcd 3.3 pass variables on as flags
      return Status::InvalidArgument(
          "conflicting environment variable is shadowed by corresponding command-line flag (either unset environment "
          "variable or disable flag): " +
          variable);
    } else if (option->name == "enable-v2") {  // as in etcd 3.6, which knows the variable no more
      settings.remarks.push_back(variable + " is ignored: there is no v2 API");
    } else if (!value.empty()) {
      const Status checked = CheckEtcdValue(*option, value);
      if (!checked.ok()) {
        return Status::InvalidArgument("invalid value " + GoQuoted(value) + " for " + variable + ": " +
                                       checked.message());
      }
      settings.given[std::string(option->name)] = value;
    }
  }
  return settings;
}

// Empty: it is not there, or says nothing.
std::string ValueIn(const std::vector<std::string>& environment, const std::string& variable) {
  std::string value;
  for (const std::string& line : environment) {
    if (line.starts_with(variable + "=")) value = line.substr(variable.size() + 1);
  }
  return value;
}

}  // namespace

std::string EtcdSettings::Of(std::string_view name) const {
  const auto found = given.find(name);
  return found != given.end() ? found->second : std::string(FindEtcdOption(name)->fallback);
}

Result<EtcdArguments> ReadEtcdArguments(const std::vector<std::string>& words) {
  EtcdArguments arguments;
  std::size_t at = 0;
  while (at < words.size() && words[at].size() > 1 && words[at][0] == '-' && !arguments.help) {
    if (words[at] == "--") {
      ++at;
      break;
    }
    RETURN_IF_ERROR(ReadFlag(words, &at, &arguments));
  }
  arguments.rest.assign(words.begin() + static_cast<std::ptrdiff_t>(at), words.end());
  return arguments;
}

Result<EtcdSettings> GatherEtcdSettings(const EtcdArguments& arguments, const std::vector<std::string>& environment) {
  const auto flag = arguments.flags.find("config-file");
  std::string file = flag == arguments.flags.end() ? "" : flag->second;
  if (file.empty()) file = ValueIn(environment, EtcdVariable("config-file"));
  Result<EtcdSettings> settings = file.empty() ? FromEnvironment(arguments, environment) : ReadEtcdFile(file);
  if (!settings.ok()) return settings;
  settings->from_file = !file.empty();
  if (settings->from_file) {
    settings->remarks.push_back("configured by " + file + " alone: other flags and ETCD_ variables are ignored");
  }
  for (const std::string_view own : kOwnFlags) {
    const std::string value = ValueIn(environment, EtcdVariable(own, "QUORATE_"));
    if (!value.empty()) settings->own[std::string(own)] = value;
  }
  return settings;
}

}  // namespace quorate::cli
