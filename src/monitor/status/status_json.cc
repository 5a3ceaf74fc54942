#include "monitor/status/status_json.h"

#include <boost/json/src.hpp>

#include "consensus/core.h"
#include "coord/space/space_table.h"
#include "monitor/health/diagnosis.h"
#include "monitor/report/metrics.h"
#include "node/config/admin_access.h"

namespace quorate::server {
namespace {

namespace json = boost::json;

json::value IdText(ReplicaId id) {
  return json::value(std::to_string(id.value));
}

json::array Texts(const std::vector<std::string>& texts) {
  json::array out;
  for (const std::string& text : texts) out.emplace_back(text);
  return out;
}

json::array Members(const StatusSources& sources, const health::HealthReport& own) {
  json::array out;
  for (const coord::MemberInfo& member : sources.backend.members()) {
    out.push_back(json::object{{"id", IdText(member.id)},
                               {"name", member.name},
                               {"learner", member.learner},
                               {"linked", member.id != own.id && own.CanReach(member.id)},
                               {"client_urls", Texts(member.client_urls)},
                               {"peer_urls", Texts(member.peer_urls)}});
  }
  return out;
}

json::object Verdict(const health::ClusterHealth& picture, const health::Findings& of_spaces) {
  health::Findings findings = health::Diagnose(picture);
  findings.insert(findings.end(), of_spaces.begin(), of_spaces.end());
  health::SortWorstFirst(&findings);
  if (picture.best_report().in_pod) health::AdaptRemediesToPods(&findings);
  json::array all;
  for (const health::Finding& finding : findings) {
    json::array mend;
    for (const health::Remedy& remedy : finding.fixes)
      mend.push_back(json::object{{"text", remedy.text}, {"command", remedy.command}});
    all.push_back(json::object{{"severity", SeverityName(finding.severity)},
                               {"check", CheckName(finding.check)},
                               {"member", finding.member},
                               {"what", finding.message},
                               {"details", Texts(finding.details)},
                               {"mend", std::move(mend)}});
  }
  return {{"verdict", VerdictOf(findings)}, {"summary", picture.Summary()}, {"findings", std::move(all)}};
}

json::array Alarms(const coord::Machine& machine) {
  json::array out;
  for (const coord::Alarm& alarm : machine.alarms()) {
    const char* type = alarm.type == coord::AlarmType::kNoSpace ? "NOSPACE" : "CORRUPT";
    out.push_back(json::object{{"member_id", IdText(alarm.member)}, {"type", type}});
  }
  return out;
}

// Null while nobody recovers.
json::value Transactions(RecoveryReport& recovery) {
  const txn::RecoveryReport& report = recovery.Refresh();
  if (report.reporter.empty()) return nullptr;
  json::array databases;
  for (const txn::DatabaseSummary& line : report.databases) {
    databases.push_back(json::object{{"name", line.name},
                                     {"prepared", line.prepared},
                                     {"for_people", line.needs_operator},
                                     {"missing", line.missing},
                                     {"trouble", line.problem}});
  }
  return json::object{{"by", report.reporter},
                      {"oldest_seconds", recovery.OldestPreparedAgeSeconds()},
                      {"databases", std::move(databases)}};
}

json::object Seconds(const TrafficMeter& traffic, std::optional<GroupId> space) {
  const auto line = [seconds = traffic.Seconds(space)](auto of) {
    json::array values;
    for (const TrafficHistory::Second& second : seconds) values.emplace_back(of(second));
    return values;
  };
  return {{"writes", line([](const auto& second) { return second.writes.succeeded; })},
          {"reads", line([](const auto& second) { return second.reads.succeeded; })},
          {"write_p50_us", line([](const auto& second) { return second.writes.p50_us; })},
          {"write_p99_us", line([](const auto& second) { return second.writes.p99_us; })},
          {"read_p50_us", line([](const auto& second) { return second.reads.p50_us; })},
          {"read_p99_us", line([](const auto& second) { return second.reads.p99_us; })},
          {"watches", line([](const auto& second) { return second.watches; })},
          {"failed", line([](const auto& second) { return second.failed; })}};
}

}  // namespace

std::string TrafficJson(const TrafficMeter& traffic, std::optional<GroupId> space) {
  return json::serialize(Seconds(traffic, space));
}

std::optional<std::string> StatusJson(const StatusSources& sources, const ThreadCounters& reactors,
                                      std::uint64_t now_ns, const std::optional<std::string>& space) {
  const coord::ClusterView view = sources.backend.cluster();
  coord::Machine& machine = sources.backend.machine();
  std::optional<GroupId> group;
  if (space == coord::kDefaultSpace) {
    group = coord::kSystemGroup;
  } else if (space) {
    const coord::Space* row = machine.spaces().FindByName(*space);
    if (row == nullptr) return std::nullopt;
    group = row->group;
  }
  const std::vector<health::HealthReport> vitals = sources.pulse.AllReports();
  const json::object status{
      {"name", sources.config.name},
      {"gateway", AdminServesGateway(sources.config)},
      {"feature_level", machine.feature_level()},
      {"protocol", consensus::ProtocolName(sources.config.protocol)},
      {"member_id", IdText(view.self)},
      {"leader_id", IdText(view.leader)},
      {"learner", view.self_is_learner},
      {"term", view.term},
      {"commit_index", view.commit.value},
      {"applied_index", view.applied.value},
      {"revision", machine.revision()},
      {"compact_revision", machine.compact_revision()},
      {"keys", machine.stats().keyspace.live_keys},
      {"size_bytes", machine.size_bytes()},
      {"size_in_use_bytes", machine.size_in_use_bytes()},
      {"watches", machine.watches().size()},
      {"leases", machine.lease_count()},
      {"connections", reactors.TotalMetrics().connections_open},
      {"resident_bytes", ResidentBytes()},
      {"uptime_seconds", (now_ns - sources.began_ns) / 1'000'000'000},
      {"members", Members(sources, vitals.front())},
      {"health", Verdict(health::ClusterHealth(vitals), sources.space_findings())},
      {"spaces", vitals.front().spaces},
      {"alarms", Alarms(machine)},
      {"transactions", Transactions(sources.recovery)},
      {"seconds", Seconds(sources.traffic, group)},
      {"space", space ? json::value(*space) : json::value()},
  };
  return json::serialize(status);
}

}  // namespace quorate::server
