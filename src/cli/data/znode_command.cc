// Registers `quorate znode` and its flags.
#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "cli/common/connection_flags.h"
#include "cli/data/commands.h"
#include "cli/data/znode.h"

namespace quorate::cli::zookeeper {

void AddZnode(CLI::App& app, Action* action) {
  CLI::App* const znode = app.add_subcommand("znode", "Read, write and watch ZooKeeper znodes.");
  znode->require_subcommand(1);
  const auto arguments = std::make_shared<ZnodeArguments>();
  arguments->endpoints = "127.0.0.1:2181";
  const auto add = [&](const std::string& verb, const char* description) {
    CLI::App* const command = znode->add_subcommand(verb, description);
    command->add_option("PATH", arguments->path, "znode path")->required(verb != "ls");
    command->add_option("--servers", arguments->endpoints, "ZooKeeper client addresses: host:port,...")
        ->capture_default_str();
    AddSecurityOptions(*command, "", arguments.get());
    AddTimeoutAndJsonOptions(*command, arguments.get());
    command->callback([arguments, action, verb] {
      arguments->verb = verb;
      *action = [arguments] { return RunZnode(*arguments); };
    });
    return command;
  };
  CLI::App* const ls = add("ls", "List a znode's children, sorted.");
  add("get", "Print a znode's data; output to a pipe or file is byte-exact.");
  add("stat", "Show a znode's zxids, timestamps and versions.");
  CLI::App* const create = add("create", "Create a persistent znode with an open ACL, and print its path.");
  CLI::App* const set = add("set", "Replace a znode's data.");
  CLI::App* const rm = add("rm", "Delete a znode that has no children.");
  CLI::App* const watch = add("watch", "Print a znode's changes until Ctrl-C or a lost connection.");
  const auto set_value = [arguments](const std::string& text) { arguments->value = text; };
  create->add_option_function<std::string>("VALUE", set_value, "data to store (default: empty)");
  set->add_option_function<std::string>("VALUE", set_value, "data to store (default: read from standard input)");
  create->add_flag("--sequential", arguments->sequential, "append the parent's next sequence number to the path");
  watch->add_option("--count", arguments->count, "exit after this many changes");
  for (CLI::App* const command : {ls, watch})
    command->add_flag("-R,--recursive", arguments->recursive, "include all descendants");
  for (CLI::App* const command : {set, rm}) {
    command->add_option("--if-version", arguments->version, "proceed only if the znode's data has this version")
        ->check(CLI::Range(0, INT32_MAX));
  }
  for (CLI::App* const command : {create, set, rm}) {
    command
        ->add_option("--fence", arguments->tokens,
                     "write only if this fencing token still holds its lock; repeat for each lock")
        ->allow_extra_args(false)
        ->check(CLI::Range(std::int64_t{1}, INT64_MAX));
  }
  znode->footer(
      "--user names a user of ZooKeeper's digest scheme, not one from `quorate user`.\n"
      "Examples:\n"
      "  quorate znode ls -R /app --servers 10.0.0.1:2181\n"
      "  quorate znode set /app/config < config.json");
}

}  // namespace quorate::cli::zookeeper
