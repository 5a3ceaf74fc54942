#include "cli/admin/doctor/diagnose.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "cli/common/json.h"

namespace quorate::cli::doctor {
namespace {

using health::Check;
using health::ClusterHealth;
using health::Concat;
using health::Finding;
using health::Findings;
using health::Remedy;
using health::Severity;
using health::ShellQuote;

// Merges the health reports of one cluster, or returns nullopt if there are none. If the probes reached several
// clusters, it prefers one that has a leader, because after a recovery the others are leftovers of the old cluster.
std::optional<ClusterHealth> BuildClusterView(const std::vector<ProbeResult>& probes) {
  const health::HealthReport* reference = nullptr;
  for (const ProbeResult& probe : probes) {
    if (probe.reports.empty()) continue;
    if (reference == nullptr || (!reference->leader && probe.reports.front().leader))
      reference = &probe.reports.front();
  }
  if (reference == nullptr) return std::nullopt;
  std::map<ReplicaId, health::HealthReport> newest;
  for (const ProbeResult& probe : probes) {
    if (probe.reports.empty() || probe.reports.front().cluster != reference->cluster) continue;
    for (const health::HealthReport& relayed : probe.reports) newest.emplace(relayed.id, relayed);
    health::HealthReport self_report = probe.reports.front();
    // A client port withholds paths, addresses and the names of spaces. An admin port may have reported them already.
    if (self_report.data_dir.empty()) self_report.access = newest[self_report.id].access;
    newest[self_report.id] = self_report;
  }
  std::vector<health::HealthReport> reports;
  reports.reserve(newest.size());
  for (auto& [id, report] : newest) reports.push_back(std::move(report));
  return ClusterHealth(std::move(reports));
}

std::vector<Remedy> TlsRemedies(const ProbeResult& probe) {
  const Remedy use_admin_port{"A member's admin port answers without TLS; on its machine",
                              "quorate doctor --config FILE"};
  if (probe.error.find(" ended on ") != std::string::npos) {
    return {{"Put renewed files in the place of that member's --cert-file and --key-file; no restart is needed"},
            use_admin_port};
  }
  return {{"Name the CA, and a valid certificate if members ask for one (docs/guide/troubleshoot.md)",
           Concat("quorate doctor --endpoints ", ShellQuote("https" + probe.url.substr(probe.url.find(':'))),
                  " --cacert FILE --cert FILE --key FILE")},
          use_admin_port};
}

Finding UnreachableFinding(const ProbeResult& probe, Severity severity) {
  const auto make_finding = [&](const char* description, std::vector<Remedy> fixes) {
    return Finding{severity, Check::kUnreachable, "", Concat(probe.url, description, probe.error), std::move(fixes)};
  };
  switch (probe.kind) {
    case ProbeResult::Kind::kTlsError:
      return make_finding(" runs, but TLS with it fails: ", TlsRemedies(probe));
    case ProbeResult::Kind::kStarting:
      return make_finding(" does not serve yet: ",
                          {{"Wait; one that asks to be let in needs the others to have a leader"}});
    case ProbeResult::Kind::kUnknownServer:
      return make_finding(" is an etcd, an older Quorate or something else: ",
                          {{"The first two answer", "quorate status"}});
    default:
      return make_finding(" does not answer: ",
                          {{"Check the address and the way there, or name other members with --endpoints"},
                           {"On a member's machine, also while it does not run", "quorate doctor --data-dir DIR"}});
  }
}

// A member that fails TLS, or whose version is too old to send a health report, is running even if its peers consider
// it down. The majority may then still exist, so `quorate recover` must not be recommended.
void RemoveRecoverAdvice(Findings* findings) {
  for (Finding& finding : *findings) {
    std::erase_if(finding.fixes, [](const Remedy& remedy) { return remedy.command.starts_with("quorate recover"); });
  }
}

void DiagnoseProbe(const ProbeResult& probe, const ClusterHealth& view, Findings* out) {
  if (!probe.reports.empty()) {
    const health::HealthReport& report = probe.reports.front();
    if (report.cluster == view.best_report().cluster) return;
    return out->push_back(
        {Severity::kCritical,
         Check::kClusters,
         report.name,
         Concat(report.name, " at ", probe.url, " is of cluster ", Hex(report.cluster.value), ", ",
                view.best_report().name, " of ", Hex(view.best_report().cluster.value),
                ": clients that use both see different data"),
         {{"If it was left behind by a recovery or a restore: stop it, move its directory away, and add it anew",
           Concat("quorate member add ", ShellQuote(report.name), " --peer HOST:PORT")},
          {"Else correct the endpoints"}}});
  }
  const std::vector<health::MemberStatus>& members = view.best_report().members;
  const auto member =
      std::find_if(members.begin(), members.end(), [&](const auto& entry) { return entry.client_url == probe.url; });
  const bool down = member != members.end() && !view.IsUp(member->id);
  if (down && probe.kind == ProbeResult::Kind::kNoResponse) return;  // Already reported as a down member.
  if (member != members.end() && !down && probe.kind == ProbeResult::Kind::kUnknownServer)
    return;  // Already reported as running an older version.
  if (down && probe.kind != ProbeResult::Kind::kStarting) RemoveRecoverAdvice(out);
  // A user who connects through a tunnel or an admin port cannot reach the other members directly, but still gets their
  // relayed reports. A failed probe therefore matters only if the user gave the URL or the member is down.
  if (probe.user_specified || down) out->push_back(UnreachableFinding(probe, Severity::kWarning));
}

// Used when no member returned a health report. Infers from the peer ports whether a majority is running.
Finding DiagnosePeerPorts(const LocalMember& local) {
  std::vector<std::string> reachable;
  std::vector<std::string> unreachable;
  for (const health::MemberStatus& member : local.report.members) {
    if (member.id == local.report.id) continue;
    (member.reachable ? reachable : unreachable)
        .push_back(Concat(member.name, " (", member.peer_url, member.reachable ? "" : ": ", member.problem, ")"));
  }
  const Remedy query_members{
      "Ask at their client or admin ports",
      Concat("quorate doctor --endpoints HOST:PORT --data-dir ", ShellQuote(local.report.data_dir))};
  if (2 * unreachable.size() < local.report.members.size()) {
    if (local.running) reachable.insert(reachable.begin(), local.report.name);
    return {Severity::kCritical,
            Check::kUnreachable,
            "",
            Concat("members run, but none could be asked: ", health::FormatNames(reachable)),
            {query_members}};
  }
  Finding finding{
      Severity::kCritical,
      Check::kQuorum,
      "",
      Concat("no quorum from here: nothing answers on the peer ports of ", health::FormatNames(unreachable)),
      {{"Start them, or mend the network: the cluster then goes on by itself, and nothing is lost"}}};
  if (local.state == LocalMember::State::kIntact) {
    finding.fixes.push_back(health::RecoverRemedy(
        Concat("Only if they are lost for good: keep ", local.report.name, " stopped"), local.report.data_dir));
  }
  return finding;
}

std::optional<Finding> DiagnoseDataDirectory(const LocalMember& local, const std::optional<ClusterHealth>& view) {
  const health::HealthReport& report = local.report;
  const bool has_leader = view && view->best_report().leader;
  const auto make_finding = [&](const std::string& description, std::vector<Remedy> fixes) {
    return Finding{has_leader ? Severity::kWarning : Severity::kCritical, Check::kDirectory,
                   report.id ? report.name : "", description, std::move(fixes)};
  };
  const Remedy replace =
      health::ReplaceRemedy("If its data is lost and the others have a majority", report.id ? report.name : "");
  switch (local.state) {
    case LocalMember::State::kUnreadable:
      return make_finding(Concat(report.data_dir, " cannot be read: ", local.error),
                          {{"Ask as root, or as the member's user"}});
    case LocalMember::State::kEmpty:
      return make_finding(Concat("there is no member's data in ", report.data_dir),
                          {{"Check the path, and that its disk is mounted"}, replace});
    case LocalMember::State::kDamaged:
      return make_finding(
          Concat(report.data_dir, " is damaged: ", local.error),
          {replace, {"Else restore a backup (docs/guide/operate.md); try it first", "quorate snapshot verify FILE"}});
    case LocalMember::State::kRolledBack:
      return make_finding(Concat(report.data_dir, " was an older copy of the member's disk, and is set aside"),
                          {{Concat(local.running ? "Leave it running" : "Start it",
                                   ": it joins anew by itself as soon as the others have a majority")}});
    case LocalMember::State::kIntact:
      break;
  }
  if (view && report.cluster && report.cluster != view->best_report().cluster) {
    return make_finding(
        Concat(report.data_dir, " is of cluster ", Hex(report.cluster.value), ", those who answer of ",
               Hex(view->best_report().cluster.value)),
        {{"Correct --endpoints. Or, after a recovery or a restore, move the directory away and add the member anew",
          Concat("quorate member add ", ShellQuote(report.name), " --peer HOST:PORT")}});
  }
  if (has_leader && report.id && view->best_report().FindMember(report.id) == nullptr) {
    return make_finding(Concat(report.data_dir, " is of a member that was removed or replaced"),
                        {{"Move it away; a new member starts with an empty directory"}});
  }
  if (local.running) return std::nullopt;
  if (!local.root_owned_file.empty()) {
    return make_finding(
        Concat(report.name, " does not run, and ", local.root_owned_file,
               " is root's: somebody has started it as root"),
        {{"Give the files back, then start it",
          Concat("chown -R --reference ", ShellQuote(report.data_dir), " ", ShellQuote(report.data_dir))}});
  }
  return make_finding(
      Concat(report.name, " does not run: no process uses ", report.data_dir),
      {{"Start it as before; as a service", "systemctl start quorate"},
       {"If it ends again, its last lines say why (docs/guide/troubleshoot.md)", "journalctl -u quorate -n 20"}});
}

void DiagnoseLocalMember(const LocalMember& local, const std::optional<ClusterHealth>& view, Findings* out) {
  if (std::optional<Finding> finding = DiagnoseDataDirectory(local, view)) {
    // The member-down finding only advises running the doctor on this machine, so the local finding replaces it.
    std::erase_if(*out, [&](const Finding& entry) {
      return entry.check == Check::kMemberDown && entry.member == finding->member;
    });
    out->push_back(*std::move(finding));
  }
  if (!view || view->FindReport(local.report.id) == nullptr) health::CheckMember(local.report, out);
  if (!view && local.report.members.size() > (local.running ? 0 : 1)) out->push_back(DiagnosePeerPorts(local));
}

void DiagnoseBackups(const BackupFolder& folder, std::int64_t age_max, Findings* out) {
  // The files in the folder are better evidence than the members' memory of their last backup.
  std::erase_if(*out, [](const Finding& entry) { return entry.check == Check::kBackup; });
  if (folder.newest.empty()) {
    out->push_back({Severity::kWarning,
                    Check::kBackup,
                    "",
                    Concat("there is no backup in ", folder.path, folder.error.empty() ? "" : ": ", folder.error),
                    {health::BackupRemedy(folder.path)}});
  } else if (folder.age_seconds > age_max) {
    out->push_back(
        {Severity::kWarning,
         Check::kBackup,
         "",
         Concat("the newest backup in ", folder.path, " is ", health::FormatSeconds(folder.age_seconds), " old"),
         {health::BackupRemedy(folder.path),
          {"See that this one can be restored", Concat("quorate snapshot verify ", ShellQuote(folder.newest))}}});
  }
}

}  // namespace

Diagnosis DiagnoseFacts(const Facts& facts, const DiagnoseOptions& options) {
  const std::optional<ClusterHealth> view = BuildClusterView(facts.probes);
  Diagnosis diagnosis{"no member could be asked", {}};
  if (view) diagnosis = {view->Summary(), health::Diagnose(*view, options.backup_age_seconds)};
  Findings& findings = diagnosis.findings;
  for (const ProbeResult& probe : facts.probes) {
    if (view) {
      DiagnoseProbe(probe, *view, &findings);
    } else if (probe.user_specified || probe.kind != ProbeResult::Kind::kNoResponse) {
      findings.push_back(UnreachableFinding(probe, Severity::kCritical));
    }
  }
  if (facts.local) DiagnoseLocalMember(*facts.local, view, &findings);
  if (facts.backups) DiagnoseBackups(*facts.backups, options.backup_age_seconds, &findings);
  findings.insert(findings.end(), facts.spaces.begin(), facts.spaces.end());
  health::HealthReport self;
  self.name = "this command";
  self.wall_ms = facts.wall_ms;
  self.certificates = facts.certificates;
  health::CheckMember(self, &findings);
  std::erase_if(findings, [&](const Finding& entry) {
    return entry.severity != Severity::kCritical &&
           std::count(options.ignored_checks.begin(), options.ignored_checks.end(), CheckName(entry.check)) > 0;
  });
  health::SortWorstFirst(&findings);
  return diagnosis;
}

}  // namespace quorate::cli::doctor
