// `quorate status`: every endpoint asked for itself, side by side.
#include "cli/admin/status.h"

#include <absl/strings/str_join.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/admin/commands.h"
#include "cli/common/connection_flags.h"
#include "monitor/health/diagnosis.h"
#include "quorate/spaces.pb.h"
#include "toolkit/blocking_http.h"
#include "toolkit/connection.h"
#include "toolkit/connection_report.h"
#include "toolkit/json.h"
#include "toolkit/program_name.h"
#include "toolkit/table.h"

namespace quorate::cli {
namespace {

struct Report {
  client::Endpoint endpoint;
  std::unique_ptr<client::EtcdClient> client;
  Status failure;  // why there is no status
  etcdserverpb::StatusResponse status;
  std::optional<etcdserverpb::HashKVResponse> hash;
  Status hash_failure;
  std::string build;                                     // its version of Quorate; empty for an etcd
  std::vector<std::pair<std::string, double>> reactors;  // and the share of the last second that each was busy
  std::vector<server::health::HealthReport> vitals;  // Its own first, then those of its peers. Empty if it gives none.
  std::optional<v1::Contents> contents;              // Unset for etcd.
};

struct ContentColumn {
  const char* title;
  const char* json_key;
  std::uint64_t (v1::Contents::*count)() const;
};
constexpr ContentColumn kContentColumns[] = {{"KEYS", "keys", &v1::Contents::keys},
                                             {"ZNODES", "znodes", &v1::Contents::znodes},
                                             {"CONSUL KEYS", "consul_keys", &v1::Contents::consul_keys},
                                             {"SERVICES", "consul_services", &v1::Contents::consul_services},
                                             {"LOCKS", "locks", &v1::Contents::locks}};

// A member that refuses the request has answered. A login is a write, so a full disk also causes a refusal.
std::string FailureWord(const Report& report) {
  const StatusCode code = report.failure.code();
  const bool refused = code == StatusCode::kUnauthenticated || code == StatusCode::kPermissionDenied ||
                       code == StatusCode::kInvalidArgument || code == StatusCode::kResourceExhausted;
  return report.client != nullptr && refused ? "refusing the request" : "unreachable";
}

// /version says it beside what etcd has there.
std::string AskBuild(const client::Endpoint& endpoint) {
  const std::string answer = HttpGet(endpoint, "/version").value_or("");
  const std::string name = "\"quorate\":\"";
  const std::size_t at = answer.find(name);
  if (at == std::string::npos) return "";
  const std::size_t begin = at + name.size();
  return answer.substr(begin, answer.find('"', begin) - begin);
}

std::vector<std::pair<std::string, double>> AskReactors(const client::Endpoint& endpoint) {
  const std::string metrics = HttpGet(endpoint, "/metrics").value_or("");
  const std::string before = "\nquorate_reactor_busy_ratio{reactor=\"";
  std::vector<std::pair<std::string, double>> reactors;
  for (std::size_t at = metrics.find(before); at != std::string::npos; at = metrics.find(before, at)) {
    at += before.size();
    const std::size_t end = metrics.find("\"}", at);
    if (end == std::string::npos) break;
    const double busy = std::strtod(metrics.c_str() + end + 2, nullptr);
    if (busy >= 0 && busy <= 1) reactors.emplace_back(metrics.substr(at, end - at), busy);
  }
  return reactors;
}

std::vector<server::health::HealthReport> AskVitals(const client::Endpoint& endpoint) {
  const std::string answer = HttpGet(endpoint, "/vitals").value_or("");
  return server::health::DecodeHealthReports(answer).value_or(std::vector<server::health::HealthReport>());
}

Report AskStatus(const client::Endpoint& endpoint, const ConnectionArguments& arguments) {
  Report report;
  report.endpoint = endpoint;
  const Result<client::ClientOptions> options = OptionsOf(arguments);
  if (!options.ok()) {
    report.failure = options.status();
    return report;
  }
  report.client = std::make_unique<client::EtcdClient>(std::vector<client::Endpoint>{endpoint}, *options);
  Result<etcdserverpb::StatusResponse> status = report.client->MemberStatus();
  if (status.ok()) {
    report.status = *std::move(status);
    if (const Result<v1::Contents> contents = FetchContents(*report.client); contents.ok()) report.contents = *contents;
    report.build = AskBuild(endpoint);
    if (report.build.empty()) return report;
    report.reactors = AskReactors(endpoint);
    report.vitals = AskVitals(endpoint);
  } else {
    report.failure = status.status();
  }
  return report;
}

// Hashes are compared at one revision that all have: the smallest of those reported.
void AskHashes(std::vector<Report>* reports) {
  std::int64_t revision = 0;
  for (const Report& report : *reports) {
    if (!report.failure.ok()) continue;
    const std::int64_t here = report.status.header().revision();
    revision = revision == 0 ? here : std::min(revision, here);
  }
  for (Report& report : *reports) {
    if (!report.failure.ok()) continue;
    etcdserverpb::HashKVRequest request;
    request.set_revision(revision);
    Result<etcdserverpb::HashKVResponse> hash = report.client->HashKv(request);
    if (hash.ok()) {
      hash->set_hash_revision(revision);
      report.hash = *std::move(hash);
    } else {
      report.hash_failure = hash.status();
    }
  }
}

// Member ids and their names; empty when nobody answers.
std::map<std::uint64_t, std::string> AskNames(const std::vector<Report>& reports) {
  std::map<std::uint64_t, std::string> names;
  for (const Report& report : reports) {
    if (!report.failure.ok()) continue;
    const Result<etcdserverpb::MemberListResponse> members =
        report.client->MemberList(etcdserverpb::MemberListRequest());  // this member's own view: needs no leader
    if (!members.ok()) continue;
    for (const etcdserverpb::Member& member : members->members()) names[member.id()] = member.name();
    break;
  }
  return names;
}

// True unless two members, compacted alike, have different content at the same revision.
bool HashesAgree(const std::vector<Report>& reports) {
  std::map<std::int64_t, std::uint32_t> by_compaction;
  for (const Report& report : reports) {
    if (!report.hash) continue;
    const auto [found, added] = by_compaction.emplace(report.hash->compact_revision(), report.hash->hash());
    if (!added && found->second != report.hash->hash()) return false;
  }
  return true;
}

// The members compare the whole state of every space among themselves. A quarantined member may not answer, but its
// peers pass its report on.
server::health::Findings Divergences(const std::vector<Report>& reports) {
  std::map<ReplicaId, server::health::HealthReport> by_member;
  for (const Report& report : reports) {
    for (const server::health::HealthReport& vitals : report.vitals) by_member.emplace(vitals.id, vitals);
    if (!report.vitals.empty()) by_member[report.vitals.front().id] = report.vitals.front();
  }
  server::health::Findings findings;
  std::vector<server::health::HealthReport> all;
  all.reserve(by_member.size());
  for (auto& [id, vitals] : by_member) all.push_back(std::move(vitals));
  if (!all.empty()) server::health::CheckIntegrity(server::health::ClusterHealth(std::move(all)), &findings);
  return findings;
}

std::string_view StateVerdict(const Report& report) {
  if (report.vitals.empty()) return "unknown";
  const server::health::Integrity& integrity = report.vitals.front().integrity;
  if (integrity.quarantined > 0) return "quarantined";
  if (integrity.differing > 0) return "differs";
  if (report.vitals.front().members.size() == 1) return "alone";
  const bool in_contact = report.status.leader() != 0;  // Otherwise the last comparison may be old.
  return in_contact && integrity.agreed_index > 0 ? "agrees" : "unknown";
}

void PrintJson(const Report& report, const std::map<std::uint64_t, std::string>& names) {
  JsonObject line;
  line.Add("endpoint", report.endpoint.ToString()).Add("reachable", report.failure.ok());
  if (!report.failure.ok()) {
    line.Add("error", report.failure.message());
  } else {
    const etcdserverpb::StatusResponse& status = report.status;
    const auto name = names.find(status.header().member_id());
    line.Add("name", name == names.end() ? std::string_view() : std::string_view(name->second));
    line.AddHex("id", status.header().member_id()).AddHex("cluster_id", status.header().cluster_id());
    line.Add("version", status.version()).AddHex("leader", status.leader());
    line.Add("is_leader", status.leader() == status.header().member_id());
    line.Add("learner", status.islearner()).Add("term", std::uint64_t{status.raftterm()});
    line.Add("revision", std::int64_t{status.header().revision()});
    line.Add("commit_index", std::uint64_t{status.raftindex()});
    line.Add("applied_index", std::uint64_t{status.raftappliedindex()});
    line.Add("db_size_bytes", std::int64_t{status.dbsize()}).Add("db_quota_bytes", std::int64_t{status.dbsizequota()});
    if (report.hash) {
      line.AddHex("hash", report.hash->hash()).Add("hash_revision", std::int64_t{report.hash->hash_revision()});
      line.Add("compact_revision", std::int64_t{report.hash->compact_revision()});
    }
    line.Add("state", StateVerdict(report));
    line.Add("state_agreed_index", report.vitals.empty() ? 0 : report.vitals.front().integrity.agreed_index);
    line.Add("quorate_version", report.build);
    std::vector<JsonObject> reactors;
    for (const auto& [reactor, busy] : report.reactors)
      reactors.emplace_back().AddBytes("name", reactor).Add("busy", busy);
    line.Add("reactors", reactors);
    line.Add("errors", std::vector<std::string>(status.errors().begin(), status.errors().end()));
    for (const ContentColumn& column : kContentColumns) {
      if (report.contents) line.Add(column.json_key, (*report.contents.*column.count)());
    }
  }
  std::puts(line.Line().c_str());
}

std::string Size(std::int64_t bytes) {
  char text[32];
  if (bytes >= 10 * 1024 * 1024) {
    std::snprintf(text, sizeof text, "%lld MiB", static_cast<long long>(bytes / (1024 * 1024)));
  } else if (bytes < 10 * 1024) {
    std::snprintf(text, sizeof text, "%lld B", static_cast<long long>(bytes));
  } else {
    std::snprintf(text, sizeof text, "%lld KiB", static_cast<long long>(bytes / 1024));
  }
  return text;
}

// "40/71/68": home first.
std::string Busy(const Report& report) {
  std::string text;
  for (const auto& [name, busy] : report.reactors) {
    text.append(text.empty() ? "" : "/").append(std::to_string(static_cast<int>(100 * busy)));
  }
  return text.empty() ? "?" : text;
}

std::vector<std::string> Row(const Report& report, const std::map<std::uint64_t, std::string>& names) {
  const auto name_of = [&](std::uint64_t id) {
    const auto found = names.find(id);
    return found == names.end() || found->second.empty() ? Hex(id) : found->second;
  };
  const etcdserverpb::StatusResponse& status = report.status;
  const std::uint64_t self = status.header().member_id();
  std::string leader = status.leader() == 0 ? "none" : name_of(status.leader());
  if (status.leader() == self) leader += " (this)";
  if (status.islearner()) leader += " (this learns)";
  std::string hash = "?";
  if (report.hash) hash = Hex(report.hash->hash()) + "@" + std::to_string(report.hash->hash_revision());
  std::vector<std::string> row{
      report.endpoint.ToString(),
      name_of(self),
      Hex(self),
      status.version(),
      leader,
      std::to_string(status.raftterm()),
      std::to_string(status.header().revision()),
      std::to_string(status.raftindex()) + "/" + std::to_string(status.raftappliedindex()),
      Size(status.dbsize()) + (status.dbsizequota() > 0 ? " of " + Size(status.dbsizequota()) : ""),
      hash,
      report.build.empty() ? "none" : report.build,
      Busy(report),
      std::string(StateVerdict(report))};
  for (const ContentColumn& column : kContentColumns)
    row.push_back(report.contents ? std::to_string((*report.contents.*column.count)()) : "?");
  return row;
}

// With users and without a leader, the login times out, so running members look unreachable.
void ExplainTotalFailure(const std::vector<Report>& reports, const ConnectionArguments& arguments) {
  if (reports.empty() || std::ranges::any_of(reports, [](const Report& report) { return report.failure.ok(); })) return;
  const bool timed_out = std::ranges::any_of(
      reports, [](const Report& report) { return report.failure.code() == StatusCode::kDeadlineExceeded; });
  const std::string advice =
      timed_out ? DiagnoseConnectionFailure({arguments}) : AdviceForError(reports.front().failure, {arguments});
  std::fputs(WithProgramName(advice).c_str(), stderr);
}

int RunStatusOfCluster(ConnectionArguments arguments) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("status", client.status().message());

  const Result<etcdserverpb::MemberListResponse> list = (*client)->MemberList(etcdserverpb::MemberListRequest());
  const Status selected = list.ok() ? UseAllMembers(*list, &arguments) : list.status();
  return selected.ok() ? RunStatus(arguments) : Fail("status", selected);
}

}  // namespace

Result<v1::Contents> FetchContents(client::EtcdClient& client) {
  v1::Contents contents;
  RETURN_IF_ERROR(
      client.Invoke("/quorate.v1.Spaces/Count", v1::CountRequest(), &contents, client::EtcdClient::Effect::kRead));
  return contents;
}

Status UseAllMembers(const etcdserverpb::MemberListResponse& list, ConnectionArguments* arguments) {
  std::vector<std::string> urls;
  for (const etcdserverpb::Member& member : list.members())
    urls.insert(urls.end(), member.clienturls().begin(), member.clienturls().end());
  if (urls.empty())
    return Status::FailedPrecondition("the member list has no addresses: name the nodes by --endpoints");

  arguments->endpoints = absl::StrJoin(urls, ",");
  return Status::Ok();
}

int RunStatus(const ConnectionArguments& arguments) {
  const Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments);
  if (!endpoints.ok()) return FailToRun("status", endpoints.status().message());
  std::vector<Report> reports;
  for (const client::Endpoint& endpoint : *endpoints) reports.push_back(AskStatus(endpoint, arguments));
  AskHashes(&reports);
  const std::map<std::uint64_t, std::string> names = AskNames(reports);
  std::vector<std::string> titles{"ENDPOINT",       "NAME",    "ID",       "VERSION", "LEADER", "TERM", "REVISION",
                                  "COMMIT/APPLIED", "DB SIZE", "HASH@REV", "QUORATE", "BUSY%",  "STATE"};
  for (const ContentColumn& column : kContentColumns) titles.emplace_back(column.title);
  Table table(std::move(titles));
  bool good = true;
  for (const Report& report : reports) {
    good = good && report.failure.ok();
    if (arguments.json) {
      PrintJson(report, names);
    } else if (report.failure.ok()) {
      table.Add(Row(report, names));
    } else {
      table.Add({report.endpoint.ToString(), FailureWord(report)});
    }
  }
  if (!arguments.json) std::fputs(table.Text().c_str(), stdout);
  std::fflush(stdout);
  for (const Report& report : reports) {
    if (!report.failure.ok()) {
      std::fprintf(stderr, "quorate status: %s is %s: %s\n", report.endpoint.ToString().c_str(),
                   FailureWord(report).c_str(), report.failure.message().c_str());
    }
    for (const std::string& error : report.status.errors()) {
      std::fprintf(stderr, "quorate status: %s says: %s\n", report.endpoint.ToString().c_str(), error.c_str());
    }
    if (!report.hash_failure.ok()) {
      std::fprintf(stderr, "quorate status: %s gives no hash: %s\n", report.endpoint.ToString().c_str(),
                   report.hash_failure.message().c_str());
    }
  }
  ExplainTotalFailure(reports, arguments);
  if (!HashesAgree(reports)) {
    std::fprintf(stderr, "quorate status: the members hold different content at the same revision\n");
    good = false;
  }
  for (const server::health::Finding& finding : Divergences(reports)) {
    std::fprintf(stderr, "quorate status: %s\n", finding.message.c_str());
    good = false;
  }
  return good ? kExitGood : kExitRefused;
}

void AddStatus(CLI::App& app, Action* action) {
  auto arguments = std::make_shared<ConnectionArguments>();
  CLI::App* status = app.add_subcommand("status", "Show the status of all endpoints in one table.");
  AddConnectionOptions(*status, arguments.get());
  AddDataDirOption(*status, arguments.get());
  auto whole_cluster = std::make_shared<bool>();
  status->add_flag("--cluster", *whole_cluster, "show all members of the cluster, not only the endpoints");
  status->footer(
      "COMMIT/APPLIED are log positions.\n"
      "HASH@REV is the hash of the etcd keys at a revision that all members have.\n"
      "STATE is the result of the members' own comparison of all data in all spaces,\n"
      "which runs every second.\n"
      "VERSION is the etcd version that a member reports. QUORATE is its own version.\n"
      "BUSY% is each thread's load in the last second: the main thread, then the worker\n"
      "threads (--reactors).\n"
      "KEYS to LOCKS count the etcd keys, znodes, Consul keys, Consul service instances\n"
      "and held locks in the space (--space).\n"
      "Exit status is 1 if an endpoint is unreachable or members hold different data.\n"
      "Examples:\n"
      "  quorate status --cluster\n"
      "  quorate status --json | jq -r 'select(.is_leader) | .endpoint'");
  status->callback([arguments, action, whole_cluster] {
    *action = [arguments, whole_cluster] {
      return *whole_cluster ? RunStatusOfCluster(*arguments) : RunStatus(*arguments);
    };
  });
}

}  // namespace quorate::cli
