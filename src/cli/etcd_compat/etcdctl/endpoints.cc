// Implements `etcdctl endpoint` and `etcdctl defrag`. Each endpoint is queried separately, and appears in the output as
// the user wrote it.
#include <chrono>
#include <cstdio>
#include <functional>
#include <future>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "base/quantities.h"
#include "cli/data/endpoint_print.h"
#include "cli/etcd_compat/etcdctl/commands.h"
#include "cli/etcd_compat/etcdctl/show.h"
#include "toolkit/fields.h"
#include "toolkit/go_text.h"
#include "toolkit/json.h"

namespace quorate::cli::etcdctl {
namespace {

// Returns the configured endpoints, or with --cluster the client URLs of all members.
Result<std::vector<std::string>> TargetEndpoints(const Invocation& call) {
  std::vector<std::string> endpoints;
  if (!call.flags.GetBool("cluster")) {
    for (const std::string_view endpoint : SplitList(call.connection.endpoints)) endpoints.emplace_back(endpoint);
    return endpoints;
  }
  ASSIGN_OR_RETURN(const std::unique_ptr<client::EtcdClient> client, MakeClient(call.connection));
  const auto members = client->MemberList(etcdserverpb::MemberListRequest());
  if (!members.ok()) {
    return Status::InvalidArgument("failed to fetch endpoints from etcd cluster member list: " +
                                   EtcdctlWords(members.status()));
  }
  for (const etcdserverpb::Member& member : members->members()) {
    endpoints.insert(endpoints.end(), member.clienturls().begin(), member.clienturls().end());
  }
  return endpoints;
}

template <class Response>
struct EndpointResponse {
  std::string endpoint;
  Result<Response> response;
};

// Runs `query` against each target endpoint, sequentially.
template <class Response>
Result<std::vector<EndpointResponse<Response>>> QueryEndpoints(
    Invocation& call, const std::function<Result<Response>(client::EtcdClient& client)>& query) {
  ASSIGN_OR_RETURN(const std::vector<std::string> endpoints, TargetEndpoints(call));
  std::vector<EndpointResponse<Response>> responses;
  for (const std::string& endpoint : endpoints) {
    ConnectionArguments connection = call.connection;
    connection.endpoints = endpoint;
    ASSIGN_OR_RETURN(const std::unique_ptr<client::EtcdClient> client, MakeClient(connection));
    responses.push_back({endpoint, query(*client)});
  }
  return responses;
}

struct EndpointHealth {
  std::string endpoint;
  std::string took;
  std::string error;
};

// Returns an empty string if a linearizable read succeeds and no alarm is active. A read that is denied for lack of
// permission also counts as healthy.
std::string FindHealthProblem(client::EtcdClient& client) {
  etcdserverpb::RangeRequest request;
  request.set_key("health");
  const Status read = client.Range(request).status();
  if (read.code() == StatusCode::kPermissionDenied) return "";
  if (!read.ok()) return EtcdctlWords(read);
  const auto alarms = client.Alarm(etcdserverpb::AlarmRequest());
  if (!alarms.ok()) return "Unable to fetch the alarm list";
  std::string active;
  for (const auto& alarm : alarms->alarms()) active += etcdserverpb::AlarmType_Name(alarm.alarm()) + " ";
  return active.empty() ? "" : "Active Alarm(s): " + active;
}

EndpointHealth CheckEndpointHealth(ConnectionArguments arguments, const std::string& endpoint) {
  arguments.endpoints = endpoint;
  const auto start = std::chrono::steady_clock::now();
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  const std::string error = client.ok() ? FindHealthProblem(**client) : client.status().message();
  return {endpoint, FormatGoDuration(std::chrono::nanoseconds(std::chrono::steady_clock::now() - start).count()),
          error};
}

std::string HealthJson(const EndpointHealth& health) {
  JsonObject line;
  line.Add("endpoint", health.endpoint).Add("health", health.error.empty()).Add("took", health.took);
  if (!health.error.empty()) line.Add("error", health.error);
  return line.Line();
}

void PrintHealth(const EndpointHealth& health) {
  if (health.error.empty()) {
    PrintLine(health.endpoint + " is healthy: successfully committed proposal: took = " + health.took);
    return;
  }
  std::fflush(stdout);
  std::fprintf(stderr, "%s is unhealthy: failed to commit proposal: %s\n", health.endpoint.c_str(),
               health.error.c_str());
}

int PrintHealthResults(const std::string& format, const std::vector<EndpointHealth>& results) {
  std::vector<std::vector<std::string>> rows;
  std::vector<std::string> json;
  for (const EndpointHealth& health : results) {
    const std::string healthy = health.error.empty() ? "true" : "false";
    rows.push_back({health.endpoint, healthy, health.took, health.error});
    json.push_back(HealthJson(health));
    if (format == "simple") PrintHealth(health);
    if (format == "fields") {
      PrintLine(FieldLine("Endpoint", GoQuoted(health.endpoint)) + FieldLine("Health", healthy) +
                FieldLine("Took", health.took) + FieldLine("Error", health.error));
    }
  }
  if (format == "protobuf") return FailUnsupportedFormat(format);
  if (format == "table") PrintTable({"endpoint", "health", "took", "error"}, rows);
  if (format == "json") PrintLine("[" + absl::StrJoin(json, ",") + "]");
  return 0;
}

// Returns for example {"Endpoint":"...","Status":{...}}.
std::string NamedJson(const std::string& endpoint, const char* field_name, const google::protobuf::Message& response) {
  return "{\"Endpoint\":" + JsonString(endpoint) + ",\"" + field_name + "\":" + EtcdJson(response) + "}";
}

// etcdctl 3.5 does not know these fields, so it does not print them.
etcdserverpb::StatusResponse StripEtcd36Fields(etcdserverpb::StatusResponse status) {
  status.clear_storageversion();
  status.clear_dbsizequota();
  status.clear_downgradeinfo();
  return status;
}

}  // namespace

int ShowEndpointHealth(Invocation& call) {
  if (const int exit = ReadConnectionFlags(call); exit != 0) return exit;
  const Result<std::vector<std::string>> endpoints = TargetEndpoints(call);
  if (!endpoints.ok()) return ReportError(kExitError, endpoints.status().message());
  std::vector<std::future<EndpointHealth>> futures;
  for (const std::string& endpoint : *endpoints) {
    futures.push_back(std::async(std::launch::async, CheckEndpointHealth, call.connection, endpoint));
  }
  std::vector<EndpointHealth> results;
  bool healthy = true;
  for (std::future<EndpointHealth>& pending : futures) {
    results.push_back(pending.get());
    healthy = healthy && results.back().error.empty();
  }
  const int exit = PrintHealthResults(call.connection.write_out, results);
  return exit != 0 || healthy ? exit : ReportError(kExitError, "unhealthy cluster");
}

int ShowEndpointStatus(Invocation& call) {
  if (const int exit = ReadConnectionFlags(call); exit != 0) return exit;
  const auto responses = QueryEndpoints<etcdserverpb::StatusResponse>(
      call, [](client::EtcdClient& client) { return client.MemberStatus(); });
  if (!responses.ok()) return ReportError(kExitError, responses.status().message());
  const std::string& format = call.connection.write_out;
  std::vector<std::vector<std::string>> rows;
  std::vector<std::string> json;
  int exit = 0;
  for (const auto& [endpoint, response] : *responses) {
    if (!response.ok()) {
      std::fflush(stdout);
      std::fprintf(stderr, "Failed to get the status of endpoint %s (%s)\n", endpoint.c_str(),
                   EtcdctlWords(response.status()).c_str());
      exit = kExitError;
      continue;
    }
    rows.push_back(StatusRow(endpoint, *response));
    json.push_back(NamedJson(endpoint, "Status", StripEtcd36Fields(*response)));
    if (format == "simple") PrintLine(absl::StrJoin(rows.back(), ", "));
    if (format == "fields") PrintLine(StatusFields(endpoint, *response));
  }
  if (format == "protobuf") return FailUnsupportedFormat(format);
  if (format == "json") PrintLine("[" + absl::StrJoin(json, ",") + "]");
  if (format == "table") {
    PrintTable({"endpoint", "ID", "version", "db size", "is leader", "is learner", "raft term", "raft index",
                "raft applied index", "errors"},
               rows);
  }
  return exit;
}

int ShowEndpointHashKv(Invocation& call) {
  if (const int exit = ReadConnectionFlags(call); exit != 0) return exit;
  const auto responses = QueryEndpoints<etcdserverpb::HashKVResponse>(call, [&](client::EtcdClient& client) {
    etcdserverpb::HashKVRequest request;
    request.set_revision(call.flags.GetInt("rev"));
    Result<etcdserverpb::HashKVResponse> hash = client.HashKv(request);
    if (hash.ok()) hash->clear_hash_revision();  // etcdctl 3.5 does not know this field.
    return hash;
  });
  if (!responses.ok()) return ReportError(kExitError, responses.status().message());
  const std::string& format = call.connection.write_out;
  std::vector<std::vector<std::string>> rows;
  std::vector<std::string> json;
  Status failure;
  for (const auto& [endpoint, response] : *responses) {
    if (!response.ok()) {
      failure = response.status();
      std::fflush(stdout);
      std::fprintf(stderr, "Failed to get the hash of endpoint %s (%s)\n", endpoint.c_str(),
                   EtcdctlWords(failure).c_str());
      continue;
    }
    rows.push_back({endpoint, std::to_string(response->hash())});
    json.push_back(NamedJson(endpoint, "HashKV", *response));
    if (format == "simple") PrintLine(absl::StrJoin(rows.back(), ", "));
    if (format == "fields") {
      PrintLine(EtcdFields(response->header()) + FieldLine("Endpoint", GoQuoted(endpoint)) +
                FieldLine("Hash", rows.back()[1]));
    }
  }
  if (format == "protobuf") return FailUnsupportedFormat(format);
  if (format == "json") PrintLine("[" + absl::StrJoin(json, ",") + "]");
  if (format == "table") PrintTable({"endpoint", "hash"}, rows);
  return failure.ok() ? 0 : ReportRpcError(failure);
}

int Defragment(Invocation& call) {
  if (!call.flags.GetString("data-dir").empty()) return DefragmentDirectory(call);
  if (const int exit = ReadConnectionFlags(call); exit != 0) return exit;
  const auto responses = QueryEndpoints<etcdserverpb::DefragmentResponse>(
      call, [](client::EtcdClient& client) { return client.Defragment(); });
  if (!responses.ok()) return ReportError(kExitError, responses.status().message());
  int exit = 0;
  for (const auto& [endpoint, response] : *responses) {
    if (response.ok()) {
      PrintLine("Finished defragmenting etcd member[" + endpoint + "]");
      continue;
    }
    exit = kExitError;
    std::fflush(stdout);
    std::fprintf(stderr, "Failed to defragment etcd member[%s] (%s)\n", endpoint.c_str(),
                 EtcdctlWords(response.status()).c_str());
  }
  return exit;
}

}  // namespace quorate::cli::etcdctl
