// Implements `quorate demo`, which runs the scenarios of demo.h.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "cli/local/commands.h"
#include "cli/local/demo.h"
#include "toolkit/connection.h"
#include "toolkit/interrupt.h"
#include "toolkit/output.h"
#include "toolkit/program_name.h"

namespace quorate::cli {
namespace {

struct DemoScenario {
  const char* name;
  const char* title;
  Status (*run)(demo::Demo& demo);
};
constexpr DemoScenario kDemoScenarios[] = {
    {"protocols", "One cluster speaks the protocols of etcd, ZooKeeper and Consul", demo::ShowProtocols},
    {"failover", "The leader dies under load", demo::ShowFailover},
    {"fencing", "A lock holder pauses, and fencing protects the data", demo::ShowFencing},
    {"aba", "Compare-and-swap has an ABA problem, and revisions solve it", demo::ShowAba},
    {"undo", "Somebody deletes a prefix, and two commands bring it back", demo::ShowUndo},
    {"commit", "The coordinator dies during two-phase commit", demo::ShowCommit}};

Status RunDemoScenarios(const std::vector<std::string>& names, const std::string& directory) {
  demo::Demo demo(directory);
  for (const DemoScenario& scenario : kDemoScenarios) {
    if (Interrupted() != 0) break;
    if (!names.empty() && std::ranges::find(names, scenario.name) == names.end()) continue;
    PrintLine(std::string("\n") + scenario.title + " (" + scenario.name + ")");
    RETURN_IF_ERROR(scenario.run(demo));
  }
  return Status::Ok();
}

int RunDemo(const std::vector<std::string>& names) {
  const char* const parent = std::getenv("TMPDIR");
  std::string directory = std::string(parent != nullptr && *parent != '\0' ? parent : "/tmp") + "/quorate-demo-XXXXXX";
  if (::mkdtemp(directory.data()) == nullptr)
    return FailToRun("demo", "cannot create " + directory + ": " + std::strerror(errno));
  CatchInterrupts();
  std::signal(SIGPIPE, SIG_IGN);  // If the output is piped into `head`, the directory must still be removed.
  PrintLine("Each scenario runs on three real server processes, and checks the outcomes marked with =>.");
  const Status status = RunDemoScenarios(names, directory);
  if (!status.ok() && Interrupted() == 0) {
    FailToRun("demo", status.message() + "\nThe nodes' logs are in " + directory);
    return kExitRefused;
  }
  std::error_code ignored;
  std::filesystem::remove_all(directory, ignored);
  if (Interrupted() != 0) return 128 + Interrupted();
  PrintLine(
      WithProgramName("\nEvery outcome was as described. To run your own cluster: quorate local --all-protocols"));
  return kExitGood;
}

}  // namespace

void AddDemo(CLI::App& app, Action* action) {
  auto names = std::make_shared<std::vector<std::string>>();
  std::vector<std::string> known;
  for (const DemoScenario& scenario : kDemoScenarios) known.emplace_back(scenario.name);
  CLI::App* command = app.add_subcommand("demo", "Show failover, fencing and transactions on a throw-away cluster.");
  command->add_option("SCENARIO", *names, "protocols, failover, fencing, aba, undo or commit (default: all)")
      ->check(CLI::IsMember(known));
  command->callback([names, action] { *action = [names] { return RunDemo(*names); }; });
}

}  // namespace quorate::cli
