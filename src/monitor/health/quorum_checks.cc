// Implements CheckQuorum(): a missing leader, missing members, and broken links between members.
#include <algorithm>
#include <utility>

#include "monitor/health/diagnosis.h"

namespace quorate::server::health {
namespace {

bool HasExpiredPeerCertificate(const HealthReport& member) {
  return std::any_of(member.certificates.begin(), member.certificates.end(), [&](const Certificate& certificate) {
    return certificate.flag.starts_with("--peer") && certificate.problem.empty() &&
           certificate.not_after <= member.wall_ms / 1000;
  });
}

bool AnyPeerHas(const ClusterHealth& cluster, bool (*is_problem)(const std::string&)) {
  return std::ranges::any_of(cluster.reports(), [&](const HealthReport& member) {
    return std::ranges::any_of(member.members,
                               [&](const MemberStatus& peer) { return !peer.reachable && is_problem(peer.problem); });
  });
}

bool HasTlsFailure(const ClusterHealth& cluster) {
  return std::ranges::any_of(cluster.reports(), HasExpiredPeerCertificate) || AnyPeerHas(cluster, IsTlsProblem);
}

// Returns text such as " (http://10.0.0.2:2380: connection refused)".
std::string FormatUrlAndProblem(const MemberStatus& peer) {
  if (peer.peer_url.empty()) return peer.problem.empty() ? "" : Concat(" (", peer.problem, ")");
  return Concat(" (", peer.peer_url, peer.problem.empty() ? "" : ": ", peer.problem, ")");
}

Remedy PeerTlsRemedy() {
  return {
      "Fix the members' peer certificates: each must be unexpired, name its host, and be signed by a CA in every "
      "--peer-trusted-ca-file. The logs give the reason (docs/guide/troubleshoot.md). New files are loaded without a "
      "restart"};
}

Remedy ConfigurationRemedy() {
  return {
      "A running member rejects the connection, and its log says what to correct: compare --initial-cluster, "
      "--cluster-token, --protocol and the versions (docs/guide/troubleshoot.md)"};
}

Remedy BrokenLinkRemedy(const ClusterHealth& cluster) {
  if (HasTlsFailure(cluster)) return PeerTlsRemedy();
  if (AnyPeerHas(cluster, IsConfigurationProblem)) return ConfigurationRemedy();
  return {"Repair the network between their peer ports, in both directions: check routes, firewalls and DNS"};
}

Finding MissingMemberFinding(const ClusterHealth& cluster, const MemberStatus& peer) {
  const std::string name = cluster.NameOf(peer.id);
  const bool has_leader = static_cast<bool>(cluster.best_report().leader);
  if (peer.rolled_back) {
    return {
        Severity::kWarning,
        Check::kReplaced,
        name,
        Concat(name,
               " came back with an older copy of its disk or a truncated log, and cannot take part under its old id"),
        {{"Leave it running: it rejoins automatically as a new member as soon as the others have a majority "
          "without it"}}};
  }
  if (peer.problem == kRunsEtcdProblem) {
    return {Severity::kWarning,
            Check::kMemberDown,
            name,
            Concat(name, " still runs etcd: it receives no writes, and the cluster tolerates one failure fewer"),
            {{"Stop etcd there, and start Quorate as etcd with the same flags and data directory"}}};
  }
  if (peer.name.empty()) {
    return {Severity::kWarning,
            Check::kReplaced,
            name,
            Concat("member ", name, " was added or replaced another member, and has not started",
                   FormatUrlAndProblem(peer)),
            {{"Start it there. If `quorate join` has not prepared it, use an empty directory and --join"},
             {"If it is not wanted", Concat("quorate member remove ", name)}}};
  }

  const bool is_tls_failure = IsTlsProblem(peer.problem) || HasExpiredPeerCertificate(cluster.best_report());
  Finding finding{Severity::kWarning, Check::kMemberDown, name, Concat(name, " does not answer the others"), {}};
  if (peer.silent_ms >= 0) finding.message += Concat(", last seen ", FormatSeconds(peer.silent_ms / 1000), " ago");
  finding.message += FormatUrlAndProblem(peer);
  if (has_leader && peer.is_voter &&
      cluster.best_report().ReachableVoterCount() == cluster.best_report().VoterCount() / 2 + 1) {
    finding.message += "; one more failure stops the cluster";
  }
  if (is_tls_failure) {
    finding.fixes = {PeerTlsRemedy()};
    return finding;
  }
  finding.fixes = {
      {"Start it. If it does not start, read its log and run this on its machine", "quorate doctor --data-dir DIR"}};
  if (peer.problem == kSilentPeerProblem)
    finding.fixes = {{"Check whether its process or machine is frozen, or the network drops all packets"}};
  if (IsConfigurationProblem(peer.problem)) finding.fixes = {ConfigurationRemedy()};
  if (has_leader) finding.fixes.push_back(ReplaceRemedy("If its machine or disk is gone", name));
  return finding;
}

// Reports running members that cannot reach each other. Each pair is listed once.
void CheckLinks(const ClusterHealth& cluster, Findings* out) {
  std::string broken_links;
  for (const HealthReport& member : cluster.reports()) {
    std::vector<std::string> unreachable;
    for (const MemberStatus& peer : member.members) {
      const HealthReport* other = cluster.FindReport(peer.id);
      if (peer.reachable || other == nullptr) continue;
      if (other > &member || other->CanReach(member.id)) unreachable.push_back(other->name + FormatUrlAndProblem(peer));
    }
    if (!unreachable.empty())
      broken_links += Concat(broken_links.empty() ? "" : "; ", member.name, " cannot reach ", FormatNames(unreachable));
  }
  if (broken_links.empty()) return;
  const bool has_leader = static_cast<bool>(cluster.best_report().leader);
  Finding finding{has_leader ? Severity::kWarning : Severity::kCritical,
                  Check::kSplit,
                  "",
                  Concat(has_leader ? "members are running but cut off from each other: "
                                    : "the members are split, and nothing is written: ",
                         broken_links),
                  {BrokenLinkRemedy(cluster)}};
  if (!has_leader)
    finding.fixes.push_back(
        {"The cluster then resumes automatically. Do not recover or replace any member: nothing is lost "
         "(docs/guide/drills.md)"});
  out->push_back(std::move(finding));
}

// Names the member with the most complete log. A member that has lost data may still have more than the intact ones.
Remedy RecoverFromBestLogRemedy(const ClusterHealth& cluster, const std::vector<MemberStatus>& down_voters) {
  const auto log_end = [](const auto& member) { return std::pair(member.log_term, member.log_index); };
  const HealthReport* intact = &cluster.best_report();
  for (const HealthReport& member : cluster.reports()) {
    if (log_end(member) > log_end(*intact)) intact = &member;
  }
  const MemberStatus& damaged = *std::ranges::max_element(down_voters, {}, log_end);
  const bool is_damaged_best = log_end(damaged) > log_end(*intact);

  const bool has_choice = cluster.reports().size() > 1 || damaged.log_index != 0;
  Remedy remedy = RecoverRemedy(
      Concat("Only if they are permanently lost: stop ", is_damaged_best ? cluster.NameOf(damaged.id) : intact->name,
             has_choice ? ", which is the most up to date," : ""),
      is_damaged_best ? damaged.data_dir : intact->data_dir);
  if (has_choice && intact->spaces > 0)
    remedy.text += ". Only `default` was compared: first compare the other spaces with --dry-run on each member";
  if (is_damaged_best) remedy.command += " --accept-data-loss";
  return remedy;
}

Finding NoQuorumFinding(const ClusterHealth& cluster, const std::vector<MemberStatus>& down_voters) {
  const HealthReport& best = cluster.best_report();
  const std::int64_t needed = best.VoterCount() / 2 + 1;
  const std::int64_t up = best.VoterCount() - std::ssize(down_voters);
  Finding finding{Severity::kCritical,
                  Check::kQuorum,
                  "",
                  Concat("no quorum for ", FormatSeconds(best.leaderless_seconds), ", nothing is written: ", up, " of ",
                         best.VoterCount(), " voters ", up == 1 ? "is" : "are", " up, ", needed, " are needed"),
                  {}};
  if (HasTlsFailure(cluster)) {
    finding.fixes = {PeerTlsRemedy()};  // A member that fails the handshake is running, so do not advise recovery.
    return finding;
  }
  if (AnyPeerHas(cluster, IsConfigurationProblem)) finding.fixes.push_back(ConfigurationRemedy());
  std::vector<std::string> names;
  for (const MemberStatus& peer : down_voters) {
    if (!peer.rolled_back) names.push_back(cluster.NameOf(peer.id));
  }
  if (std::ssize(names) >= needed - up) {
    finding.fixes.push_back(
        {Concat("Bring back ", std::ssize(names) > needed - up ? Concat(needed - up, " of ") : "", FormatNames(names),
                ": the cluster then resumes automatically, and nothing is lost")});
    finding.fixes.push_back(
        {"A network partition looks the same from here: check on their machines whether they are running, and never "
         "recover on both sides"});
  }
  const auto is_running_standby = [&cluster](const MemberStatus& peer) {
    return peer.role == "standby" && cluster.IsUp(peer.id);
  };
  if (up == 0 && std::ranges::any_of(best.members, is_running_standby)) {
    finding.fixes.push_back(
        {"Only if their site is lost: promote one standby; the newest writes may be missing (docs/guide/sites.md)",
         "quorate standby promote --endpoints STANDBY"});
    return finding;
  }
  if (!down_voters.empty()) finding.fixes.push_back(RecoverFromBestLogRemedy(cluster, down_voters));
  return finding;
}

}  // namespace

void CheckQuorum(const ClusterHealth& cluster, Findings* out) {
  const HealthReport& best = cluster.best_report();
  std::vector<MemberStatus> down_voters;
  for (const MemberStatus& peer : best.members) {
    const std::string name = cluster.NameOf(peer.id);
    if (!cluster.IsUp(peer.id)) {
      out->push_back(MissingMemberFinding(cluster, peer));
      if (peer.is_voter) down_voters.push_back(peer);
    } else if (!peer.is_voter && !peer.NeverVotes()) {
      out->push_back(
          {Severity::kNote,
           Check::kBehind,
           name,
           Concat(name, " is a learner and has no vote"),
           {{"A new member becomes a voter when it has caught up. If it was added with --learner, promote it",
             Concat("quorate member promote ", ShellQuote(name))}}});
    }
  }
  for (const HealthReport& member : cluster.reports()) {
    if (!best.leader || best.FindMember(member.id) != nullptr) continue;
    out->push_back({Severity::kWarning,
                    Check::kReplaced,
                    member.name,
                    Concat(member.name, " is still running, but was removed or replaced"),
                    {{"Stop it, and take it out of the clients' endpoints"}}});
  }
  if (!best.leader && 2 * std::ssize(down_voters) >= best.VoterCount())
    return out->push_back(NoQuorumFinding(cluster, down_voters));
  const std::size_t before = out->size();
  CheckLinks(cluster, out);
  if (best.leader || out->size() > before) return;
  out->push_back(
      {Severity::kCritical,
       Check::kQuorum,
       "",
       Concat("no leader for ", FormatSeconds(best.leaderless_seconds), ", though a majority is up and connected"),
       {{"Check again in a moment. If this persists, the disks or the network are too slow for --election-timeout: "
         "raise it on all members"}}});
}

}  // namespace quorate::server::health
