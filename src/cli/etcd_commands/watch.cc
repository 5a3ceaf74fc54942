// Implements `watch`. It runs one watch, or with -i one for each `watch` line on standard input, and can run a command
// on each event.
#include <unistd.h>

#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/common/subprocess.h"
#include "cli/data/kv_print.h"
#include "cli/etcd_commands/key_requests.h"
#include "cli/etcd_commands/report.h"
#include "cli/etcd_commands/txn_text.h"
#include "toolkit/fields.h"
#include "toolkit/input.h"

namespace quorate::cli::etcdctl {
namespace {

struct WatchSpec {
  etcdserverpb::WatchCreateRequest create;
  std::int64_t events_max = 0;       // Zero means no limit.
  std::vector<std::string> command;  // Runs once per event.
};

std::mutex watch_output_mutex;  // Concurrent watches take turns in printing and in running their commands.

std::string GetEnvOrEmpty(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

// The arguments after "--" are the command. ETCDCTL_WATCH_KEY can replace those before it.
Result<WatchSpec> ParseWatchSpec(Invocation call) {
  WatchSpec watch;
  std::vector<std::string>& keys = call.arguments;
  if (const std::optional<std::size_t> separator = call.flags.arguments_before_separator()) {
    watch.command.assign(keys.begin() + static_cast<std::ptrdiff_t>(*separator), keys.end());
    keys.resize(*separator);
    if (watch.command.empty()) {
      return Status::InvalidArgument("bad number of arguments (found separator --, but no commands)");
    }
  }

  const std::string key = GetEnvOrEmpty("ETCDCTL_WATCH_KEY");
  if (!key.empty() && keys.empty()) {
    keys.push_back(key);
    if (const std::string end = GetEnvOrEmpty("ETCDCTL_WATCH_RANGE_END"); !end.empty()) keys.push_back(end);
  } else if (!key.empty() && call.as_etcdctl) {
    return Status::InvalidArgument("bad number of arguments (found conflicting environment key)");
  }
  if (keys.empty()) return Status::InvalidArgument(call.as_etcdctl ? "bad number of arguments" : "KEY is missing");
  if (keys.size() > 1 && call.flags.GetBool("prefix")) {
    return Status::FailedPrecondition("`range_end` and `--prefix` are mutually exclusive");
  }

  ASSIGN_OR_RETURN(const KeyInterval interval, ParseKeyInterval(call, "watch"));
  watch.create.set_key(interval.key.empty() ? std::string(kOpenEnd) : interval.key);
  watch.create.set_range_end(interval.end);
  watch.create.set_start_revision(call.flags.GetInt("rev"));
  watch.create.set_prev_kv(call.flags.GetBool("prev-kv"));
  watch.create.set_progress_notify(call.flags.GetBool("progress-notify"));
  watch.events_max = call.flags.GetInt("count");
  return watch;
}

// Returns false if the command fails.
bool RunOnEvent(const std::vector<std::string>& command, const mvccpb::Event& event, std::int64_t revision) {
  Subprocess process(
      command, {"ETCD_WATCH_REVISION=" + std::to_string(revision),
                "ETCD_WATCH_EVENT_TYPE=" + GoQuoted(mvccpb::Event::EventType_Name(event.type())),
                "ETCD_WATCH_KEY=" + GoQuoted(event.kv().key()), "ETCD_WATCH_VALUE=" + GoQuoted(event.kv().value())});
  const int exit = process.error().empty() ? process.WaitForEnd() : 1;
  if (exit == 0) return true;

  std::string words;
  for (const std::string& word : command) words += (words.empty() ? "" : " ") + GoQuoted(word);
  const std::string reason = process.error().empty() ? "exit status " + std::to_string(exit) : process.error();
  PrintErrorLine("command [" + words + "] error (" + reason + ")");
  return false;
}

std::string WatchEtcdJson(const etcdserverpb::WatchResponse& response) {
  std::string events;
  for (const mvccpb::Event& event : response.events()) events += (events.empty() ? "" : ",") + EtcdJson(event);
  return "{\"Header\":" + EtcdJson(response.header()) + ",\"Events\":[" + events +
         "],\"CompactRevision\":" + std::to_string(response.compact_revision()) +
         ",\"Canceled\":" + (response.canceled() ? "true" : "false") +
         ",\"Created\":" + (response.created() ? "true" : "false") + "}";
}

void PrintWatchResponse(const Invocation& call, const etcdserverpb::WatchResponse& response) {
  if (response.canceled()) {
    if (!call.as_etcdctl) return;  // `quorate` reports the error with which the watch ends.
    const bool compacted = response.compact_revision() != 0;
    PrintErrorLine("watch was canceled (" +
                   (compacted ? "etcdserver: mvcc: required revision has been compacted" : response.cancel_reason()) +
                   ")");
  } else if (response.events().empty()) {
    if (response.created()) return;
    const std::int64_t revision = response.header().revision();
    PrintResult(call, JsonObject().Add("type", "PROGRESS").Add("revision", revision),
                "progress notify: " + std::to_string(revision));
  }

  const PrintStyle style{.json = call.connection.json, .hex = call.connection.hex};
  if (FormatOf(call.connection) == Format::kEtcdJson) {
    PrintLine(WatchEtcdJson(response));
  } else if (!PrintMessage(response, call.connection)) {
    for (const mvccpb::Event& event : response.events()) Print(event, style);
  }
}

// Runs until the watch has printed enough events, is canceled or fails. A failure of standard output or of the watch's
// command ends the process, and so all other watches.
Status RunWatchStream(const Invocation& call, const WatchSpec& watch, client::EtcdClient& client,
                      const std::function<bool()>& stop = {}) {
  const bool counts = watch.events_max > 0;
  std::int64_t events_left = watch.events_max;
  const auto handle = [&](const etcdserverpb::WatchResponse& received) {
    std::optional<etcdserverpb::WatchResponse> shortened;
    if (counts && received.events_size() > events_left) {
      const int kept = static_cast<int>(events_left);
      shortened.emplace(received).mutable_events()->DeleteSubrange(kept, received.events_size() - kept);
    }
    const etcdserverpb::WatchResponse& response = shortened ? *shortened : received;
    events_left -= response.events_size();

    const std::scoped_lock lock(watch_output_mutex);
    PrintWatchResponse(call, response);
    if (std::fflush(stdout) != 0) ::_exit(FailUsage(call, "cannot write to standard output", kExitError));
    for (const mvccpb::Event& event : response.events()) {
      if (!watch.command.empty() && !RunOnEvent(watch.command, event, response.header().revision()))
        ::_exit(kExitError);
    }
    return !counts || events_left > 0;
  };
  return client.Watch(watch.create, handle, stop);
}

using WatchClients = std::vector<std::shared_ptr<client::EtcdClient>>;

// Runs the watch with a thread and a client of its own. `words` are those after "watch".
Status StartWatch(const Invocation& call, const std::vector<std::string>& words, WatchClients* clients) {
  Invocation line{Flags(call.flags.definitions()), call.as_etcdctl};
  RETURN_IF_ERROR(line.flags.Parse(words, &line.arguments, !call.as_etcdctl));
  ASSIGN_OR_RETURN(WatchSpec watch, ParseWatchSpec(std::move(line)));
  ASSIGN_OR_RETURN(std::unique_ptr<client::EtcdClient> own_client, MakeClient(call.connection));

  clients->emplace_back(std::move(own_client));
  std::thread([&call, spec = std::move(watch), client = clients->back()] {
    // RequestProgress needs a `stop` callback.
    const Status ended = RunWatchStream(call, spec, *client, [] { return false; });
    if (!ended.ok() && !call.as_etcdctl) FailRequest(call, ended);
  }).detach();
  return Status::Ok();
}

// Returns the exit status when the input ends, while the watches still run.
int ReadWatchLines(const Invocation& call) {
  WatchClients clients;
  while (const std::optional<Result<std::string>> input = ReadStdinLine()) {
    if (!input->ok()) return FailUsage(call, input->status().message(), kExitInvalidInput);
    const std::string& line = **input;
    const auto refuse = [&line](const std::string& why) {
      PrintErrorLine(absl::StrCat("Invalid command ", line, " (", why, ")"));
    };

    const Result<std::vector<std::string>> words = SplitIntoWords(line, call.as_etcdctl);
    if (!words.ok() || words->empty()) {
      if (!words.ok() || call.as_etcdctl) {
        std::fprintf(stderr, "Invalid command: %s (watch and progress supported)\n", line.c_str());
      }
    } else if (words->front() == "progress") {
      for (const auto& client : clients) client->RequestProgress();
    } else if (words->front() != "watch") {
      refuse("only support watch");
    } else if (words->size() < 2 && GetEnvOrEmpty("ETCDCTL_WATCH_KEY").empty()) {
      refuse("command type or key is not provided");
    } else if (const Status status = StartWatch(call, {words->begin() + 1, words->end()}, &clients); !status.ok()) {
      // etcdctl survives only a conflict between the end of a range and --prefix.
      if (call.as_etcdctl && status.code() != StatusCode::kFailedPrecondition) return FailUsage(call, status.message());
      refuse(status.message());
    }
  }
  return call.as_etcdctl ? ReportError(kExitInvalidInput, "Error reading watch request line: EOF") : kExitGood;
}

int WatchKeys(Invocation& call) {
  const std::string end = GetEnvOrEmpty("ETCDCTL_WATCH_RANGE_END");
  if (call.as_etcdctl && GetEnvOrEmpty("ETCDCTL_WATCH_KEY").empty() && !end.empty()) {
    return FailUsage(call, "ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=" + GoQuoted(end));
  }
  const bool interactive = call.flags.GetBool("interactive");
  const Result<WatchSpec> watch = ParseWatchSpec(call);
  if (!interactive && !watch.ok()) return FailUsage(call, watch.status());
  if (const int exit = PrepareConnection(call); exit != 0) return exit;

  if (call.as_etcdctl) {
    call.connection.timeout_seconds = kNoTimeoutSeconds;
  } else {
    // Every response is flushed when it is printed, so Ctrl-C may end the process at any point.
    std::signal(SIGINT, [](int) { ::_exit(kExitGood); });
  }
  if (interactive) {
    const int exit = ReadWatchLines(call);
    const std::scoped_lock lock(watch_output_mutex);  // No response may be cut off.
    ::_exit(exit);
  }
  return WithClient(call, [&](client::EtcdClient& client) {
    const Status ended = RunWatchStream(call, *watch, client);
    if (ended.ok()) return 0;
    if (!call.as_etcdctl || ended.code() == StatusCode::kUnauthenticated) return FailRequest(call, ended);
    return ReportError(kExitInterrupted, "watch is canceled by the server");
  });
}

}  // namespace

std::vector<SharedCommand> WatchCommands() {
  const std::vector<Flag> flags = {
      kPrefixFlag,
      kFromKeyFlag,
      {"rev", FlagType::kInt, "0", "start at this revision; 0 = from now on"},
      {"prev-kv", FlagType::kSwitch, "false", "also show the previous key and value"},
      {"progress-notify", FlagType::kSwitch, "false", "request periodic progress notifications"},
      {"count", FlagType::kInt, "0", "exit after this many events; 0 = run until Ctrl-C"},
      {"interactive", FlagType::kSwitch, "false",
       "read lines from standard input: watch [flags] KEY [RANGE_END], or progress", 'i'}};
  return {{"watch", "[KEY] [RANGE_END]", "[options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]",
           "Show every change of a key or of a range as it happens", WatchKeys, "", flags}};
}

}  // namespace quorate::cli::etcdctl
