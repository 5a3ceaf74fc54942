// Implements CheckCluster(): quota and alarms, backups, transactions, clocks, versions and member placement.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/text.h"
#include "monitor/health/diagnosis.h"
#include "monitor/health/quota_advice.h"
#include "txn/sql/report.h"

namespace quorate::server::health {
namespace {

constexpr std::int64_t kUncompactedRevisions = 100'000;
constexpr std::int64_t kInDoubtSeconds = 60;
constexpr std::int64_t kClockSkewMaxMs = 1'000;
constexpr std::int64_t kSettledSeconds = 10;  // A new cluster has raised its feature level by then.

std::int64_t MaxOverMembers(const ClusterHealth& cluster, std::int64_t HealthReport::*field) {
  std::int64_t max = 0;
  for (const HealthReport& member : cluster.reports()) max = std::max(max, member.*field);
  return max;
}

void CheckData(const ClusterHealth& cluster, Findings* out) {
  const HealthReport& best = cluster.best_report();
  std::int64_t quota = 0;  // Each member has its own quota. The smallest one raises the alarm for all.
  for (const HealthReport& member : cluster.reports()) {
    if (member.quota_bytes > 0 && (quota == 0 || member.quota_bytes < quota)) quota = member.quota_bytes;
  }
  const auto history = best.size_bytes - best.in_use_bytes;  // Znodes and locks use revisions but leave no history.
  const QuotaUsage parts{.space = "",
                         .revision = best.revision,
                         .quota_bytes = quota,
                         .key_bytes = best.in_use_bytes - best.znode_bytes - best.consul_bytes,
                         .history_bytes = best.compact_revision < best.revision ? history : 0,
                         .znode_bytes = best.znode_bytes,
                         .consul_bytes = best.consul_bytes};
  const std::string usage =
      Concat("the keyspace uses ", FormatBytes(best.size_bytes), quota > 0 ? Concat(" of ", FormatBytes(quota)) : "");
  std::vector<Remedy> fixes = FreeQuotaRemedies(parts);
  if (best.alarm_no_space) {
    fixes.push_back(DisarmRemedy(parts));
    out->push_back({Severity::kCritical,
                    Check::kAlarm,
                    "",
                    Concat("writes are refused because of the NOSPACE alarm: ", usage),
                    fixes,
                    {},
                    "default"});
  } else if (parts.IsNearQuota(best.size_bytes)) {
    out->push_back({Severity::kWarning,
                    Check::kQuota,
                    "",
                    Concat("the quota is almost used up, and writes are refused when it is reached: ", usage),
                    fixes,
                    {},
                    "default"});
  }
  if (best.alarm_corrupt) {
    out->push_back({Severity::kCritical,
                    Check::kAlarm,
                    "",
                    "requests are refused because of the CORRUPT alarm",
                    {{"Compare the hashes of all members", "quorate status"},
                     ReplaceRemedy("If one differs", ""),
                     {"Then disarm the alarm", "quorate alarm disarm"}}});
  }
  const bool large_history =
      (best.revision >= kUncompactedRevisions && history > 0) || (quota > 0 && 4 * history > quota);
  if (large_history && best.compact_revision <= 0 && !best.auto_compaction) {
    out->push_back(
        {Severity::kWarning,
         Check::kCompaction,
         "",
         Concat("nothing was ever compacted: all ", best.revision, " revisions are kept and count towards the quota"),
         {CompactRemedy(parts), {"Start every member with --auto-compaction-retention 1h"}}});
  }
}

void CheckTransactions(const HealthReport& best, Findings* out) {
  if (best.in_doubt_seconds <= kInDoubtSeconds) return;
  out->push_back(
      {Severity::kWarning,
       Check::kTransactions,
       "",
       Concat("a database still holds the locks of a transaction that began ", FormatSeconds(best.in_doubt_seconds),
              " ago"),
       {{"The status page names the database; docs/guide/transactions.md explains what an operator may resolve",
         "quorate dtx ls"}}});
}

void CheckRecovery(const ClusterHealth& cluster, Findings* out) {
  for (const HealthReport& member : cluster.reports()) {
    if (member.recovery_problem.empty()) continue;
    out->push_back(
        {Severity::kWarning,
         Check::kTransactions,
         member.name,
         Concat(member.name, " has --databases, but cannot resolve abandoned transactions: ", member.recovery_problem),
         {{"Install quorate-drivers beside quorate, and read the log lines that begin with \"databases:\""}}});
  }
  // Only the members that hold a replica of a space know that space's problems.
  std::set<std::string> problems;
  for (const HealthReport& member : cluster.reports())
    problems.insert(member.database_problems.begin(), member.database_problems.end());
  for (const std::string& problem : problems) {
    if (problem.find(txn::kNeedsOperatorProblem) != std::string::npos) {
      out->push_back(
          {Severity::kWarning,
           Check::kTransactions,
           "",
           Concat("the database ", problem),
           {{"Decide it as docs/guide/transactions.md explains. To list them all, with --space for another space",
             "quorate dtx ls"}}});
      continue;
    }
    out->push_back({Severity::kWarning,
                    Check::kTransactions,
                    "",
                    Concat("recovery has a problem with the database ", problem),
                    {{"Fix the database, or correct the --databases file and restart the members; until then, prepared "
                      "branches may keep their locks"}}});
  }
}

void CheckOldSite(const ClusterHealth& cluster, Findings* out) {
  std::map<std::string, OldAddress> merged;
  for (const HealthReport& member : cluster.reports()) {
    for (const OldAddress& old : member.old_site.addresses) {
      if (old.address.empty() && old.fenced && old.problem.empty()) continue;  // Redacted addresses share one finding.
      OldAddress& known = merged[old.address];
      known.fenced = known.fenced || old.fenced;
      if (!old.problem.empty()) known.problem = old.problem;
    }
    if (!member.old_site.told_to_stop) continue;
    out->push_back(
        {Severity::kCritical,
         Check::kClusters,
         member.name,
         Concat(member.name,
                " is told that a promoted standby has replaced this cluster. It is not fenced, because no peer TLS "
                "authenticates the caller"),
         {{"If a standby was promoted, stop all nodes of this cluster, because both clusters grant the same locks"}}});
  }
  for (const auto& [address, old] : merged) {
    const std::string subject = address.empty() ? "some address (see the status page, or doctor --data-dir)" : address;
    const std::string forget = "quorate standby forget " + ShellQuote(address, "ADDRESS");
    if (!old.problem.empty()) {
      out->push_back({Severity::kCritical,
                      Check::kClusters,
                      "",
                      Concat("the old site is not fenced: ", subject, " ", old.problem),
                      {{"Stop that node, because its clients can take the same locks as this cluster's"},
                       {"If it is meant to run", forget}}});
    } else if (!old.fenced) {
      out->push_back({Severity::kNote,
                      Check::kClusters,
                      "",
                      Concat("nobody answers at ", subject,
                             " of the old site. Its node is down or fenced, or runs unfenced behind a partition"),
                      {{"The members keep calling it. If its machine will never return", forget}}});
    }
  }
}

void CheckBackup(const ClusterHealth& cluster, std::int64_t age_max, Findings* out) {
  const std::int64_t saved_ms = MaxOverMembers(cluster, &HealthReport::backup_ms);
  if (saved_ms == 0 && cluster.IsLocalCluster()) return;
  const std::int64_t age = saved_ms == 0 ? MaxOverMembers(cluster, &HealthReport::uptime_seconds)
                                         : (cluster.best_report().wall_ms - saved_ms) / 1000;
  if (age <= age_max) return;
  out->push_back({Severity::kWarning,
                  Check::kBackup,
                  "",
                  saved_ms == 0
                      ? Concat("no backup was saved in the ", FormatSeconds(age), " that the members have been running")
                      : Concat("the last backup was saved ", FormatSeconds(age), " ago"),
                  {BackupRemedy("")}});
}

void CheckClocks(const ClusterHealth& cluster, Findings* out) {
  std::set<std::string> ahead;
  std::set<std::string> behind;
  std::int64_t max_skew_ms = 0;
  for (const HealthReport& member : cluster.reports()) {
    for (const MemberStatus& peer : member.members) {
      if (!peer.reachable || peer.clock_ahead_ms < kClockSkewMaxMs) continue;
      ahead.insert(cluster.NameOf(peer.id));
      behind.insert(member.name);
      max_skew_ms = std::max(max_skew_ms, peer.clock_ahead_ms);
    }
  }
  if (ahead.empty()) return;
  out->push_back({Severity::kWarning,
                  Check::kClocks,
                  "",
                  Concat("clocks are ", FormatSeconds((max_skew_ms + 500) / 1000),
                         " apart: ", FormatNames({ahead.begin(), ahead.end()}), " ahead of ",
                         FormatNames({behind.begin(), behind.end()}),
                         ". This does not affect leases, but it affects certificates, JWTs and point-in-time restores"),
                  {{"On each machine", "timedatectl set-ntp true"}}});
}

void CheckVersions(const ClusterHealth& cluster, Findings* out) {
  const HealthReport& best = cluster.best_report();
  std::map<std::string, std::vector<std::string>> names_by_version;
  bool raise_pending = best.leader && best.uptime_seconds >= kSettledSeconds;
  for (const MemberStatus& peer : best.members) {
    const HealthReport* report = cluster.FindReport(peer.id);
    raise_pending = raise_pending && report != nullptr && report->feature_level_max > best.feature_level;
    if (report != nullptr) names_by_version[report->version].push_back(report->name);
  }
  if (names_by_version.size() > 1) {
    const std::int64_t seconds = MaxOverMembers(cluster, &HealthReport::mixed_versions_seconds);
    std::string list;
    for (const auto& [version, names] : names_by_version)
      list += Concat(list.empty() ? "" : "; ", version, " on ", FormatNames(names));
    out->push_back({seconds > kSecondsPerDay ? Severity::kWarning : Severity::kNote,
                    Check::kVersions,
                    "",
                    Concat("versions have been mixed for ", FormatSeconds(seconds), ": ", list),
                    {{"Upgrade the remaining members one at a time; before each one, run", "quorate upgrade check"}}});
  } else if (raise_pending) {
    out->push_back({Severity::kNote,
                    Check::kVersions,
                    "",
                    Concat("every member supports a higher feature level than ", best.feature_level,
                           ", but the cluster has not raised its level yet"),
                    {{"To see how long a downgrade remains possible", "quorate upgrade check"},
                     {"To raise the level now, which cannot be undone", "quorate upgrade finish"}}});
  }
}

void CheckLayout(const ClusterHealth& cluster, Findings* out) {
  const HealthReport& best = cluster.best_report();
  const std::int64_t voters = best.VoterCount();
  // If there is a learner, the number of voters is probably about to change.
  const std::int64_t read_replicas = std::ranges::count_if(best.members, &MemberStatus::NeverVotes);
  if (voters > 0 && voters % 2 == 0 && voters + read_replicas == std::ssize(best.members)) {
    out->push_back({Severity::kWarning,
                    Check::kEvenVoters,
                    "",
                    Concat(voters, " voters tolerate no more failures than ", voters - 1,
                           ", and an even network split stops both halves"),
                    {{"While all members are healthy, add one", "quorate member add NAME --peer HOST:PORT"},
                     {"Or remove one", "quorate member remove NAME"}}});
  }
  if (cluster.IsLocalCluster()) return;
  std::map<std::string, std::vector<std::string>> names_by_machine;
  for (const MemberStatus& peer : best.members) {
    const HealthReport* report = cluster.FindReport(peer.id);
    if (peer.is_voter && report != nullptr && !report->machine.empty())
      names_by_machine[report->machine].push_back(report->name);
  }
  for (const auto& [machine, names] : names_by_machine) {
    if (names.size() < 2 || 2 * std::ssize(names) < voters) continue;
    out->push_back({Severity::kWarning,
                    Check::kSameMachine,
                    "",
                    Concat(FormatNames(names), " run on one machine: if it fails, the cluster loses its majority"),
                    {{"Move them to machines of their own, one at a time",
                      Concat("quorate member replace ", ShellQuote(names.back()), " --peer HOST:PORT")}}});
  }
}

// Several members report the same checks, so each space counts with the highest numbers that were reported.
void CheckBlockedProbes(const ClusterHealth& cluster, Findings* out) {
  std::map<std::string, BlockedChecks> by_space;
  for (const HealthReport& member : cluster.reports()) {
    for (const BlockedChecks& blocked : member.blocked_checks) {
      BlockedChecks& highest = by_space[blocked.space];
      highest.not_run = std::max(highest.not_run, blocked.not_run);
      highest.refused = std::max(highest.refused, blocked.refused);
    }
  }
  for (const auto& [space, blocked] : by_space) {
    const std::string place = space == "default" ? "" : space.empty() ? " of a space" : " of space " + space;
    const auto add = [&](std::int64_t count, const char* cause, const char* fix) {
      if (count <= 0) return;
      out->push_back({Severity::kWarning,
                      Check::kCheckNetworks,
                      "",
                      Concat(count, count == 1 ? " Consul health check" : " Consul health checks", place, cause),
                      {{fix}, {"Or register the checks with an agent on the service's host", "quorate agent --help"}}});
    };
    add(blocked.not_run, " cannot run, because the members were started without --check-networks",
        "Restart the members with the networks of the services, such as --check-networks 10.0.0.0/8,127.0.0.1");
    add(blocked.refused, " cannot run, because the target is not in --check-networks",
        "Add the address in the check's output to --check-networks on all members");
  }
}

}  // namespace

void CheckCluster(const ClusterHealth& cluster, std::int64_t backup_age_seconds, Findings* out) {
  CheckData(cluster, out);
  CheckOldSite(cluster, out);
  CheckBackup(cluster, backup_age_seconds, out);
  CheckTransactions(cluster.best_report(), out);
  CheckRecovery(cluster, out);
  CheckClocks(cluster, out);
  CheckVersions(cluster, out);
  CheckLayout(cluster, out);
  CheckBlockedProbes(cluster, out);
  CheckSwitch(cluster, out);
}

}  // namespace quorate::server::health
