#include "cli/common/settings.h"

#include <cctype>
#include <cstdlib>
#include <filesystem>
#include <sstream>
#include <system_error>
#include <utility>

#include "cli/common/json.h"
#include "node/config/config_file.h"
#include "node/config/secrets.h"
#include "node/config/zookeeper/access.h"
#include "node/directory/advice.h"

namespace quorate::cli {
namespace {

using server::FlagKind;
using server::FlagSpec;

constexpr std::size_t kOriginColumn = 50;
constexpr std::size_t kCommentWidth = 100;

// With what a secret or a file brings along behind its last line. Empty: not set.
std::string FromEnvironment(std::string_view flag) {
  const char* const value = std::getenv(VariableOf(flag).c_str());
  std::string text = value == nullptr ? "" : value;
  while (text.ends_with('\n') || text.ends_with('\r')) text.pop_back();
  return text;
}

// name = "n1"; counts and switches stand without quotes.
std::string Assignment(const FlagSpec& spec, const std::string& value) {
  const bool number = spec.kind == FlagKind::kNumber && !value.empty() && value[0] != '0' &&
                      value.find_first_not_of("0123456789") == std::string::npos;
  const bool plain = number || (spec.kind == FlagKind::kSwitch && (value == "true" || value == "false"));
  return std::string(spec.name) + " = " + (plain ? value : JsonString(value));
}

std::string Comment(const std::string& text) {
  std::string out = "#";
  std::size_t at = 1;
  std::istringstream words(text);
  for (std::string word; words >> word; at += 1 + word.size()) {
    if (at + 1 + word.size() > kCommentWidth) {
      out += "\n#";
      at = 1;
    }
    out += " " + word;
  }
  return out + "\n";
}

void BeginGroup(const FlagSpec& spec, std::string_view* group, std::string* out) {
  const std::string_view title = server::TitleOf(spec.group);
  if (title == std::exchange(*group, title)) return;
  out->append("\n# ---- ").append(title).append("\n");
}

std::string InMs(std::uint64_t ns) {
  return std::to_string(ns / 1'000'000) + "ms";
}

// What holds of a flag that was not given, beside the others; empty: nothing.
std::string Standard(const FlagSpec& spec, const server::ServeConfig& config) {
  if (spec.name == "name") return config.name;
  if (spec.name == "data-dir") return config.data_dir;
  if (spec.name == "heartbeat-interval") return InMs(config.heartbeat_ns);
  if (spec.name == "election-timeout") return InMs(config.election_ns);
  if (spec.name == "listen-etcd" && config.listen_etcd.empty()) return {};
  if (spec.name == "listen-admin" && config.listen_admin.port == 0) return {};
  return std::string(spec.standard);
}

bool Has(const std::string& directory, const char* file) {
  std::error_code error;
  const std::filesystem::path path = std::filesystem::path(directory) / file;
  return std::filesystem::exists(path, error) && !std::filesystem::is_empty(path, error) && !error;
}

std::string Others(const server::ServeConfig& config) {
  if (config.join) return ", joins a running cluster";
  if (config.members.size() == 1) return ", alone";
  std::string names;
  for (const server::Member& member : config.members) names += (names.empty() ? ", of " : ", ") + member.name;
  return names;
}

}  // namespace

std::string VariableOf(std::string_view flag) {
  std::string variable = "QUORATE_";
  for (const char c : flag) variable += c == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return variable;
}

Status FillSettings(const std::string& file, Settings* settings) {
  std::map<std::string, std::string> in_file;
  if (!file.empty()) {
    Result<std::map<std::string, std::string>> loaded = server::LoadConfigFile(file);
    if (!loaded.ok()) return loaded.status();
    in_file = *std::move(loaded);
  }
  for (const FlagSpec& spec : server::ServeFlagSpecs()) {
    if (settings->origins.contains(spec.name)) continue;
    if (std::string value = FromEnvironment(spec.name); !value.empty()) {
      settings->flags.*spec.field = std::move(value);
      settings->origins[spec.name] = VariableOf(spec.name);
    } else if (const auto found = in_file.find(std::string(spec.name)); found != in_file.end()) {
      settings->flags.*spec.field = found->second;
      settings->origins[spec.name] = file;
    }
  }
  if (!settings->flags.zoo_cfg.empty()) {  // it has defaults of its own for these
    if (!settings->origins.contains("name")) settings->flags.name.clear();
    if (!settings->origins.contains("data-dir")) settings->flags.data_dir.clear();
  }
  return Status::Ok();
}

std::string ExampleFile(const Settings& settings) {
  std::string out =
      "# Settings of `quorate serve --config FILE`. A line that begins with # shows what holds without it.\n"
      "# Flags of the same names beat variables (data-dir is QUORATE_DATA_DIR), which beat this file.\n"
      "# `quorate serve --check-config --config FILE` says what would run, and where each value comes from.\n";
  std::string_view group;
  for (const FlagSpec& spec : server::ServeFlagSpecs()) {
    if (server::TitleOf(spec.group).empty()) continue;
    BeginGroup(spec, &group, &out);
    std::string text(spec.help);
    if (spec.standard.empty() && !spec.value.empty()) text.append(": ").append(spec.value);
    if (!spec.unit.empty()) text.append(" (a number alone: ").append(spec.unit).append(")");
    const bool given = settings.origins.contains(spec.name);
    out += "\n" + Comment(text) + (given ? "" : "#") +
           Assignment(spec, given ? settings.flags.*spec.field : std::string(spec.standard)) + "\n";
  }
  return out;
}

Result<std::string> CheckSettings(const Settings& settings) {
  const Result<server::ServeConfig> config = server::Validate(settings.flags);
  if (!config.ok()) return config.status();
  const bool has_data = Has(config->data_dir, "cluster");
  if (!has_data && Has(config->data_dir, "member")) {
    return Status::FailedPrecondition(server::etcd_file::AdviceOnDirectory(*config));
  }
  if (!has_data && !config->join) RETURN_IF_ERROR(server::CheckSelf(*config));
  RETURN_IF_ERROR(server::CheckSecrets(*config));
  std::string out = Comment("member " + config->name + (has_data ? "" : Others(*config)) + DescribePorts(*config));
  out += Comment(has_data ? "It goes on with the data in " + config->data_dir + ", which knows the members."
                          : "It begins with a new data directory, " + config->data_dir + ".");
  std::string_view group;
  for (const FlagSpec& spec : server::ServeFlagSpecs()) {
    const auto origin = settings.origins.find(spec.name);
    const bool given = origin != settings.origins.end();
    const std::string value = given ? settings.flags.*spec.field : Standard(spec, *config);
    if (value.empty()) continue;
    BeginGroup(spec, &group, &out);
    const bool pairs = spec.value == "KEY=VALUE,...";
    std::string line = Assignment(spec, pairs ? server::zookeeper::WithoutSecrets(value) : value);
    line.resize(std::max(line.size() + 1, kOriginColumn), ' ');
    out += line + "# " + (given ? origin->second : "default") + "\n";
  }
  return out;
}

}  // namespace quorate::cli
