// Who leads, who is missing, and who does not reach whom. See diagnosis.h.
#include <algorithm>
#include <utility>

#include "monitor/health/diagnosis.h"

namespace quorate::server::health {
namespace {

bool IsAboutTls(const std::string& problem) {
  return problem.find("certificate") != std::string::npos || problem.find("TLS") != std::string::npos;
}

bool HasEndedForPeers(const HealthReport& member) {
  return std::any_of(member.certificates.begin(), member.certificates.end(), [&](const Certificate& one) {
    return one.flag.starts_with("--peer") && one.problem.empty() && one.ends <= member.wall_ms / 1000;
  });
}

bool FailsInTls(const ClusterHealth& cluster) {
  const auto refused = [](const MemberStatus& peer) { return IsAboutTls(peer.problem); };
  return std::any_of(cluster.reports().begin(), cluster.reports().end(), [&](const HealthReport& member) {
    return HasEndedForPeers(member) || std::any_of(member.members.begin(), member.members.end(), refused);
  });
}

// " (http://10.0.0.2:2380: connection refused)"
std::string WhereAndWhy(const MemberStatus& peer) {
  if (peer.peer_url.empty()) return "";
  return Concat(" (", peer.peer_url, peer.problem.empty() ? "" : ": ", peer.problem, ")");
}

Remedy RenewRemedy() {
  return {"Mend the members' certificates (docs/troubleshoot.md); new files are taken up without a restart"};
}

Finding Missing(const ClusterHealth& cluster, const MemberStatus& peer) {
  const std::string name = cluster.NameOf(peer.id);
  const bool led = static_cast<bool>(cluster.best().leader);
  if (peer.rolled_back) {
    return {Severity::kWarning,
            Check::kReplaced,
            name,
            Concat(name, " came back with an older copy of its disk or an empty one, and does not count under its old id"),
            {{"Leave it running: it joins anew by itself as soon as the others have a majority without it"}}};
  }
  if (peer.name.empty()) {
    return {Severity::kWarning,
            Check::kReplaced,
            name,
            Concat("member ", name, " was added or took another's place, and has not started", WhereAndWhy(peer)),
            {{"Start it there with an empty directory and --join"},
             {"If it is not wanted", Concat("quorate member remove ", name)}}};
  }
  Finding found{Severity::kWarning, Check::kMemberDown, name, Concat(name, " does not answer the others"), {}};
  if (peer.silent_ms >= 0) found.what += Concat(", last heard ", FormatSeconds(peer.silent_ms / 1000), " ago");
  found.what += WhereAndWhy(peer);
  if (led && peer.votes && cluster.best().VotersReached() == cluster.best().Voters() / 2 + 1) {
    found.what += "; one more loss stops the cluster";
  }
  if (IsAboutTls(peer.problem) || HasEndedForPeers(cluster.best())) {
    found.fixes = {RenewRemedy()};
    return found;
  }
  found.fixes = {
      {"Start it. If it does not start, read its log and ask on its machine", "quorate doctor --data-dir DIR"}};
  if (peer.problem == kSaysNothing)
    found.fixes = {{"Its process or machine stands still, or the network drops everything: look there"}};
  if (led) found.fixes.push_back(ReplaceRemedy("If its machine or disk is gone", name));
  return found;
}

// Members that run and have no link; each pair once.
void CheckLinks(const ClusterHealth& cluster, Findings* out) {
  std::string gaps;
  for (const HealthReport& member : cluster.reports()) {
    std::vector<std::string> missed;
    for (const MemberStatus& peer : member.members) {
      const HealthReport* other = cluster.Of(peer.id);
      if (peer.reached || other == nullptr) continue;
      if (other > &member || other->Reaches(member.id)) missed.push_back(other->name + WhereAndWhy(peer));
    }
    if (!missed.empty()) gaps += Concat(gaps.empty() ? "" : "; ", member.name, " does not reach ", FormatNames(missed));
  }
  if (gaps.empty()) return;
  const bool led = static_cast<bool>(cluster.best().leader);
  Finding found{
      led ? Severity::kWarning : Severity::kCritical,
      Check::kSplit,
      "",
      Concat(led ? "members run and are cut off from each other: " : "the members are split, and nothing is written: ",
          gaps),
      {FailsInTls(cluster) ? RenewRemedy()
                           : Remedy{"Mend the network between their peer ports, both ways: routes, firewalls, names"}}};
  if (!led)
    found.fixes.push_back(
        {"They then go on by themselves. Do not recover or replace any: nothing is lost (docs/drills.md)"});
  out->push_back(std::move(found));
}

Finding NoMajority(const ClusterHealth& cluster, const std::vector<MemberStatus>& away) {
  const HealthReport& best = cluster.best();
  const std::int64_t needed = best.Voters() / 2 + 1;
  const std::int64_t up = best.Voters() - std::ssize(away);
  Finding found{Severity::kCritical,
                Check::kQuorum,
                "",
                Concat("no quorum for ", FormatSeconds(best.leaderless_seconds), ", nothing is written: ", up, " of ",
                    best.Voters(), " voters ", up == 1 ? "is" : "are", " up, ", needed, " are needed"),
                {}};
  if (FailsInTls(cluster)) {
    found.fixes = {RenewRemedy()};  // who fails in a handshake is there
    return found;
  }
  std::vector<std::string> names;
  for (const MemberStatus& peer : away) {
    if (!peer.rolled_back) names.push_back(cluster.NameOf(peer.id));
  }
  if (std::ssize(names) >= needed - up) {
    found.fixes.push_back({Concat("Bring back ", std::ssize(names) > needed - up ? Concat(needed - up, " of ") : "",
                              FormatNames(names), ": the cluster then goes on by itself, and nothing is lost")});
    found.fixes.push_back(
        {"From here a split network looks the same: see on their machines whether they run, and never recover on both "
         "sides"});
  }
  found.fixes.push_back(
      RecoverRemedy(Concat("Only if they are lost for good: stop ", best.name, up > 1 ? ", which has come furthest," : ""),
                    best.data_dir));
  return found;
}

}  // namespace

void CheckQuorum(const ClusterHealth& cluster, Findings* out) {
  const HealthReport& best = cluster.best();
  std::vector<MemberStatus> away;  // of the voters
  for (const MemberStatus& peer : best.members) {
    const std::string name = cluster.NameOf(peer.id);
    if (!cluster.Runs(peer.id)) {
      out->push_back(Missing(cluster, peer));
      if (peer.votes) away.push_back(peer);
    } else if (!peer.votes) {
      out->push_back({Severity::kNote,
                      Check::kBehind,
                      name,
                      Concat(name, " learns and has no vote"),
                      {{"A new member gets one when it has caught up; one that was added with --learner by",
                        Concat("quorate member promote ", ShellWord(name))}}});
    }
  }
  for (const HealthReport& member : cluster.reports()) {
    if (!best.leader || best.FindMember(member.id) != nullptr) continue;
    out->push_back({Severity::kWarning,
                    Check::kReplaced,
                    member.name,
                    Concat(member.name, " still runs, but was removed or replaced"),
                    {{"Stop it, and take it out of the clients' endpoints"}}});
  }
  if (!best.leader && 2 * std::ssize(away) >= best.Voters()) return out->push_back(NoMajority(cluster, away));
  const std::size_t before = out->size();
  CheckLinks(cluster, out);
  if (best.leader || out->size() > before) return;
  out->push_back(
      {Severity::kCritical,
       Check::kQuorum,
       "",
       Concat("no leader for ", FormatSeconds(best.leaderless_seconds), ", though a majority is up and linked"),
       {{"Ask again in a moment. If it lasts, disks or links are too slow for --election-timeout: raise it on all"}}});
}

}  // namespace quorate::server::health
