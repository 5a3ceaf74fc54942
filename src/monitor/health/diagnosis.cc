#include "monitor/health/diagnosis.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/hex.h"

namespace quorate::server::health {

ClusterHealth::ClusterHealth(std::vector<HealthReport> reports) : reports_(std::move(reports)) {
  // Disregard a leader that is unreachable or has lost its quorum. Consensus needs an election timeout to notice this.
  for (HealthReport& report : reports_) {
    const MemberStatus* leader = report.FindMember(report.leader);
    const bool lost_quorum = report.leader == report.id && 2 * report.ReachableVoterCount() <= report.VoterCount();
    if (lost_quorum || (leader != nullptr && !leader->reachable)) report.leader = {};
  }
  // Only voters notice that the quorum is lost, so a member without a vote is believed last.
  const auto rank = [](const HealthReport& candidate) {
    const MemberStatus* self = candidate.FindMember(candidate.id);
    const bool never_votes = self != nullptr && self->NeverVotes();
    return std::tuple(!never_votes, candidate.leader ? candidate.term : -1, candidate.leader == candidate.id,
                      candidate.commit);
  };
  std::stable_sort(reports_.begin(), reports_.end(), [&](const HealthReport& a, const HealthReport& b) {
    return rank(a) != rank(b) ? rank(a) > rank(b) : a.name < b.name;
  });
}

const HealthReport* ClusterHealth::FindReport(ReplicaId member) const {
  const auto found =
      std::find_if(reports_.begin(), reports_.end(), [&](const HealthReport& report) { return report.id == member; });
  return found == reports_.end() ? nullptr : &*found;
}

bool ClusterHealth::IsUp(ReplicaId member) const {
  return std::any_of(reports_.begin(), reports_.end(),
                     [&](const HealthReport& report) { return report.id == member || report.CanReach(member); });
}

std::string ClusterHealth::NameOf(ReplicaId member) const {
  if (const HealthReport* report = FindReport(member)) return report->name;
  if (const MemberStatus* peer = best_report().FindMember(member); peer != nullptr && !peer->name.empty())
    return peer->name;
  return Hex(member.value);
}

bool ClusterHealth::IsLocalCluster() const {
  return best_report().members.size() > 1 &&
         std::all_of(reports_.begin(), reports_.end(), [](const HealthReport& report) { return report.on_localhost; });
}

std::string ClusterHealth::Summary() const {
  const std::vector<MemberStatus>& members = best_report().members;
  if (members.size() == 1 && best_report().leader) return Concat(best_report().name, " is up, the only member");
  const auto up =
      std::count_if(members.begin(), members.end(), [this](const MemberStatus& peer) { return IsUp(peer.id); });
  return Concat(best_report().leader ? NameOf(best_report().leader) : "nobody", " leads, ", up, " of ", members.size(),
                " members ", up == 1 ? "is" : "are", " up", IsLocalCluster() ? " (a trial on one machine)" : "");
}

Findings Diagnose(const ClusterHealth& cluster, std::int64_t backup_age_seconds) {
  Findings findings;
  CheckQuorum(cluster, &findings);
  for (const HealthReport& member : cluster.reports()) CheckMember(member, &findings);
  CheckIntegrity(cluster, &findings);
  CheckCluster(cluster, backup_age_seconds, &findings);
  CheckRoundTrips(cluster, &findings);
  std::vector<MemberAccess> access_reports;
  for (const HealthReport& member : cluster.reports()) access_reports.push_back({member.name, &member.access});
  for (Finding& finding : CheckAccess(access_reports)) findings.push_back(std::move(finding));
  SortWorstFirst(&findings);
  return findings;
}

Remedy ReplaceRemedy(const std::string& condition, const std::string& name) {
  return {Concat(condition, ", replace the member and start the new one with an empty data directory"),
          Concat("quorate member replace ", ShellQuote(name, "NAME"))};
}

Remedy RecoverRemedy(const std::string& condition, const std::string& data_dir) {
  return {Concat(condition,
                 " and start a new cluster from its data; the newest writes may be missing (docs/guide/drills.md)"),
          Concat("quorate recover --data-dir ", ShellQuote(data_dir, "DIR"))};
}

Remedy BackupRemedy(const std::string& folder) {
  return {"Keep this running on a machine that hosts no member (docs/guide/backups.md)",
          Concat("quorate snapshot save --to ", ShellQuote(folder, "FOLDER"), " --every 1h --keep 24")};
}

}  // namespace quorate::server::health
