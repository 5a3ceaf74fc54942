// Replaces the commands that no first step needs in the program that `make run` builds (the CMake option
// QUORATE_WITH_EXTRAS): the benchmarks, the importers, the agents, and the replacements for other programs.
#include <CLI/CLI.hpp>
#include <cstdio>

#include "cli/bench/commands.h"
#include "cli/consul_commands.h"
#include "cli/consul_compat/consul_main.h"
#include "cli/etcd_compat/etcd/etcd_main.h"
#include "cli/etcd_compat/etcdctl/etcdctl_main.h"
#include "cli/import/commands.h"
#include "cli/kubernetes/command.h"
#include "cli/zookeeper_commands.h"

namespace quorate::cli {
namespace {

int ReportMissingCommand(const char* name) {
  std::fprintf(stderr,
               "quorate %s: `make run` built this program without that command, to start sooner. Run `make build` to "
               "add it.\n",
               name);
  return 2;
}

void AddMissingCommand(CLI::App& app, const char* name, Action* action) {
  CLI::App* const command = app.add_subcommand(name, "Run `make build` to add this command.");
  command->prefix_command();
  command->set_help_flag();
  command->callback([name, action] { *action = [name] { return ReportMissingCommand(name); }; });
}

}  // namespace

void AddBench(CLI::App& app, Action* action) {
  AddMissingCommand(app, "bench", action);
}

void AddImport(CLI::App& app, Action* action) {
  AddMissingCommand(app, "import", action);
}

void AddMirror(CLI::App& app, Action* action) {
  AddMissingCommand(app, "make-mirror", action);
}

void AddKubernetes(CLI::App& app, Action* action) {
  AddMissingCommand(app, "kubernetes", action);
}

void consul::AddAgent(CLI::App& app, Action* action) {
  AddMissingCommand(app, "agent", action);
}

void zookeeper::AddServerHelpers(CLI::App& app, Action* action) {
  AddMissingCommand(app, "zookeeper", action);
}

void consul::AddImport(CLI::App& /*parent*/, Action* /*action*/) {}
void zookeeper::AddImport(CLI::App& /*parent*/, Action* /*action*/) {}

int EtcdMain(int /*argc*/, char** /*argv*/) {
  return ReportMissingCommand("etcd");
}

int EtcdctlMain(int /*argc*/, char** /*argv*/) {
  return ReportMissingCommand("etcdctl");
}

int EtcdutlMain(int /*argc*/, char** /*argv*/) {
  return ReportMissingCommand("etcdutl");
}

int ConsulMain(int /*argc*/, char** /*argv*/) {
  return ReportMissingCommand("consul");
}

}  // namespace quorate::cli
