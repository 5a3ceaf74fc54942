// The `quorate` executable: one server and its tools.
#include <CLI/CLI.hpp>
#include <array>
#include <cstdio>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/crash/crash_report.h"
#include "base/spelling/closest_match.h"
#include "base/version.h"
#include "cli/command_line.h"
#include "cli/commands.h"
#include "cli/consul_compat/consul_main.h"
#include "cli/etcd_compat/etcd/etcd_main.h"
#include "cli/etcd_compat/etcdctl/etcdctl_main.h"
#include "cli/flag_info.h"
#include "cli/help.h"
#include "cli/words.h"
#include "node/config/config.h"
#include "toolkit/program_name.h"

namespace quorate::cli {
namespace {

std::vector<std::string> CommandsOf(const CLI::App& app) {
  std::vector<std::string> names{"consul", "etcd", "etcdctl", "etcdutl"};
  for (const CLI::App* command : app.get_subcommands([](const CLI::App*) { return true; })) {
    names.push_back(command->get_name());
  }
  return names;
}

// Whom somebody means who typed the first word that nobody knows.
std::string Meant(const CLI::App& app) {
  const std::vector<std::string> unknown = app.remaining(true);
  if (unknown.empty()) return {};
  const std::string word = unknown.front().substr(0, unknown.front().find('='));
  if (IsServeCommand(app) && word.starts_with("-")) return server::SuggestFlag(word, "--");
  if (app.get_parent() == nullptr && word == "backup")
    return "To back up the cluster, run `quorate snapshot save --to FOLDER`.";
  if (app.get_parent() == nullptr && word == "restore") {
    return "To restore a cluster from a backup, run `quorate snapshot restore FILE`.\n"
           "For one space, run `quorate space restore`. For deleted keys, run `quorate undo`.";
  }
  std::vector<std::string> known;
  if (!word.starts_with("-")) {
    known = CommandsOf(app);
  } else {
    for (const CLI::Option* option : app.get_options()) {
      for (const std::string& name : option->get_lnames()) known.push_back("--" + name);
    }
  }
  const std::string_view nearest = ClosestMatch(word, {known.begin(), known.end()});
  return nearest.empty() ? "" : "did you mean " + std::string(nearest) + "?";
}

// A refusal names the command that it is about, and where to read on.
std::string Explain(const CLI::App* app, const CLI::Error& error) {
  std::string command = app->get_name();
  const auto given = [](const CLI::App* one) { return one->count() > 0; };
  for (auto inner = app->get_subcommands(given); !inner.empty(); inner = app->get_subcommands(given)) {
    app = inner.front();
    command += " " + app->get_name();
  }
  const std::string meant = Meant(*app);
  return command + ": " + error.what() + "\n" +
         WithProgramName(meant + (meant.empty() ? "`" : "\n`") + command + " --help` explains it.\n");
}

struct OtherName {
  std::string_view name;
  int (*main)(int argc, char** argv);
};
// Each has its own flags and texts, so that what is written around these programs runs unchanged.
constexpr std::array kOtherNames = {OtherName{"etcd", EtcdMain}, OtherName{"etcdctl", EtcdctlMain},
                                    OtherName{"etcdutl", EtcdutlMain}, OtherName{"consul", ConsulMain}};

int Main(int argc, char** argv) {
  const std::string_view path = argc > 0 ? argv[0] : "quorate";
  EnableCrashReports("quorate " + VersionAndCommit());

  for (const OtherName& other : kOtherNames) {
    if (path.substr(path.rfind('/') + 1) == other.name) return other.main(argc, argv);
    if (argc > 1 && argv[1] == other.name) return other.main(argc - 1, argv + 1);
  }
  CLI::App app{"Quorate: one coordination server for the clients of etcd, ZooKeeper and Consul."};
  app.name("quorate");
  app.require_subcommand(0, 1);
  app.failure_message(Explain);
  app.formatter(MakeHelpFormatter());
  Action action;
  std::vector<std::string> tail;  // a command to run: the words behind `--`
  AddCommands(app, &action, &tail);
  DescribeTopPage(app);
  SetProgramName(path, CommandsOf(app));
  try {
    ParseCommandLine(app, ArrangeWords(app, {argv + 1, argv + argc}, &tail));
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : 2;  // 0: --help was asked for
  }
  if (!action) {
    std::fputs(app.help().c_str(), stdout);
    return 2;
  }
  return action();
}

}  // namespace
}  // namespace quorate::cli

// Read by jemalloc, where it is linked in: few arenas, since one thread allocates most (edges make their own), and what
// was freed goes back to the system within seconds (docs/dev/design/004-cost-of-a-request.md). A thread's cache holds
// the small objects of a whole burst of requests. It also holds the 16 KiB that LZ4 takes with calloc for each block of
// a sorted file. Outside the cache, jemalloc clears those with madvise, and the page faults cost more than LZ4.
extern "C" {
extern const char* malloc_conf;
const char* malloc_conf =
    "narenas:2,lg_extent_max_active_fit:12,dirty_decay_ms:3000,muzzy_decay_ms:0,"
    "lg_tcache_nslots_mul:4,tcache_nslots_small_max:1024,tcache_nslots_large:4,tcache_gc_incr_bytes:4194304,"
    "tcache_max:20480";
}

int main(int argc, char** argv) {
  return quorate::cli::Main(argc, argv);
}
