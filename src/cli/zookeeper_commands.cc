#include "cli/zookeeper_commands.h"

#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "cli/data/znode.h"
#include "cli/import/zookeeper/import.h"

namespace quorate::cli::zookeeper {
namespace {

void AddTimeoutAndJsonOptions(CLI::App& command, ConnectionArguments* arguments) {
  command.add_option("--timeout", arguments->timeout_seconds, "how long an answer may take")
      ->check(CLI::Range(0.001, 86400.0))
      ->capture_default_str();
  command.add_flag("--json", arguments->json, "one JSON object per line, for scripts");
}

}  // namespace

void AddZnode(CLI::App& app, Action* action) {
  CLI::App* const znode = app.add_subcommand("znode", "Read, write and watch the tree that ZooKeeper's clients see.");
  znode->require_subcommand(1);
  const auto arguments = std::make_shared<ZnodeArguments>();
  arguments->endpoints = "127.0.0.1:2181";
  const auto add = [&](const std::string& verb, const char* description) {
    CLI::App* const command = znode->add_subcommand(verb, description);
    command->add_option("PATH", arguments->path, "the znode")->required(verb != "ls");
    command->add_option("--servers", arguments->endpoints, "ports for ZooKeeper's clients: host:port,...")
        ->capture_default_str();
    AddSecurityOptions(*command, "", arguments.get());
    AddTimeoutAndJsonOptions(*command, arguments.get());
    command->callback([arguments, action, verb] {
      arguments->verb = verb;
      *action = [arguments] { return RunZnode(*arguments); };
    });
    return command;
  };
  CLI::App* const ls = add("ls", "The children of a znode, sorted.");
  add("get", "Its data; into a pipe or a file byte for byte.");
  add("stat", "Its zxids, times and versions.");
  CLI::App* const create = add("create", "Make a persistent znode that is open to all; prints its path.");
  CLI::App* const set = add("set", "Replace its data.");
  CLI::App* const rm = add("rm", "Delete a znode that has no children.");
  CLI::App* const watch = add("watch", "Print its changes, until Ctrl-C or the loss of the connection.");
  const auto set_value = [arguments](const std::string& text) { arguments->value = text; };
  create->add_option_function<std::string>("VALUE", set_value, "without it, empty");
  set->add_option_function<std::string>("VALUE", set_value, "without it, standard input");
  create->add_flag("--sequential", arguments->sequential, "append the parent's next number to the path");
  watch->add_option("--count", arguments->count, "end after so many changes");
  for (CLI::App* const command : {ls, watch})
    command->add_flag("-R,--recursive", arguments->recursive, "and all below it");
  for (CLI::App* const command : {set, rm}) {
    command->add_option("--if-version", arguments->version, "only if its data has this version")
        ->check(CLI::Range(0, INT32_MAX));
  }
  for (CLI::App* const command : {create, set, rm}) {
    command->add_option("--fence", arguments->tokens, "a token: write only while it holds; once for each lock")
        ->allow_extra_args(false)
        ->check(CLI::Range(std::int64_t{1}, INT64_MAX));
  }
  znode->footer(
      "--user is one of the scheme digest, not of `quorate user`.\n"
      "Examples:\n"
      "  quorate znode ls -R /app --servers 10.0.0.1:2181\n"
      "  quorate znode set /app/config < config.json");
}

void AddImport(CLI::App& parent, Action* action) {
  CLI::App* const command = parent.add_subcommand("zookeeper", "Take over a ZooKeeper ensemble, with its sessions.");
  const auto arguments = std::make_shared<ImportArguments>();
  arguments->from.endpoints.clear();
  command->add_option("SERVERS", arguments->from.endpoints,
                      "all old servers: host:port,...; without them, the files alone");
  command
      ->add_option(
          "--from-dir", arguments->directories,
          "DATADIR or DATADIR:DATALOGDIR of an old server, read at the switch; once for each, of a majority at least")
      ->allow_extra_args(false)
      ->required();
  command->add_option("--voters", arguments->voters,
                      "the myid of every old voter, like 1,2,3, unless a live one tells them");
  command->add_flag("--stopped", arguments->stopped,
                    "SERVERS are stopped already: make sure of that, and switch at once");
  command
      ->add_option("--to,--endpoints", arguments->to.endpoints,
                   "etcd ports of the cluster that takes it: host:port,...")
      ->envname("QUORATE_ENDPOINTS")
      ->capture_default_str();
  command->add_option("--patience", arguments->unavailable_timeout_seconds, "how long that cluster may be away")
      ->check(CLI::Range(1.0, 86400.0))
      ->capture_default_str();
  AddTimeoutAndJsonOptions(*command, &arguments->to);
  AddSpaceOption(*command, "", &arguments->to);
  AddSecurityOptions(*command, "", &arguments->to);
  AddSecurityOptions(*command, "from-", &arguments->from);
  command->footer(
      "Copies the live tree, checks the copy and follows. Then stop the old servers and\n"
      "press Ctrl-C: the copy is made equal to their files, and the cluster serves.\n"
      "Start its members with --zookeeper awaitImport=true. TERM breaks off.\n"
      "Examples:\n"
      "  quorate import zookeeper a:2181,b:2181,c:2181 --from-dir zk/a --from-dir zk/b\n"
      "  quorate import zookeeper --from-dir /var/lib/zookeeper");
  command->callback([arguments, action] {
    arguments->from.timeout_seconds = arguments->to.timeout_seconds;
    *action = [arguments] { return RunImport(*arguments); };
  });
}

}  // namespace quorate::cli::zookeeper
