// `quorate watch` and `quorate kv watch`: changes as they happen, to look at or to run a command on.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "cli/common/connection_flags.h"
#include "cli/common/subprocess.h"
#include "cli/data/commands.h"
#include "cli/data/kv_print.h"
#include "cli/data/kv_requests.h"
#include "cli/data/txn_text.h"
#include "cli/data/watch_print.h"
#include "toolkit/connection.h"
#include "toolkit/input.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

struct Watch {
  ConnectionArguments connection;
  std::string key;
  std::string range_end;
  bool key_given = false;
  bool prefix = false;
  bool from_key = false;
  std::int64_t revision = 0;
  bool prev_kv = false;
  std::int64_t count = 0;
  bool interactive = false;
  std::vector<std::string> command;  // run on each event
};

void AddWatchFlags(CLI::App& command, Watch* arguments) {
  command.add_option("RANGE_END", arguments->range_end, "select all keys in the range [KEY, RANGE_END)");
  command.add_flag("--prefix", arguments->prefix, "select all keys that start with KEY");
  command.add_flag("--from-key", arguments->from_key, "select KEY and all later keys, in byte order");
  command.add_option("--rev", arguments->revision, "start at this revision; 0 = from now on")
      ->check(CLI::Range(std::int64_t{0}, std::int64_t{INT64_MAX}));
  command.add_flag("--prev-kv", arguments->prev_kv, "also show the previous key and value");
}

// What is watched may stand in the environment instead, as for etcdctl. False when nothing says it.
bool KnowsKey(const CLI::Option& key, Watch* watch) {
  if (key.count() > 0) return true;
  const char* const variable = std::getenv("ETCDCTL_WATCH_KEY");
  if (variable == nullptr) return false;
  watch->key = variable;
  if (const char* const end = std::getenv("ETCDCTL_WATCH_RANGE_END"); end != nullptr) watch->range_end = end;
  return true;
}

Result<etcdserverpb::WatchCreateRequest> MakeRequest(const Watch& arguments) {
  const Result<KeyRange> range = MakeRange(arguments.key, arguments.range_end, arguments.prefix, arguments.from_key);
  if (!range.ok()) return range.status();
  etcdserverpb::WatchCreateRequest create;
  create.set_key(range->key);
  create.set_range_end(range->end);
  create.set_start_revision(arguments.revision);
  create.set_prev_kv(arguments.prev_kv);
  return create;
}

// False when the command fails: then the watch ends, too.
bool RunOn(const mvccpb::Event& event, std::int64_t revision, const std::vector<std::string>& command) {
  Subprocess process(command, EventVariables(event, revision));
  if (!process.error().empty()) {
    std::fprintf(stderr, "quorate watch: %s\n", process.error().c_str());
    return false;
  }
  const int exit = process.WaitForEnd();
  if (exit != 0) std::fprintf(stderr, "quorate watch: %s ended with exit status %d\n", command[0].c_str(), exit);
  return exit == 0;
}

void PrintEvents(const Watch& arguments, const etcdserverpb::WatchResponse& response, int count) {
  const Format format = FormatOf(arguments.connection);
  if (format == Format::kEtcdJson) return PrintLine(WatchEtcdJson(response));
  if (format == Format::kProtobuf || format == Format::kFields) {
    PrintMessage(response, arguments.connection);
    return;
  }
  for (int i = 0; i < count; ++i) {
    Print(response.events(i), {.json = arguments.connection.json, .hex = arguments.connection.hex});
  }
}

// One answer: first shown, then the command for each of its events, as etcdctl does it. False when nothing more is
// wanted. `left` counts down the events of --count.
bool Show(const Watch& arguments, const etcdserverpb::WatchResponse& response, std::int64_t* left, int* exit) {
  if (response.events_size() == 0) return true;
  int count = response.events_size();
  if (arguments.count > 0) count = static_cast<int>(std::min<std::int64_t>(count, *left));
  PrintEvents(arguments, response, count);
  if (std::fflush(stdout) != 0) {
    *exit = FailToRun("watch", "cannot write to standard output");
    return false;
  }
  for (int i = 0; i < count && !arguments.command.empty(); ++i) {
    if (RunOn(response.events(i), response.header().revision(), arguments.command)) continue;
    *exit = kExitRefused;
    return false;
  }
  *left -= count;
  return arguments.count == 0 || *left > 0;
}

int RunOne(const Watch& arguments, std::mutex* printing) {
  const Result<etcdserverpb::WatchCreateRequest> create = MakeRequest(arguments);
  if (!create.ok()) return FailToRun("watch", create.status().message());
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments.connection);
  if (!client.ok()) return FailToRun("watch", client.status().message());
  std::int64_t left = arguments.count;
  int exit = kExitGood;
  const Status ended = (*client)->Watch(*create, [&](const etcdserverpb::WatchResponse& response) {
    const std::lock_guard<std::mutex> lock(*printing);
    return Show(arguments, response, &left, &exit);
  });
  if (!ended.ok()) return Fail("watch", ended);
  return exit;
}

// A line of an interactive watch: watch [flags] KEY [RANGE_END] [-- COMMAND...]
Result<Watch> ParseLine(const std::vector<std::string>& words, const ConnectionArguments& connection) {
  Watch watch;
  watch.connection = connection;
  std::vector<std::string> flags(words.begin() + 1, words.end());
  const auto tail = std::find(flags.begin(), flags.end(), "--");
  if (tail != flags.end()) {
    watch.command.assign(tail + 1, flags.end());
    flags.erase(tail, flags.end());
  }
  std::reverse(flags.begin(), flags.end());  // CLI11 takes them from the back
  CLI::App command;
  command.set_help_flag();
  const CLI::Option* const key = command.add_option("KEY", watch.key);
  AddWatchFlags(command, &watch);
  try {
    command.parse(flags);
  } catch (const CLI::Error& error) {
    return Status::InvalidArgument(error.what());
  }
  if (!KnowsKey(*key, &watch)) return Status::InvalidArgument("KEY is missing");
  return watch;
}

// Watches are begun by lines of standard input and go on, each with a connection of its own, until it ends.
int RunInteractive(const Watch& arguments) {
  std::mutex printing;
  for (std::optional<Result<std::string>> line; (line = ReadStdinLine());) {
    if (!line->ok()) ::_exit(FailToRun("watch", line->status().message()));
    const Result<std::vector<std::string>> words = SplitWords(**line);
    if (words.ok() && words->empty()) continue;
    if (!words.ok() || words->front() != "watch") {
      std::fprintf(stderr, "quorate watch: \"%s\": expected watch [flags] KEY [RANGE_END] [-- COMMAND...]\n",
                   (*line)->c_str());
      continue;
    }
    Result<Watch> watch = ParseLine(*words, arguments.connection);
    if (!watch.ok()) {
      std::fprintf(stderr, "quorate watch: %s\n", watch.status().message().c_str());
      continue;
    }
    std::thread([watch = *std::move(watch), &printing] { RunOne(watch, &printing); }).detach();
  }
  const std::lock_guard<std::mutex> lock(printing);
  ::_exit(kExitGood);  // what the watches print is flushed with each answer
}

int RunWatch(const Watch& arguments) {
  // Every event is flushed when it is printed, so Ctrl-C may end the process at any point.
  std::signal(SIGINT, [](int) { ::_exit(kExitGood); });
  if (arguments.interactive) return RunInteractive(arguments);
  if (!arguments.key_given) return FailToRun("watch", "KEY is missing");
  std::mutex printing;
  return RunOne(arguments, &printing);
}

}  // namespace

void AddWatch(CLI::App& app, Action* action, const std::vector<std::string>* tail) {
  auto arguments = std::make_shared<Watch>();
  CLI::App* command = app.add_subcommand("watch", "Show every change of a key or of a range as it happens.");
  CLI::Option* key = command->add_option("KEY", arguments->key);
  AddWatchFlags(*command, arguments.get());
  command->add_option("--count", arguments->count, "exit after this many events; 0 = run until Ctrl-C")
      ->check(CLI::Range(std::int64_t{0}, std::int64_t{INT64_MAX}));
  command->add_flag("-i,--interactive", arguments->interactive,
                    "read watches from standard input, one per line: watch [flags] KEY [RANGE_END]");
  AddConnectionOptions(*command, &arguments->connection);
  AddOutputOptions(*command, &arguments->connection);
  command->footer(
      "Prints PUT or DELETE, the key and the value. If a member fails, the watch\n"
      "resumes on another without missing a change. It exits if no member is reachable\n"
      "for --timeout.\n"
      "A command after -- runs on each change, with ETCD_WATCH_REVISION, _EVENT_TYPE,\n"
      "_KEY and _VALUE in its environment.\n"
      "If KEY is omitted, ETCDCTL_WATCH_KEY and ETCDCTL_WATCH_RANGE_END are used.\n"
      "Examples:\n"
      "  quorate watch greeting\n"
      "  quorate watch --prefix /services/ --json\n"
      "  quorate watch config -- ./reload.sh\n"
      "  quorate watch greeting --rev 1 --count 1          its first write, if that is not compacted");
  command->callback([arguments, action, key, tail] {
    arguments->key_given = KnowsKey(*key, arguments.get());
    arguments->command = *tail;
    *action = [arguments] { return RunWatch(*arguments); };
  });
}

}  // namespace quorate::cli
