// Implements `etcdctl watch`. It runs one watch, or with -i one for each `watch` line on standard input, and can run a
// command on each event.
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/prefix.h"
#include "cli/common/subprocess.h"
#include "cli/data/kv_print.h"
#include "cli/data/watch_print.h"
#include "cli/etcd_compat/etcdctl/kv.h"
#include "cli/etcd_compat/etcdctl/show.h"
#include "toolkit/fields.h"
#include "toolkit/input.h"

namespace quorate::cli::etcdctl {
namespace {

struct WatchSpec {
  etcdserverpb::WatchCreateRequest create;
  std::vector<std::string> command;  // Runs once per event.
};

std::string GetEnvOrEmpty(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

// The words after "--" are the command, and the others are flags and keys. ETCDCTL_WATCH_KEY can replace the key
// arguments, but giving both is an error.
Result<WatchSpec> ParseWatchSpec(Flags flags, std::vector<std::string> words) {
  WatchSpec watch;
  const auto separator = std::find(words.begin(), words.end(), "--");
  if (separator != words.end()) {
    watch.command.assign(separator + 1, words.end());
    words.erase(separator, words.end());
    if (watch.command.empty()) {
      return Status::InvalidArgument("bad number of arguments (found separator --, but no commands)");
    }
  }
  std::vector<std::string> keys;
  RETURN_IF_ERROR(flags.Parse(words, &keys));
  if (const std::string key = GetEnvOrEmpty("ETCDCTL_WATCH_KEY"); !key.empty()) {
    if (!keys.empty()) {
      return Status::InvalidArgument("bad number of arguments (found conflicting environment key)");
    }
    keys.push_back(key);
    if (const std::string end = GetEnvOrEmpty("ETCDCTL_WATCH_RANGE_END"); !end.empty()) keys.push_back(end);
  }
  if (keys.empty()) return Status::InvalidArgument("bad number of arguments");
  const bool prefix = flags.GetBool("prefix");
  if (keys.size() > 1 && prefix) {
    return Status::FailedPrecondition("`range_end` and `--prefix` are mutually exclusive");
  }
  watch.create.set_key(keys[0].empty() ? std::string(1, '\0') : keys[0]);
  if (keys.size() > 1) watch.create.set_range_end(keys[1]);
  if (prefix) watch.create.set_range_end(PrefixEnd(keys[0]));
  watch.create.set_start_revision(flags.GetInt("rev"));
  watch.create.set_prev_kv(flags.GetBool("prev-kv"));
  watch.create.set_progress_notify(flags.GetBool("progress-notify"));
  return watch;
}

void RunOnEvents(const WatchSpec& watch, const etcdserverpb::WatchResponse& response) {
  for (const mvccpb::Event& event : response.events()) {
    Subprocess process(watch.command, EventVariables(event, response.header().revision()));
    const int exit = process.error().empty() ? process.WaitForEnd() : 1;
    if (exit == 0) continue;
    std::string words;
    for (const std::string& word : watch.command) words += (words.empty() ? "" : " ") + GoQuoted(word);
    const std::string reason = process.error().empty() ? "exit status " + std::to_string(exit) : process.error();
    std::fprintf(stderr, "command [%s] error (%s)\n", words.c_str(), reason.c_str());
    ::_exit(kExitError);
  }
}

// Prints the response, and then runs the command for each of its events. Concurrent watches take turns.
void HandleWatchResponse(const Invocation& call, const WatchSpec& watch, const etcdserverpb::WatchResponse& response) {
  static std::mutex print_mutex;
  const std::lock_guard<std::mutex> lock(print_mutex);
  if (response.events_size() == 0 && response.created() && !response.canceled()) return;
  if (response.canceled()) {
    const std::string reason = response.compact_revision() != 0
                                   ? "etcdserver: mvcc: required revision has been compacted"
                                   : response.cancel_reason();
    std::fprintf(stderr, "watch was canceled (%s)\n", reason.c_str());
  } else if (response.events_size() == 0) {
    std::printf("progress notify: %lld\n", static_cast<long long>(response.header().revision()));
  }
  if (call.connection.write_out == "json") {
    PrintLine(WatchEtcdJson(response));
  } else if (!PrintMessage(response, call.connection)) {
    for (const mvccpb::Event& event : response.events()) Print(event, {.hex = call.connection.hex});
  }
  std::fflush(stdout);
  if (!watch.command.empty()) RunOnEvents(watch, response);
}

// Runs until the server cancels the watch, the watch fails, or `stop` returns true.
Status RunWatchStream(const Invocation& call, const WatchSpec& watch, client::EtcdClient& client,
                      const std::function<bool()>& stop) {
  const auto show = [&](const etcdserverpb::WatchResponse& response) {
    HandleWatchResponse(call, watch, response);
    return true;
  };
  return client.Watch(watch.create, show, stop);
}

// Each watch gets its own thread and client.
int RunInteractiveWatches(Invocation& call) {
  std::vector<std::shared_ptr<client::EtcdClient>> clients;
  for (;;) {
    const std::optional<Result<std::string>> input = ReadStdinLine();
    if (!input) ::_exit(ReportError(kExitInvalidInput, "Error reading watch request line: EOF"));
    if (!input->ok()) ::_exit(ReportError(kExitInvalidInput, input->status().message()));
    const std::string& line = **input;
    const std::vector<std::string> words = SplitIntoWords(line).value_or(std::vector<std::string>());
    if (words.empty()) {
      std::fprintf(stderr, "Invalid command: %s (watch and progress supported)\n", line.c_str());
    } else if (words[0] == "progress") {
      for (const auto& client : clients) client->RequestProgress();
    } else if (words[0] != "watch") {
      std::fprintf(stderr, "Invalid command %s (only support watch)\n", line.c_str());
    } else if (words.size() < 2 && GetEnvOrEmpty("ETCDCTL_WATCH_KEY").empty()) {
      std::fprintf(stderr, "Invalid command %s (command type or key is not provided)\n", line.c_str());
    } else {
      Result<WatchSpec> watch = ParseWatchSpec(Flags(call.flags.definitions()), {words.begin() + 1, words.end()});
      if (watch.status().code() == StatusCode::kFailedPrecondition) {
        std::fprintf(stderr, "Invalid command %s (%s)\n", line.c_str(), watch.status().message().c_str());
        continue;
      }
      Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(call.connection);
      if (!watch.ok()) ::_exit(ReportError(kExitBadArguments, watch.status().message()));
      if (!client.ok()) ::_exit(ReportError(kExitBadArguments, client.status().message()));
      clients.emplace_back(*std::move(client));
      std::thread([&call, watch = *std::move(watch), client = clients.back()] {
        // RequestProgress needs a `stop` callback. HandleWatchResponse has already printed any cancellation.
        (void)RunWatchStream(call, watch, *client, [] { return false; });
      }).detach();
    }
  }
}

}  // namespace

int WatchKeys(Invocation& call) {
  const std::string end = GetEnvOrEmpty("ETCDCTL_WATCH_RANGE_END");
  if (GetEnvOrEmpty("ETCDCTL_WATCH_KEY").empty() && !end.empty()) {
    return ReportError(kExitBadArguments,
                       "ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=" + GoQuoted(end));
  }
  if (call.flags.GetBool("interactive")) {
    const int exit = ReadConnectionFlags(call);
    call.connection.timeout_seconds = kNoTimeoutSeconds;
    return exit != 0 ? exit : RunInteractiveWatches(call);
  }
  const Result<WatchSpec> watch = ParseWatchSpec(Flags(call.flags.definitions()), call.raw_arguments);
  if (!watch.ok()) return ReportError(kExitBadArguments, watch.status().message());
  return WithClient(
      call,
      [&](client::EtcdClient& client) {
        const Status result = RunWatchStream(call, *watch, client, {});
        if (result.code() == StatusCode::kUnauthenticated) return ReportRpcError(result);
        return ReportError(kExitInterrupted, "watch is canceled by the server");
      },
      kNoTimeoutSeconds);
}

}  // namespace quorate::cli::etcdctl
