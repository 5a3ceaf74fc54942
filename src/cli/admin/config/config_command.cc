// Registers `quorate config` and its flags.
#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "cli/admin/commands.h"
#include "cli/admin/config/config_run.h"

namespace quorate::cli {
namespace {

using RunConfig = int (*)(const ConfigArguments&);

Status CompleteConfigArguments(const CLI::App& command, ConfigArguments* arguments) {
  RETURN_IF_ERROR(CompleteDataPortArguments(command, "config " + command.get_name(), arguments));
  undo::Options& options = arguments->options;
  if (command.get_name() == "edit") return options.key.empty() ? Status::InvalidArgument("KEY is empty") : Status::Ok();

  // A script's variable may be unset by mistake.
  const bool is_everything = command.get_option("PREFIX")->as<std::string>().empty();
  if (is_everything && arguments->prune && command.get_name() == "apply" && !arguments->allow_empty)
    return Status::InvalidArgument("PREFIX is empty. To prune the whole space, add --allow-empty");
  const CLI::Option* expect = command.get_option_no_throw("--expect");
  if (expect != nullptr && expect->count() > 0 && arguments->expected_digest.empty())
    return Status::InvalidArgument("--expect is empty");

  // With the slash, /app does not select /apple.
  if (options.kind != coord::kZnodeKind && !options.key.empty() && !options.key.ends_with('/')) options.key += '/';
  options.prefix = true;
  options.revert_changed = true;
  options.remove_created = arguments->prune;
  return Status::Ok();
}

std::shared_ptr<ConfigArguments> AddConfigCommand(CLI::App& config, const std::string& name, const char* help,
                                                  RunConfig run, Action* action) {
  auto arguments = std::make_shared<ConfigArguments>();
  CLI::App& command = *config.add_subcommand(name, help);
  if (name == "edit") {
    command.add_option("KEY", arguments->options.key, "a key, or the path of a znode")->required();
  } else {
    command.add_option("PREFIX", arguments->options.key, "what the keys start with, or the path of a znode")
        ->required();
    command.add_option("FOLDER", arguments->folder, "the folder that has one file for each key")->required();
    command.add_flag("--include-ignored", arguments->include_ignored,
                     "also use editors' backups, and the files that git ignores");
  }
  if (name == "edit" || name == "apply") {
    command.add_flag("--allow-broken-json", arguments->allow_broken_json,
                     "let text that is not JSON replace valid JSON");
  }
  AddDataPortOptions(command, arguments.get());

  command.callback([&command, arguments, run, action] {
    *action = [&command, arguments, run] {
      const Status valid = CompleteConfigArguments(command, arguments.get());
      return valid.ok() ? run(*arguments) : FailToRun("config " + command.get_name(), valid.message());
    };
  });
  return arguments;
}

}  // namespace

void AddConfig(CLI::App& app, Action* action) {
  CLI::App& config =
      *app.add_subcommand("config", "Keep keys, znodes or Consul's keys in a folder, such as one in git.");
  config.require_subcommand(1);
  config.footer(
      "Leased keys, ephemeral znodes, held locks and the claims of periodic jobs are left alone.\n"
      "Examples:\n"
      "  quorate config pull /app/ ./app\n"
      "  quorate config diff /app/ ./app\n"
      "  quorate config apply /app/ ./app --yes\n"
      "  quorate config edit /app/limits.json");

  const auto pulling = AddConfigCommand(config, "pull", "Write each key to a file.", PullConfig, action);
  CLI::App& pull = *config.get_subcommand("pull");
  pull.add_flag("--prune", pulling->prune, "also remove the files that have no key");
  pull.add_flag("--yes", pulling->yes, "also replace or remove files whose contents may never have been applied");
  pull.add_flag("--allow-empty", pulling->allow_empty, "let --prune remove every file");
  pull.add_flag("--list", pulling->list, "list every file");

  const auto comparing = AddConfigCommand(
      config, "diff", "Show how the files differ from the keys. Exit with 1 if they do, and with 2 on an error.",
      DiffConfig, action);
  comparing->diff = true;
  comparing->list = true;
  config.get_subcommand("diff")->add_flag("--prune", comparing->prune, "show the plan of `apply --prune`");

  const auto applying =
      AddConfigCommand(config, "apply", "Make the keys equal to the files, in one transaction.", ApplyConfig, action);
  CLI::App& apply = *config.get_subcommand("apply");
  apply.add_flag("--yes", applying->yes, "make the writes, and do not only print the plan");
  apply.add_flag("--prune", applying->prune, "also remove the keys that have no file");
  apply.add_flag("--allow-empty", applying->allow_empty, "let --prune work with an empty folder or an empty prefix");
  apply.add_option("--expect", applying->expected_digest, "fail unless `config diff` would still print this digest");
  apply.add_flag("--in-parts", applying->in_parts, "split a change that is too large for one transaction");
  apply.add_flag("--list", applying->list, "list every key of the plan");
  apply.add_flag("--diff", applying->diff, "show how each value would change");

  AddConfigCommand(config, "edit", "Open one value in $EDITOR, and save it unless it has changed meanwhile.",
                   EditConfig, action);
}

}  // namespace quorate::cli
