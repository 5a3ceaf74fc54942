// Builds health reports of imaginary clusters, for tests of the checks.
#pragma once

#include <string>
#include <vector>

#include "monitor/health/finding.h"
#include "monitor/health/health_report.h"

namespace quorate::server::health {

inline constexpr std::int64_t kTestNow = 1'800'000'000;  // Unix time in seconds.

// Returns the reports of a healthy cluster. The members are n1, n2, ... with ids 1, 2, ..., each on its own machine. n1
// is the leader.
inline std::vector<HealthReport> HealthyMembers(int count) {
  std::vector<MemberStatus> members;
  std::vector<HealthReport> reports;
  for (int n = 1; n <= count; ++n) {
    members.push_back({ReplicaId(n), Concat("n", n), Concat("http://n", n, ":2380"), Concat("http://n", n, ":2379"),
                       true, true, false, ""});
    HealthReport& report = reports.emplace_back();
    report.cluster = ClusterId(7);
    report.id = ReplicaId(n);
    report.name = report.machine = Concat("n", n);
    report.data_dir = Concat("/data/n", n);
    report.version = "1.0";
    report.wall_ms = kTestNow * 1000;
    report.uptime_seconds = 100;
    report.leader = ReplicaId(1);
    report.revision = 50;
    report.quota_bytes = 1000;
    report.disk = {std::int64_t{8} << 30, std::int64_t{9} << 30};
    report.open_files_max = 65'536;
    report.connections_max = 1000;
  }
  for (HealthReport& report : reports) report.members = members;
  return reports;
}

// Partitions the first `count` members from the rest. They keep n1 as their leader only if they are a majority.
inline void PartitionAfter(std::size_t count, std::vector<HealthReport>* reports) {
  for (HealthReport& report : *reports) {
    for (MemberStatus& peer : report.members) peer.reachable = (peer.id.value <= count) == (report.id.value <= count);
    if (report.id.value > count || 2 * count <= reports->size()) report.leader = {};
  }
}

// Summarizes findings, as in "critical quorum, warning member-down n2".
inline std::string Headings(const Findings& findings) {
  std::string text;
  for (const Finding& finding : findings) {
    text += Concat(text.empty() ? "" : ", ", SeverityName(finding.severity), " ", CheckName(finding.check),
                   finding.member.empty() ? "" : " ", finding.member);
  }
  return text;
}

// Returns the commands of the finding's remedies, each followed by a semicolon.
inline std::string CommandsOf(const Finding& finding) {
  std::string text;
  for (const Remedy& remedy : finding.fixes) text += remedy.command.empty() ? "" : remedy.command + ";";
  return text;
}

}  // namespace quorate::server::health
