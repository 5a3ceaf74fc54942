#include "cli/zookeeper_commands.h"

#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>

#include "cli/common/connection_flags.h"
#include "cli/zookeeper_compat/configure.h"
#include "cli/zookeeper_compat/probe.h"
#include "import/zookeeper/import.h"

namespace quorate::cli::zookeeper {

void AddServerHelpers(CLI::App& app, Action* action) {
  CLI::App* const parent = app.add_subcommand("zookeeper", "Configure or probe a server that runs from a zoo.cfg.");
  parent->require_subcommand(1);
  const auto path = std::make_shared<std::string>();
  CLI::App* const configure = parent->add_subcommand(
      "configure", "Write a zoo.cfg from the ZOO_* or ZOOKEEPER_* variables of an image, and print its path.");
  configure->add_option("--dir", *path, "directory to use in place of /");
  configure->callback([path, action] {
    *action = [path] {
      const Result<std::string> file = ConfigureFromEnvironment(*path);
      if (file.ok()) return std::puts(file->c_str()) < 0 ? 2 : 0;
      std::fprintf(stderr, "quorate zookeeper configure: %s\n", file.status().message().c_str());
      return 2;
    };
  });
  const auto add_probe = [&](const char* name, const char* description, int (*run)(const std::string&)) {
    CLI::App* const command = parent->add_subcommand(name, description);
    command->add_option("FILE", *path, "the server's zoo.cfg")->required();
    command->callback([path, action, run] { *action = [path, run] { return run(*path); }; });
  };
  add_probe("status", "Print the server's mode, or fail if it is not serving.", RunServerStatus);
  add_probe("ruok", "Check that the server is running, with or without a quorum.", RunRuok);
}

void AddImport(CLI::App& parent, Action* action) {
  CLI::App* const command = parent.add_subcommand("zookeeper", "Import a ZooKeeper ensemble, including its sessions.");
  const auto arguments = std::make_shared<ImportArguments>();
  arguments->from.endpoints.clear();
  command->add_option("SERVERS", arguments->from.endpoints,
                      "all old servers: host:port,...; if omitted, import from their files only");
  command
      ->add_option("--from-dir", arguments->directories,
                   "DATADIR or DATADIR:DATALOGDIR of an old server, read at cutover; repeat for at least a majority of "
                   "the servers")
      ->allow_extra_args(false)
      ->required();
  command->add_option("--voters", arguments->voters,
                      "myid of every old voter, like 1,2,3; needed if no live server reports them");
  command->add_flag("--stopped", arguments->stopped,
                    "verify that SERVERS are already stopped, and cut over immediately");
  command
      ->add_option("--to,--endpoints", arguments->to.endpoints, "etcd ports of the destination cluster: host:port,...")
      ->envname("QUORATE_ENDPOINTS")
      ->capture_default_str();
  command
      ->add_option("--patience", arguments->unavailable_timeout_seconds,
                   "how long to retry if the destination becomes unreachable")
      ->check(CLI::Range(1.0, 86400.0))
      ->capture_default_str();
  AddTimeoutAndJsonOptions(*command, &arguments->to);
  AddSpaceOption(*command, "", &arguments->to);
  AddSecurityOptions(*command, "", &arguments->to);
  AddSecurityOptions(*command, "from-", &arguments->from);
  command->footer(
      "Copies and verifies the live tree, then follows changes. To finish, stop the old\n"
      "servers and press Ctrl-C. The copy is then updated to match their files, and the\n"
      "cluster starts serving. SIGTERM aborts.\n"
      "Start the destination members with --zookeeper awaitImport=true.\n"
      "Examples:\n"
      "  quorate import zookeeper a:2181,b:2181,c:2181 --from-dir zk/a --from-dir zk/b\n"
      "  quorate import zookeeper --from-dir /var/lib/zookeeper");
  command->callback([arguments, action] {
    arguments->from.timeout_seconds = arguments->to.timeout_seconds;
    *action = [arguments] { return RunImport(*arguments); };
  });
}

}  // namespace quorate::cli::zookeeper
