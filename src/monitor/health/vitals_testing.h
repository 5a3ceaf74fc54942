// Vitals of made-up clusters, for the tests of those who judge them.
#pragma once

#include <string>
#include <vector>

#include "monitor/health/finding.h"
#include "monitor/health/vitals.h"

namespace quorate::server::health {

inline constexpr std::int64_t kTestNow = 1'800'000'000;  // seconds since 1970

// n1 with id 1 and so on, each on its own machine; n1 leads, and nothing is wrong.
inline std::vector<HealthReport> HealthyMembers(int count) {
  std::vector<MemberStatus> members;
  std::vector<HealthReport> all;
  for (int n = 1; n <= count; ++n) {
    members.push_back(
        {ReplicaId(n), Concat("n", n), Concat("http://n", n, ":2380"), Concat("http://n", n, ":2379"), true, true, false, ""});
    HealthReport& one = all.emplace_back();
    one.cluster = ClusterId(7);
    one.id = ReplicaId(n);
    one.name = one.machine = Concat("n", n);
    one.data_dir = Concat("/data/n", n);
    one.version = "1.0";
    one.wall_ms = kTestNow * 1000;
    one.uptime_seconds = 100;
    one.leader = ReplicaId(1);
    one.revision = 50;
    one.quota_bytes = 1000;
    one.disk = {std::int64_t{8} << 30, std::int64_t{9} << 30};
    one.open_files_max = 65'536;
    one.connections_max = 1000;
  }
  for (HealthReport& one : all) one.members = members;
  return all;
}

// The first `count` and the rest do not reach each other; only a majority keeps n1 as its leader.
inline void SplitAfter(std::size_t count, std::vector<HealthReport>* all) {
  for (HealthReport& one : *all) {
    for (MemberStatus& peer : one.members) peer.reached = (peer.id.value <= count) == (one.id.value <= count);
    if (one.id.value > count || 2 * count <= all->size()) one.leader = {};
  }
}

// "critical quorum, warning member-down n2"
inline std::string Headings(const Findings& findings) {
  std::string text;
  for (const Finding& one : findings) {
    text += Concat(text.empty() ? "" : ", ", SeverityName(one.severity), " ", CheckName(one.check),
                one.member.empty() ? "" : " ", one.member);
  }
  return text;
}

// Each with a semicolon behind it.
inline std::string CommandsOf(const Finding& finding) {
  std::string text;
  for (const Remedy& remedy : finding.fixes) text += remedy.command.empty() ? "" : remedy.command + ";";
  return text;
}

}  // namespace quorate::server::health
