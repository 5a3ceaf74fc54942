// The `quorate` executable: one server and its tools.
#include <CLI/CLI.hpp>
#include <array>
#include <cstdio>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/crash/crash_report.h"
#include "base/version.h"
#include "cli/command_line.h"
#include "cli/commands.h"
#include "cli/consul_compat/consul_main.h"
#include "cli/etcd_compat/etcd/etcd_main.h"
#include "cli/etcd_compat/etcdctl/etcdctl_main.h"
#include "cli/help.h"
#include "cli/usage_errors.h"
#include "cli/words.h"
#include "toolkit/program_name.h"

namespace quorate::cli {
namespace {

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
  app.failure_message(ExplainUsageError);
  app.formatter(MakeHelpFormatter());
  Action action;
  std::vector<std::string> tail;  // a command to run: the words behind `--`
  AddCommands(app, &action, &tail);
  DescribeTopPage(app);
  SetProgramName(path, CommandNames(app));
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
