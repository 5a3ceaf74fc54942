// `quorate endpoint`, `compact` and `defrag`: each member asked for itself, as etcdctl asks.
#include <CLI/CLI.hpp>
#include <chrono>
#include <cstdio>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "absl/strings/str_join.h"
#include "cli/admin/commands.h"
#include "cli/admin/status.h"
#include "cli/common/connection_flags.h"
#include "cli/data/endpoint_print.h"
#include "toolkit/connection.h"
#include "toolkit/fields.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "toolkit/table.h"

namespace quorate::cli {
namespace {

struct EndpointArguments : ConnectionArguments {
  bool cluster = false;
  double wait_seconds = 0;
  std::int64_t revision = 0;
};

// --cluster: the client addresses of all members instead of the ones given.
Result<std::vector<client::Endpoint>> Targets(const EndpointArguments& arguments) {
  Result<std::vector<client::Endpoint>> given = Endpoints(arguments);
  if (!given.ok() || !arguments.cluster) return given;
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return client.status();
  const auto members = (*client)->MemberList(etcdserverpb::MemberListRequest());
  if (!members.ok()) return members.status();
  ConnectionArguments all = arguments;
  std::string& list = all.endpoints;
  list.clear();
  for (const etcdserverpb::Member& member : members->members()) {
    for (const std::string& url : member.clienturls()) list += (list.empty() ? "" : ",") + url;
  }
  if (list.empty())
    return Status::FailedPrecondition("the member list has no addresses: name the nodes by --endpoints");
  return Endpoints(all);
}

// One endpoint's own client. `ask` returns whether it answered well.
using Ask = std::function<bool(const client::Endpoint& endpoint, client::EtcdClient& client)>;

int AskEach(const std::string& command, const EndpointArguments& arguments, const Ask& ask) {
  const Result<std::vector<client::Endpoint>> targets = Targets(arguments);
  if (!targets.ok())
    return arguments.cluster ? Fail(command, targets.status()) : FailToRun(command, targets.status().message());
  bool good = true;
  for (const client::Endpoint& endpoint : *targets) {
    ConnectionArguments one = arguments;
    one.endpoints = endpoint.Url();
    const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(one);
    if (!client.ok()) return FailToRun(command, client.status().message());
    good = ask(endpoint, **client) && good;
  }
  std::fflush(stdout);
  return good ? kExitGood : kExitRefused;
}

void Say(const std::string& command, const client::Endpoint& endpoint, const Status& status) {
  std::fflush(stdout);
  std::fprintf(stderr, "quorate %s: %s: %s\n", command.c_str(), endpoint.ToString().c_str(), status.message().c_str());
}

std::string FormatLatency(std::chrono::steady_clock::duration took) {
  char text[32];
  std::snprintf(text, sizeof text, "%.6fms", std::chrono::duration<double, std::milli>(took).count());
  return text;
}

// A linearizable read that must be answered; one that is not permitted is answered, too. Then the alarms.
Status CheckHealth(client::EtcdClient& client) {
  etcdserverpb::RangeRequest request;
  request.set_key("health");
  const Status read = client.Range(request).status();
  if (read.code() == StatusCode::kPermissionDenied) return Status::Ok();
  RETURN_IF_ERROR(read);
  const auto alarms = client.Alarm(etcdserverpb::AlarmRequest());
  if (!alarms.ok()) {
    return alarms.status().code() == StatusCode::kPermissionDenied
               ? Status::Ok()
               : Status(alarms.status().code(), "Unable to fetch the alarm list");
  }
  std::string active;
  for (const etcdserverpb::AlarmMember& alarm : alarms->alarms()) {
    active += (active.empty() ? "" : ", ") + etcdserverpb::AlarmType_Name(alarm.alarm());
  }
  return active.empty() ? Status::Ok() : Status::FailedPrecondition("Active Alarm(s): " + active);
}

int Health(const EndpointArguments& arguments) {
  Table table({"ENDPOINT", "HEALTH", "TOOK", "ERROR"});
  std::string etcd_json;
  const Format format = FormatOf(arguments);
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::duration<double>(arguments.wait_seconds);
  const int exit =
      AskEach("endpoint health", arguments, [&](const client::Endpoint& endpoint, client::EtcdClient& client) {
        auto begun = std::chrono::steady_clock::now();
        Status health = CheckHealth(client);
        while (!health.ok() && std::chrono::steady_clock::now() < deadline) {
          std::this_thread::sleep_for(std::chrono::milliseconds(100));
          begun = std::chrono::steady_clock::now();
          health = CheckHealth(client);
        }
        const std::string took = FormatLatency(std::chrono::steady_clock::now() - begun);
        if (format == Format::kLines || format == Format::kEtcdJson) {
          JsonObject line;
          line.Add("endpoint", endpoint.ToString()).Add("health", health.ok()).Add("took", took);
          if (!health.ok()) line.Add("error", health.message());
          if (format == Format::kLines) PrintLine(line.Line());
          etcd_json += (etcd_json.empty() ? "" : ",") + line.Line();
        } else if (format == Format::kFields) {
          PrintLine(FieldLine("Endpoint", GoQuoted(endpoint.ToString())) +
                    FieldLine("Health", health.ok() ? "true" : "false") + FieldLine("Took", took) +
                    FieldLine("Error", health.message()));
        } else if (format == Format::kPeople && arguments.write_out == "table") {
          table.Add({endpoint.ToString(), health.ok() ? "true" : "false", took, health.message()});
        } else if (health.ok()) {
          PrintLine(endpoint.ToString() + " is healthy: successfully committed proposal: took = " + took);
        } else {
          std::fflush(stdout);
          std::fprintf(stderr, "%s is unhealthy: failed to commit proposal: %s\n", endpoint.ToString().c_str(),
                       health.message().c_str());
        }
        return health.ok();
      });
  if (format == Format::kEtcdJson) PrintLine("[" + etcd_json + "]");
  if (arguments.write_out == "table") std::fputs(table.Text().c_str(), stdout);
  if (exit == kExitRefused) std::fprintf(stderr, "quorate endpoint health: unhealthy cluster\n");
  return exit;
}

int ShowStatus(const EndpointArguments& arguments) {
  const Format format = FormatOf(arguments);
  if (format == Format::kPeople || format == Format::kLines) {
    EndpointArguments all = arguments;
    if (arguments.cluster) {
      const Result<std::vector<client::Endpoint>> targets = Targets(arguments);
      if (!targets.ok()) return Fail("endpoint status", targets.status());
      all.endpoints.clear();
      for (const client::Endpoint& endpoint : *targets)
        all.endpoints += (all.endpoints.empty() ? "" : ",") + endpoint.ToString();
    }
    return RunStatus(all);
  }
  std::string json;
  const int exit =
      AskEach("endpoint status", arguments, [&](const client::Endpoint& endpoint, client::EtcdClient& client) {
        const auto status = client.MemberStatus();
        if (!status.ok()) {
          Say("endpoint status", endpoint, status.status());
        } else if (format == Format::kSimple) {
          PrintLine(absl::StrJoin(StatusRow(endpoint.ToString(), *status), ", "));
        } else if (format == Format::kFields) {
          PrintLine(StatusFields(endpoint.ToString(), *status));
        } else {
          json += (json.empty() ? "" : ",") + JsonObject().Add("Endpoint", endpoint.ToString()).Line();
          json.back() = ',';
          json += "\"Status\":" + EtcdJson(*status) + "}";
        }
        return status.ok();
      });
  if (format != Format::kSimple && format != Format::kFields) PrintLine("[" + json + "]");
  return exit;
}

int HashKv(const EndpointArguments& arguments) {
  Table table({"ENDPOINT", "HASH"});
  std::string json;
  const Format format = FormatOf(arguments);
  etcdserverpb::HashKVRequest request;
  request.set_revision(arguments.revision);
  const int exit =
      AskEach("endpoint hashkv", arguments, [&](const client::Endpoint& endpoint, client::EtcdClient& client) {
        const auto hash = client.HashKv(request);
        if (!hash.ok()) {
          Say("endpoint hashkv", endpoint, hash.status());
        } else if (format == Format::kLines) {
          JsonObject line;
          line.Add("endpoint", endpoint.ToString()).Add("hash", std::uint64_t{hash->hash()});
          line.Add("revision", std::int64_t{hash->header().revision()});
          PrintLine(line.Add("compact_revision", std::int64_t{hash->compact_revision()}).Line());
        } else if (format == Format::kSimple) {
          PrintLine(endpoint.ToString() + ", " + std::to_string(hash->hash()));
        } else if (format == Format::kFields) {
          PrintLine(EtcdFields(hash->header()) + FieldLine("Endpoint", GoQuoted(endpoint.ToString())) +
                    FieldLine("Hash", std::to_string(hash->hash())));
        } else {
          table.Add({endpoint.ToString(), std::to_string(hash->hash())});
          json += (json.empty() ? "" : ",") + JsonObject().Add("Endpoint", endpoint.ToString()).Line();
          json.back() = ',';
          json += "\"HashKV\":" + EtcdJson(*hash) + "}";
        }
        return hash.ok();
      });
  if (format == Format::kEtcdJson) PrintLine("[" + json + "]");
  if (format == Format::kPeople) std::fputs(table.Text().c_str(), stdout);
  return exit;
}

int Defrag(const EndpointArguments& arguments) {
  return AskEach("defrag", arguments, [&](const client::Endpoint& endpoint, client::EtcdClient& client) {
    const Status done = client.Defragment().status();
    if (arguments.json) {
      JsonObject line;
      line.Add("endpoint", endpoint.ToString()).Add("done", done.ok());
      if (!done.ok()) line.Add("error", done.message());
      PrintLine(line.Line());
    } else if (done.ok()) {
      PrintLine("Finished defragmenting etcd member[" + endpoint.ToString() + "]");
    } else {
      std::fflush(stdout);
      std::fprintf(stderr, "Failed to defragment etcd member[%s] (%s)\n", endpoint.ToString().c_str(),
                   done.message().c_str());
    }
    return done.ok();
  });
}

struct CompactArguments : ConnectionArguments {
  std::int64_t revision = 0;
  bool physical = false;
};

int Compact(const CompactArguments& arguments) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("compact", client.status().message());
  etcdserverpb::CompactionRequest request;
  request.set_revision(arguments.revision);
  request.set_physical(arguments.physical);
  const auto compacted = (*client)->Compact(request);
  if (!compacted.ok()) return Fail("compact", compacted.status());
  if (arguments.json) {
    PrintLine(JsonObject().Add("compacted", arguments.revision).Line());
  } else {
    PrintLine("compacted revision " + std::to_string(arguments.revision));
  }
  return kExitGood;
}

// For the commands that wait for work on the disk.
constexpr double kDiskWorkTimeoutSeconds = 60;

using Run = int (*)(const EndpointArguments& arguments);

CLI::App* AddOne(CLI::App& parent, Action* action, const char* name, const char* help, Run run,
                 const std::shared_ptr<EndpointArguments>& arguments) {
  CLI::App* command = parent.add_subcommand(name, help);
  // Of this command alone: what a variable says for another must not replace what a flag says here.
  const auto connection = std::make_shared<ConnectionArguments>();
  connection->timeout_seconds = arguments->timeout_seconds;
  AddConnectionOptions(*command, connection.get());
  AddOutputOptions(*command, connection.get());
  command->add_flag("--cluster", arguments->cluster, "use the client addresses of all cluster members as endpoints");
  command->callback([arguments, connection, action, run] {
    static_cast<ConnectionArguments&>(*arguments) = *connection;
    *action = [arguments, run] { return run(*arguments); };
  });
  return command;
}

}  // namespace

void AddEndpoint(CLI::App& app, Action* action) {
  CLI::App* endpoint = app.add_subcommand("endpoint", "Query each endpoint individually.");
  endpoint->require_subcommand(1);
  const auto arguments = std::make_shared<EndpointArguments>();
  AddOne(*endpoint, action, "health", "Check that each endpoint serves a linearizable read and has no alarm.", Health,
         arguments)
      ->footer("Exit status 1 when an endpoint is not healthy.")
      ->add_option("--wait", arguments->wait_seconds, "keep trying for this long, for example while a node starts")
      ->check(CLI::Range(0.0, 86400.0))
      ->excludes("--cluster");  // The member list has no address for a node that has yet to start.
  AddOne(*endpoint, action, "status", "Show each endpoint's version, leader, term, revision and size.", ShowStatus,
         arguments)
      ->footer(
          "Prints the same table as `quorate status`. For etcdctl's formats, use\n"
          "`-w simple` or `-w json`.");
  AddOne(*endpoint, action, "hashkv", "Show a hash of each endpoint's key history.", HashKv, arguments)
      ->add_option("--rev", arguments->revision, "hash up to this revision; 0 = all")
      ->check(CLI::Range(std::int64_t{0}, std::int64_t{INT64_MAX}));
}

void AddDefrag(CLI::App& app, Action* action) {
  const auto arguments = std::make_shared<EndpointArguments>();
  arguments->timeout_seconds = kDiskWorkTimeoutSeconds;
  AddOne(app, action, "defrag", "Free the disk space of one space's compacted history now.", Defrag, arguments);
}

void AddCompact(CLI::App& app, Action* action) {
  auto arguments = std::make_shared<CompactArguments>();
  CLI::App* command = app.add_subcommand("compact", "Discard the key history before a revision.");
  command->alias("compaction");
  command->add_option("REVISION", arguments->revision, "oldest revision to keep")->required();
  command->add_flag("--physical", arguments->physical,
                    "wait until the quota no longer counts the history; --timeout is then 1m by default");
  AddConnectionOptions(*command, arguments.get());
  AddOutputOptions(*command, arguments.get());
  command->footer(
      "Example: discard all history before the current revision\n"
      "  quorate compact $(quorate status --json | jq -s 'map(.revision) | min')");
  command->callback([arguments, action, command] {
    if (arguments->physical && command->count("--timeout") == 0) arguments->timeout_seconds = kDiskWorkTimeoutSeconds;
    *action = [arguments] { return Compact(*arguments); };
  });
}

}  // namespace quorate::cli
