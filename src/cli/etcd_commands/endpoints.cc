// Implements `endpoint` and `defrag`, which query each endpoint separately, and `alarm`.
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/quantities.h"
#include "cli/admin/status.h"
#include "cli/etcd_commands/report.h"
#include "client/retry.h"
#include "toolkit/fields.h"
#include "toolkit/table.h"

namespace quorate::cli::etcdctl {
namespace {

constexpr Flag kClusterFlag = {"cluster", FlagType::kSwitch, "false",
                               "use the client addresses of all cluster members as endpoints"};

std::string BoolText(bool value) {
  return value ? "true" : "false";
}

std::string ErrorWords(const Invocation& call, const Status& status) {
  return call.as_etcdctl ? EtcdctlWords(status) : status.message();
}

// With --cluster, replaces the endpoints by the client URLs of all members. Returns 0 or the exit status.
int SelectEndpoints(Invocation& call) {
  if (const int exit = PrepareConnection(call); exit != 0) return exit;
  if (!call.flags.GetBool("cluster")) return 0;

  return WithClient(call, [&](client::EtcdClient& client) {
    const auto members = client.MemberList(etcdserverpb::MemberListRequest());
    if (!members.ok() && call.as_etcdctl) {
      return ReportError(kExitError,
                         "failed to fetch endpoints from etcd cluster member list: " + EtcdctlWords(members.status()));
    }
    if (!members.ok()) return FailRequest(call, members.status());

    const Status selected = UseAllMembers(*members, &call.connection);
    return selected.ok() ? 0 : FailRequest(call, selected);
  });
}

struct EndpointClient {
  std::string name;  // etcdctl shows an endpoint as it was written, and `quorate` without its scheme.
  std::unique_ptr<client::EtcdClient> client;
};

Result<std::vector<EndpointClient>> MakeEndpointClients(const Invocation& call) {
  ASSIGN_OR_RETURN(const std::vector<client::Endpoint> endpoints, Endpoints(call.connection));
  ASSIGN_OR_RETURN(const client::ClientOptions options, OptionsOf(call.connection));
  const std::vector<std::string_view> written = SplitList(call.connection.endpoints);
  std::vector<EndpointClient> clients;
  clients.reserve(endpoints.size());
  for (const client::Endpoint& endpoint : endpoints) {
    clients.push_back({call.as_etcdctl ? std::string(written.at(clients.size())) : endpoint.ToString(),
                       std::make_unique<client::EtcdClient>(std::vector{endpoint}, options)});
  }
  return clients;
}

// Creates a client for each selected endpoint, and returns the exit status of `run`.
int WithEndpointClients(Invocation& call, int (*run)(const Invocation&, const std::vector<EndpointClient>&)) {
  if (const int exit = SelectEndpoints(call); exit != 0) return exit;
  const Result<std::vector<EndpointClient>> clients = MakeEndpointClients(call);
  return clients.ok() ? run(call, *clients) : FailUsage(call, clients.status().message(), kExitError);
}

// Prints the results of the endpoints. A table and `-w json` are printed at the end, and other formats at once.
class EndpointReport {
 public:
  // The result of one endpoint, in each format.
  struct Entry {
    std::vector<std::string> cells;
    std::string simple;  // If it is empty, nothing is printed.
    std::string fields;
    std::string etcd_json;
    std::string json;
  };

  EndpointReport(const Invocation& call, Format format, std::vector<std::string> titles)
      : call_(call), format_(format), titles_(std::move(titles)) {}

  void Add(Entry entry) {
    if (format_ == Format::kSimple && !entry.simple.empty()) PrintLine(entry.simple);
    if (format_ == Format::kFields) PrintLine(entry.fields);
    if (format_ == Format::kLines) PrintLine(entry.json);
    rows_.push_back(std::move(entry.cells));
    etcd_json_.push_back(std::move(entry.etcd_json));
  }

  // Returns `exit`, unless the format is not supported.
  int Finish(int exit) const {
    if (format_ == Format::kProtobuf) return FailUnsupportedFormat(call_);
    if (format_ == Format::kEtcdJson) PrintLine("[" + absl::StrJoin(etcd_json_, ",") + "]");
    if (format_ != Format::kPeople) return exit;

    if (call_.as_etcdctl) {
      PrintTable(titles_, rows_);
    } else {
      Table table(titles_);
      for (const std::vector<std::string>& row : rows_) table.Add(row);
      std::fputs(table.Text().c_str(), stdout);
    }
    return exit;
  }

 private:
  const Invocation& call_;
  Format format_;
  std::vector<std::string> titles_;
  std::vector<std::vector<std::string>> rows_;
  std::vector<std::string> etcd_json_;
};

// Succeeds if the endpoint serves a linearizable read and no alarm is active. A request that is denied for lack of
// permission has been served too.
Status CheckHealth(client::EtcdClient& client) {
  etcdserverpb::RangeRequest request;
  request.set_key("health");
  const Status read = client.Range(request).status();
  if (read.code() == StatusCode::kPermissionDenied) return Status::Ok();
  RETURN_IF_ERROR(read);

  const auto alarms = client.Alarm(etcdserverpb::AlarmRequest());
  if (alarms.status().code() == StatusCode::kPermissionDenied) return Status::Ok();
  if (!alarms.ok()) return Status::FailedPrecondition("Unable to fetch the alarm list");
  std::string active;
  for (const auto& alarm : alarms->alarms()) active.append(etcdserverpb::AlarmType_Name(alarm.alarm())).append(" ");
  return active.empty() ? Status::Ok() : Status::FailedPrecondition("Active Alarm(s): " + active);
}

struct EndpointHealth {
  Status status;
  std::string took;  // The duration of the last check.
};

EndpointHealth WaitForHealth(client::EtcdClient& client, double wait_seconds) {
  const auto check = [&client]() -> EndpointHealth {
    const auto start = std::chrono::steady_clock::now();
    const Status status = CheckHealth(client);
    return {status, FormatGoDuration(std::chrono::nanoseconds(std::chrono::steady_clock::now() - start).count())};
  };
  client::Retry retry(
      {.pause = std::chrono::milliseconds(100), .timeout = std::chrono::duration<double>(wait_seconds)});
  return retry.Until(check, [](const EndpointHealth& health) { return health.status.ok(); });
}

int ReportHealth(const Invocation& call, const std::vector<EndpointClient>& endpoints) {
  std::vector<std::future<EndpointHealth>> checks;
  checks.reserve(endpoints.size());
  for (const EndpointClient& endpoint : endpoints) {
    checks.push_back(
        std::async(std::launch::async, WaitForHealth, std::ref(*endpoint.client), call.flags.GetSeconds("wait")));
  }

  const bool has_format = call.connection.json || !call.connection.write_out.empty();
  const Format format = has_format ? FormatOf(call.connection) : Format::kSimple;
  EndpointReport report(call, format, {"ENDPOINT", "HEALTH", "TOOK", "ERROR"});
  bool all_healthy = true;
  for (std::size_t i = 0; i < endpoints.size(); ++i) {
    const std::string& name = endpoints[i].name;
    const auto [status, took] = checks[i].get();
    const bool healthy = status.ok();
    const std::string error = healthy ? "" : ErrorWords(call, status);
    all_healthy = all_healthy && healthy;
    if (!healthy && format == Format::kSimple) {
      PrintErrorLine(absl::StrCat(name, " is unhealthy: failed to commit proposal: ", error));
    }

    JsonObject json;
    json.Add("endpoint", name).Add("health", healthy).Add("took", took);
    if (!healthy) json.Add("error", error);
    report.Add(
        {.cells = {name, BoolText(healthy), took, error},
         .simple = healthy ? absl::StrCat(name, " is healthy: successfully committed proposal: took = ", took) : "",
         .fields = FieldLine("Endpoint", GoQuoted(name)) + FieldLine("Health", BoolText(healthy)) +
                   FieldLine("Took", took) + FieldLine("Error", error),
         .etcd_json = json.Line(),
         .json = json.Line()});
  }
  const int exit = report.Finish(0);
  return exit != 0 || all_healthy ? exit : FailRequest(call, Status::FailedPrecondition("unhealthy cluster"));
}

int ShowEndpointHealth(Invocation& call) {
  // The member list has no address for a node that has yet to start.
  if (call.flags.IsSet("wait") && call.flags.GetBool("cluster")) {
    return FailUsage(call, "--wait and --cluster exclude each other");
  }
  return WithEndpointClients(call, ReportHealth);
}

// Returns for example {"Endpoint":"...","Status":{...}}.
std::string NamedJson(const std::string& endpoint, const char* field_name, const google::protobuf::Message& response) {
  return "{\"Endpoint\":" + JsonString(endpoint) + ",\"" + field_name + "\":" + EtcdJson(response) + "}";
}

EndpointReport::Entry StatusEntry(const std::string& endpoint, const etcdserverpb::StatusResponse& status) {
  const std::string is_learner = BoolText(status.islearner());
  const std::string term = std::to_string(status.raftterm());
  const std::string index = std::to_string(status.raftindex());
  const std::string applied_index = std::to_string(status.raftappliedindex());

  EndpointReport::Entry entry;
  entry.cells = {endpoint,
                 Hex(status.header().member_id()),
                 status.version(),
                 SizeText(static_cast<std::uint64_t>(status.dbsize())),
                 BoolText(status.leader() == status.header().member_id()),
                 is_learner,
                 term,
                 index,
                 applied_index,
                 absl::StrJoin(status.errors(), ", ")};
  entry.simple = absl::StrJoin(entry.cells, ", ");
  entry.fields =
      EtcdFields(status.header()) + FieldLine("Version", GoQuoted(status.version())) +
      FieldLine("DBSize", std::to_string(status.dbsize())) + FieldLine("Leader", std::to_string(status.leader())) +
      FieldLine("IsLearner", is_learner) + FieldLine("RaftIndex", index) + FieldLine("RaftTerm", term) +
      FieldLine("RaftAppliedIndex", applied_index) +
      FieldLine("Errors", "[" + absl::StrJoin(status.errors(), " ") + "]") + FieldLine("Endpoint", GoQuoted(endpoint));
  entry.etcd_json = NamedJson(endpoint, "Status", status);
  return entry;
}

int ReportStatus(const Invocation& call, const std::vector<EndpointClient>& endpoints) {
  const Format format = FormatOf(call.connection);
  if (!call.as_etcdctl && (format == Format::kPeople || format == Format::kLines)) return RunStatus(call.connection);

  EndpointReport report(call, format,
                        {"ENDPOINT", "ID", "VERSION", "DB SIZE", "IS LEADER", "IS LEARNER", "RAFT TERM", "RAFT INDEX",
                         "RAFT APPLIED INDEX", "ERRORS"});
  int exit = 0;
  for (const auto& [name, client] : endpoints) {
    Result<etcdserverpb::StatusResponse> status = client->MemberStatus();
    if (!status.ok()) {
      PrintErrorLine(
          absl::StrCat("Failed to get the status of endpoint ", name, " (", ErrorWords(call, status.status()), ")"));
      exit = kExitError;
      continue;
    }
    if (call.as_etcdctl) {  // etcdctl 3.5 does not know these fields.
      status->clear_storageversion();
      status->clear_dbsizequota();
      status->clear_downgradeinfo();
    }
    report.Add(StatusEntry(name, *status));
  }
  return report.Finish(exit);
}

int ShowEndpointStatus(Invocation& call) {
  return WithEndpointClients(call, ReportStatus);
}

int ReportHashes(const Invocation& call, const std::vector<EndpointClient>& endpoints) {
  etcdserverpb::HashKVRequest request;
  request.set_revision(call.flags.GetInt("rev"));
  EndpointReport report(call, FormatOf(call.connection), {"ENDPOINT", "HASH"});
  Status failure;
  for (const auto& [name, client] : endpoints) {
    Result<etcdserverpb::HashKVResponse> response = client->HashKv(request);
    if (!response.ok()) {
      failure = response.status();
      PrintErrorLine(absl::StrCat("Failed to get the hash of endpoint ", name, " (", ErrorWords(call, failure), ")"));
      continue;
    }
    if (call.as_etcdctl) response->clear_hash_revision();  // etcdctl 3.5 does not know this field.

    const std::string hash = std::to_string(response->hash());
    JsonObject json;
    json.Add("endpoint", name).Add("hash", std::uint64_t{response->hash()});
    json.Add("revision", std::int64_t{response->header().revision()});
    json.Add("compact_revision", std::int64_t{response->compact_revision()});
    report.Add(
        {.cells = {name, hash},
         .simple = absl::StrCat(name, ", ", hash),
         .fields = EtcdFields(response->header()) + FieldLine("Endpoint", GoQuoted(name)) + FieldLine("Hash", hash),
         .etcd_json = NamedJson(name, "HashKV", *response),
         .json = json.Line()});
  }
  const int exit = report.Finish(0);
  if (exit != 0 || failure.ok()) return exit;
  return call.as_etcdctl ? ReportRpcError(failure) : kExitRefused;
}

int ShowEndpointHashKv(Invocation& call) {
  return WithEndpointClients(call, ReportHashes);
}

// One member after another, so that the others keep serving at full speed.
int DefragmentEach(const Invocation& call, const std::vector<EndpointClient>& endpoints) {
  int exit = 0;
  for (const auto& [name, client] : endpoints) {
    const Status status = client->Defragment().status();
    JsonObject json;
    json.Add("endpoint", name).Add("done", status.ok());
    if (status.ok()) {
      PrintResult(call, json, "Finished defragmenting etcd member[" + name + "]");
      continue;
    }

    exit = kExitError;
    if (call.connection.json) {
      PrintLine(json.Add("error", status.message()).Line());
    } else {
      PrintErrorLine(absl::StrCat("Failed to defragment etcd member[", name, "] (", ErrorWords(call, status), ")"));
    }
  }
  return exit;
}

int PrintAlarms(const Invocation& call, const Result<etcdserverpb::AlarmResponse>& response) {
  const bool simple = FormatOf(call.connection) == Format::kSimple;
  return PrintResponse(call, response, [&](const etcdserverpb::AlarmResponse& list) {
    for (const etcdserverpb::AlarmMember& alarm : list.alarms()) {
      const std::string type(etcdserverpb::AlarmType_Name(alarm.alarm()));
      PrintResult(call, JsonObject().AddHex("member", alarm.memberid()).Add("alarm", type),
                  simple ? absl::StrCat("memberID:", alarm.memberid(), " alarm:", type, " ")
                         : absl::StrCat(Hex(alarm.memberid()), " ", type));
    }
  });
}

int ListAlarms(Invocation& call) {
  return WithClient(
      call, [&](client::EtcdClient& client) { return PrintAlarms(call, client.Alarm(etcdserverpb::AlarmRequest())); });
}

// Returns the alarms that were disarmed. Stops at the first request that fails.
Result<etcdserverpb::AlarmResponse> DisarmAll(client::EtcdClient& client) {
  ASSIGN_OR_RETURN(const etcdserverpb::AlarmResponse active, client.Alarm(etcdserverpb::AlarmRequest()));
  etcdserverpb::AlarmResponse disarmed;
  for (const etcdserverpb::AlarmMember& alarm : active.alarms()) {
    etcdserverpb::AlarmRequest request;
    request.set_action(etcdserverpb::AlarmRequest::DEACTIVATE);
    request.set_memberid(alarm.memberid());
    request.set_alarm(alarm.alarm());
    ASSIGN_OR_RETURN(const etcdserverpb::AlarmResponse response, client.Alarm(request));
    disarmed.mutable_alarms()->MergeFrom(response.alarms());
  }
  return disarmed;
}

int DisarmAlarms(Invocation& call) {
  return WithClient(call, [&](client::EtcdClient& client) { return PrintAlarms(call, DisarmAll(client)); });
}

}  // namespace

int Defragment(Invocation& call) {
  return WithEndpointClients(call, DefragmentEach);
}

std::vector<SharedCommand> EndpointCommands() {
  const std::vector<Flag> cluster = {kClusterFlag};
  const std::vector<Flag> wait = {
      {"wait", FlagType::kTime, "0s", "keep trying for this long, for example while a node starts"}};
  const std::vector<Flag> revision = {{"rev", FlagType::kInt, "0", "hash up to this revision; 0 = all"}};
  return {
      {"endpoint", "", "<subcommand>", "Query each endpoint individually", nullptr, "", cluster},
      {"endpoint health", "", "", "Check that each endpoint serves a linearizable read and has no alarm",
       ShowEndpointHealth, "", wait},
      {"endpoint status", "", "", "Show each endpoint's version, leader, term, revision and size", ShowEndpointStatus},
      {"endpoint hashkv", "", "", "Show a hash of each endpoint's key history", ShowEndpointHashKv, "", revision},
      {"defrag", "", "", "Free the disk space of one space's compacted history now", Defragment, "", cluster},
      {"alarm", "", "<subcommand>", "List and disarm alarms. NOSPACE blocks writes until it is disarmed"},
      {"alarm list", "", "", "Show the active alarms", ListAlarms, "alarm list command accepts no arguments"},
      {"alarm disarm", "", "", "Clear all alarms. Free up space first, or they will be raised again", DisarmAlarms,
       "alarm disarm command accepts no arguments"}};
}

}  // namespace quorate::cli::etcdctl
