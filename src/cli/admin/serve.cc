#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <cstring>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "base/crash/crash_report.h"
#include "base/spelling/closest_match.h"
#include "cli/admin/commands.h"
#include "cli/common/switch_dry_run.h"
#include "node/config/config.h"
#include "server/node.h"
#include "toolkit/program_name.h"
#include "toolkit/settings.h"

namespace quorate::cli {
namespace {

struct ServeArguments {
  Settings settings;
  std::string config_file;
  bool check = false;
  bool dry_run = false;
  bool example = false;
  std::map<std::string_view, CLI::Option*> options;
};

int Refuse(const Status& status) {
  std::fprintf(stderr, "quorate serve: %s\n", WithProgramName(status.message()).c_str());
  return 2;
}

// `--client-cert-auth` alone means true; CLI11 leaves the text empty, as if it had not been given.
void NoteTyped(ServeArguments* arguments) {
  for (const server::FlagSpec& spec : server::ServeFlagSpecs()) {
    if (arguments->options.at(spec.name)->count() == 0) continue;
    std::string& text = arguments->settings.flags.*spec.field;
    if (spec.kind == server::FlagKind::kSwitch && text.empty()) text = "true";
    arguments->settings.origins[spec.name] = "--" + std::string(spec.name);
  }
}

int PrintOrRefuse(const Result<std::string>& text) {
  if (!text.ok()) return Refuse(text.status());
  return std::fputs(text->c_str(), stdout) < 0 ? 2 : 0;
}

void AddEnvVariables(const CLI::App& command, std::set<std::string>* variables) {
  for (const CLI::Option* option : command.get_options()) variables->insert(option->get_envname());
  for (const CLI::App* subcommand : command.get_subcommands([](const CLI::App*) { return true; }))
    AddEnvVariables(*subcommand, variables);
}

// A misspelt variable is otherwise ignored silently. Variables that any command of `program` reads are not reported.
void WarnAboutUnknownVariables(const CLI::App& program) {
  std::set<std::string> known{"QUORATE_FENCING_TOKEN", "QUORATE_LOCK_THREAD"};  // `quorate locks run` sets these.
  known.insert({kCrashLogVariable, server::kAcceptIgnoredVariable, "QUORATE_CONSUL_VERSION"});
  AddEnvVariables(program, &known);
  for (const server::FlagSpec& spec : server::ServeFlagSpecs()) known.insert(EnvVariableName(spec.name));
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string name(*entry, std::strcspn(*entry, "="));
    if (!name.starts_with("QUORATE_") || known.contains(name)) continue;
    const std::string closest(ClosestMatch(name, {known.begin(), known.end()}));
    std::fprintf(stderr, "quorate serve: warning: %s is not a setting, and is ignored%s\n", name.c_str(),
                 closest.empty() ? "" : ("; did you mean " + closest + "?").c_str());
  }
}

int Serve(const CLI::App& program, ServeArguments& arguments) {
  NoteTyped(&arguments);
  if (arguments.example) return PrintOrRefuse(ExampleConfigFile(arguments.settings));
  const Status filled = LoadSettings(arguments.config_file, &arguments.settings);
  if (!filled.ok()) return Refuse(filled);
  if (arguments.check && !arguments.dry_run) {
    WarnAboutUnknownVariables(program);
    return PrintOrRefuse(CheckSettings(arguments.settings));
  }
  const Result<server::ServeConfig> config = server::Validate(arguments.settings.flags);
  if (!config.ok()) return Refuse(config.status());
  if (arguments.dry_run) return DryRunInPlaceSwitch(*config, "serve", "server");
  const Status ended = server::RunNode(*config);
  return ended.ok() ? 0 : Refuse(ended);
}

}  // namespace

void AddServe(CLI::App& app, Action* action) {
  auto arguments = std::make_shared<ServeArguments>();
  CLI::App* serve =
      app.add_subcommand("serve", "Run one member. With no flags, run a single-node cluster on 127.0.0.1:2379.");
  for (const server::FlagSpec& spec : server::ServeFlagSpecs()) {
    CLI::Option* option =
        serve->add_option("--" + std::string(spec.name), arguments->settings.flags.*spec.field, std::string(spec.help));
    if (spec.kind == server::FlagKind::kSwitch) option->expected(0, 1);
    if (server::FlagGroupTitle(spec.group).empty()) option->group("");
    arguments->options[spec.name] = option;
  }
  serve->add_option("--config", arguments->config_file, "TOML file that sets these flags")
      ->envname("QUORATE_CONFIG")
      ->group("Settings");
  serve->add_flag("--check-config", arguments->check, "print the effective settings and the source of each, then exit")
      ->group("Settings");
  serve
      ->add_flag("--dry-run", arguments->dry_run, "check whether the ZooKeeper of --zoo-cfg can be switched, then exit")
      ->group("Settings");
  serve->add_flag("--example-config", arguments->example, "print an example --config file with every flag, then exit")
      ->group("Settings");
  serve->get_help_ptr()->group("Settings");
  serve->set_help_all_flag("--help-all", "describe every flag in full")->group("Settings");
  serve->footer(
      "Flags override environment variables (--data-dir is QUORATE_DATA_DIR), which\n"
      "override the config file. To set up a cluster of several machines, run\n"
      "`quorate init` on the first one. It writes the config file.");
  serve->callback([&app, arguments, action] { *action = [&app, arguments] { return Serve(app, *arguments); }; });
}

}  // namespace quorate::cli
