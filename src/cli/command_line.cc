#include "cli/command_line.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "cli/common/node_profile.h"
#include "client/profile.h"

namespace quorate::cli {
namespace {

// If `flag` is typed, the variable of `beaten` is ignored.
struct Precedence {
  std::string_view command;  // Empty for every command that has both flags.
  const char* flag;
  const char* beaten;
};

constexpr Precedence kPrecedences[] = {
    {"", "--data-dir", "--endpoints"},       {"", "--all-spaces", "--space"},
    {"", "--password-file", "--password"},   {"doctor", "--config", "--endpoints"},
    {"doctor", "--config", "--data-dir"},    {"doctor", "--data-dir", "--config"},
    {"doctor", "--endpoints", "--data-dir"}, {"doctor", "--endpoints", "--config"},
};

// Returns the last value that was typed for `flag`, or null. Call it before any variable is applied.
const std::string* TypedValue(const CLI::App& command, const char* flag) {
  const CLI::Option* option = command.get_option_no_throw(flag);
  return option == nullptr || option->count() == 0 ? nullptr : &option->results().back();
}

// Returns the value that the variable of `option` contributes, or an empty string.
std::string ValueOfVariable(const CLI::App& command, const CLI::Option& option) {
  const char* const variable = std::getenv(option.get_envname().c_str());
  if (variable == nullptr || option.count() > 0) return {};

  for (const Precedence& rule : kPrecedences) {
    const bool applies = rule.command.empty() || rule.command == command.get_name();
    if (applies && option.check_name(rule.beaten) && TypedValue(command, rule.flag) != nullptr) return {};
  }

  // The doctor also probes the other members, which may need the login.
  if (option.check_name("--user") && TypedValue(command, "--data-dir") && command.get_name() != "doctor") return {};

  // --user can carry a password too, as NAME:PASSWORD.
  std::string value = variable;
  const std::string* user = TypedValue(command, "--user");
  if (option.check_name("--password") && user != nullptr && user->find(':') != std::string::npos) return {};
  const bool has_typed_password = TypedValue(command, "--password") || TypedValue(command, "--password-file");
  if (option.check_name("--user") && has_typed_password) return value.substr(0, value.find(':'));
  return value;
}

bool HasValue(const CLI::App& command, const char* flag) {
  return TypedValue(command, flag) != nullptr;
}

// Gives the profile's values to the flags that have none yet.
void ApplyProfile(CLI::App& command, const std::string& path, bool sets_endpoints) {
  const Result<client::Profile> profile = client::ReadProfile(path);
  if (!profile.ok()) throw CLI::ValidationError(profile.status().message());

  const auto fill = [&command](const char* flag, const std::string& value) {
    CLI::Option* option = command.get_option_no_throw(flag);
    if (option != nullptr && option->count() == 0 && !value.empty()) option->add_result(value);
  };
  if (sets_endpoints) fill("--endpoints", profile->endpoints);
  if (!HasValue(command, "--all-spaces")) fill("--space", profile->space);
  fill("--cacert", path);
  if (HasValue(command, "--cert") || HasValue(command, "--key")) return;
  fill("--cert", path);
  fill("--key", path);
}

// A profile that is not typed gives way to the variables of single flags. The node's own profile is the last resort.
// The doctor finds the local node by itself, even if that is down.
void ApplyUntypedProfile(CLI::App& command) {
  // The admin socket needs no profile, but the ports of the other protocols do.
  const bool uses_socket = HasValue(command, "--data-dir");
  const bool uses_port = !uses_socket || HasValue(command, "--zookeeper") || HasValue(command, "--consul");
  if (command.get_option_no_throw("--profile") == nullptr || !uses_port) return;

  const bool is_doctor = command.get_name() == "doctor";
  if (const std::string* named = TypedValue(command, "--profile")) {
    ApplyProfile(command, *named, !uses_socket && (!is_doctor || !HasValue(command, "--config")));
    return;
  }

  const bool lacks_endpoints =
      command.get_option_no_throw("--endpoints") != nullptr && !HasValue(command, "--endpoints");
  const std::string own = lacks_endpoints ? FindNodeProfile() : "";
  if (!own.empty())
    ApplyProfile(command, own, !uses_socket && (!is_doctor || !own.starts_with(kPackagedNodeDirectory)));
}

void ApplyVariables(CLI::App& command) {
  if (const std::string* profile = TypedValue(command, "--profile"))
    ApplyProfile(command, *profile, !HasValue(command, "--data-dir"));

  std::vector<std::pair<CLI::Option*, std::string>> values;
  for (CLI::Option* option : command.get_options()) {
    std::string value = option->get_envname().empty() ? "" : ValueOfVariable(command, *option);
    if (!value.empty()) values.emplace_back(option, std::move(value));
  }
  for (auto& [option, value] : values) option->add_result(std::move(value));
  ApplyUntypedProfile(command);

  for (CLI::App* typed : command.get_subcommands()) ApplyVariables(*typed);
}

// CLI11 would read the variables of all commands, also of those that were not typed. Commands that share their
// arguments would then overwrite each other's. So CLI11 must not know the variables until it has passed that step.
class VariableResolver {
 public:
  explicit VariableResolver(CLI::App& app) : app_(app) {
    HideVariables(app);

    // CLI11 runs the callbacks of the top command's options after it has read all words, and before it stores any
    // value of a subcommand.
    const auto resolve = [this](const std::string&) {
      ShowVariables();
      ApplyVariables(app_);
    };
    hook_ = app.add_option_function<std::string>("--resolve-variables", resolve);
    hook_->group("")->default_str("now")->force_callback();
  }
  VariableResolver(const VariableResolver&) = delete;
  VariableResolver& operator=(const VariableResolver&) = delete;
  ~VariableResolver() {
    ShowVariables();
    app_.remove_option(hook_);
  }

 private:
  void HideVariables(CLI::App& command) {
    for (CLI::Option* option : command.get_options()) {
      if (option->get_envname().empty()) continue;
      hidden_.emplace_back(option, option->get_envname());
      option->envname("");
    }
    for (CLI::App* subcommand : command.get_subcommands([](const CLI::App*) { return true; }))
      HideVariables(*subcommand);
  }

  void ShowVariables() {
    for (auto& [option, variable] : std::exchange(hidden_, {})) option->envname(std::move(variable));
  }

  CLI::App& app_;
  CLI::Option* hook_ = nullptr;
  std::vector<std::pair<CLI::Option*, std::string>> hidden_;
};

}  // namespace

void ParseCommandLine(CLI::App& app, std::vector<std::string> words) {
  VariableResolver resolver(app);
  std::ranges::reverse(words);  // CLI11 takes them from the back.
  app.parse(std::move(words));
}

}  // namespace quorate::cli
