#include "monitor/health/diagnosis.h"

#include <algorithm>
#include <charconv>
#include <tuple>
#include <utility>

namespace quorate::server::health {

ClusterHealth::ClusterHealth(std::vector<HealthReport> reports) : reports_(std::move(reports)) {
  for (HealthReport& one : reports_) {  // a protocol takes an election's time to notice these
    const MemberStatus* leader = one.FindMember(one.leader);
    const bool deserted = one.leader == one.id && 2 * one.VotersReached() <= one.Voters();
    if (deserted || (leader != nullptr && !leader->reached)) one.leader = {};
  }
  const auto weight = [](const HealthReport& of) {
    return std::tuple(of.leader ? of.term : -1, of.leader == of.id, of.commit);
  };
  std::stable_sort(reports_.begin(), reports_.end(), [&](const HealthReport& a, const HealthReport& b) {
    return weight(a) != weight(b) ? weight(a) > weight(b) : a.name < b.name;
  });
}

const HealthReport* ClusterHealth::Of(ReplicaId member) const {
  const auto found = std::find_if(reports_.begin(), reports_.end(), [&](const HealthReport& one) { return one.id == member; });
  return found == reports_.end() ? nullptr : &*found;
}

bool ClusterHealth::Runs(ReplicaId member) const {
  return std::any_of(reports_.begin(), reports_.end(),
                     [&](const HealthReport& one) { return one.id == member || one.Reaches(member); });
}

std::string ClusterHealth::NameOf(ReplicaId member) const {
  if (const HealthReport* own = Of(member)) return own->name;
  if (const MemberStatus* peer = best().FindMember(member); peer != nullptr && !peer->name.empty()) return peer->name;
  char hex[16];
  return {hex, std::to_chars(hex, hex + sizeof hex, member.value, 16).ptr};
}

bool ClusterHealth::IsTrial() const {
  return best().members.size() > 1 &&
         std::all_of(reports_.begin(), reports_.end(), [](const HealthReport& one) { return one.on_localhost; });
}

std::string ClusterHealth::Summary() const {
  const std::vector<MemberStatus>& members = best().members;
  if (members.size() == 1 && best().leader) return Concat(best().name, " is up, the only member");
  const auto up = std::count_if(members.begin(), members.end(), [this](const MemberStatus& peer) { return Runs(peer.id); });
  return Concat(best().leader ? NameOf(best().leader) : "nobody", " leads, ", up, " of ", members.size(), " members ",
             up == 1 ? "is" : "are", " up", IsTrial() ? " (a trial on one machine)" : "");
}

Findings Diagnose(const ClusterHealth& cluster, std::int64_t backup_age_seconds) {
  Findings findings;
  CheckQuorum(cluster, &findings);
  for (const HealthReport& member : cluster.reports()) CheckMember(member, &findings);
  CheckIntegrity(cluster, &findings);
  CheckCluster(cluster, backup_age_seconds, &findings);
  std::vector<MemberAccess> reports;
  for (const HealthReport& member : cluster.reports()) reports.push_back({member.name, &member.access});
  for (Finding& finding : CheckAccess(reports)) findings.push_back(std::move(finding));
  SortWorstFirst(&findings);
  return findings;
}

Remedy ReplaceRemedy(const std::string& when, const std::string& name) {
  return {Concat(when, ", give its place to a new member and start that with an empty directory"),
          Concat("quorate member replace ", ShellWord(name, "NAME"))};
}

Remedy RecoverRemedy(const std::string& when, const std::string& data_dir) {
  return {Concat(when, " and begin a new cluster from what it has; the newest writes may be missing (docs/drills.md)"),
          Concat("quorate recover --data-dir ", ShellWord(data_dir))};
}

Remedy BackupRemedy(const std::string& folder) {
  return {"Keep this running on another machine than the members' (docs/operate.md)",
          Concat("quorate snapshot save --to ", ShellWord(folder, "FOLDER"), " --every 1h --keep 24")};
}

}  // namespace quorate::server::health
