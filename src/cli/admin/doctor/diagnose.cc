#include "cli/admin/doctor/diagnose.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "lifecycle/loss_report.h"
#include "toolkit/connection_report.h"
#include "toolkit/json.h"

namespace quorate::cli::doctor {
namespace {

using health::Check;
using health::ClusterHealth;
using health::Concat;
using health::Finding;
using health::Findings;
using health::Remedy;
using health::Severity;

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
  const Remedy use_admin_port{"Or use the admin port, which needs no TLS. On the member's machine, run",
                              "quorate doctor --config FILE"};
  if (probe.error.find(" ended on ") != std::string::npos) {
    return {{"Replace that member's --cert-file and --key-file with renewed files; no restart is needed"},
            use_admin_port};
  }
  return {{"Pass the CA certificate, and a valid client certificate if the members require one "
           "(docs/guide/troubleshoot.md)",
           Concat("quorate doctor --endpoints ", ShellQuote("https" + probe.url.substr(probe.url.find(':'))),
                  " --cacert FILE --cert FILE --key FILE")},
          use_admin_port};
}

Remedy UseOwnPortRemedy() {
  return {
      "Use a member's --listen-etcd or --listen-admin address, and --space for one space. The doctor cannot use a "
      "ZooKeeper, Consul or peer port, or the port of a space. On a member's machine, use --data-dir"};
}

std::vector<Remedy> AwaitsReplacementRemedies(const std::string& data_dir) {
  Remedy recover = health::RecoverRemedy(
      "Only if no majority is intact: stop the member whose log ends at the highest term and entry,", data_dir);
  recover.command += " --accept-data-loss";
  return {
      {"If this is a copy of a member that exists elsewhere, stop it. Otherwise keep it running: it rejoins as a new "
       "member once the others have a majority without it"},
      std::move(recover)};
}

Finding UnreachableFinding(const ProbeResult& probe, Severity severity) {
  const auto make_finding = [&](const char* description, std::vector<Remedy> fixes) {
    return Finding{severity, Check::kUnreachable, "", Concat(probe.url, description, probe.error), std::move(fixes)};
  };
  switch (probe.kind) {
    case ProbeResult::Kind::kTlsError:
      if (probe.error.find("--require-auth") != std::string::npos) {
        return make_finding(" is running, but refuses the doctor: ",
                            {{"Pass an etcd port in --endpoints, and a certificate for default in --cert and --key"}});
      }
      return make_finding(" is running, but the TLS connection to it fails: ", TlsRemedies(probe));
    case ProbeResult::Kind::kStarting:
      if (probe.error.starts_with("waiting for a majority of etcd")) {
        return make_finding(" is not serving yet: ", {{"Switch the next member from etcd (docs/guide/from-etcd.md)"}});
      }
      if (probe.error.find(server::kAwaitsReplacementStatus) != std::string::npos)
        return make_finding(" may have lost data, and does not vote: it ", AwaitsReplacementRemedies(""));
      return make_finding(
          " is not serving yet: ",
          {{"Wait for it to start. A member that is joining needs the other members to have a leader"}});
    case ProbeResult::Kind::kUnknownServer:
      return make_finding(" answers, but gives no health report: ",
                          {UseOwnPortRemedy(), {"For etcd, run", "quorate status"}});
    default:
      if (IsClosedByServer(probe.error)) return make_finding(" does not answer HTTP: ", {UseOwnPortRemedy()});
      return make_finding(" does not answer: ",
                          {{"Check the address and the network, or pass other members in --endpoints"},
                           {"On a member's machine, you can check its data directory even if the member is stopped",
                            "quorate doctor --data-dir DIR"}});
  }
}

// A member that fails TLS, or that answers without a health report, is running even if its peers consider it down. The
// majority may then still exist, so `quorate recover` must not be recommended.
void RemoveRecoverAdvice(Findings* findings) {
  for (Finding& finding : *findings) {
    std::erase_if(finding.fixes, [](const Remedy& remedy) { return remedy.command.starts_with("quorate recover"); });
  }
}

void DiagnoseProbe(const ProbeResult& probe, const ClusterHealth& view, Findings* out) {
  if (!probe.reports.empty()) {
    const health::HealthReport& report = probe.reports.front();
    if (report.cluster == view.best_report().cluster) return;
    return out->push_back({Severity::kCritical,
                           Check::kClusters,
                           report.name,
                           Concat(report.name, " at ", probe.url, " belongs to cluster ", Hex(report.cluster.value),
                                  ", but ", view.best_report().name, " belongs to cluster ",
                                  Hex(view.best_report().cluster.value), ": clients that use both see different data"),
                           {{"If it is left over from before a recovery or a restore, stop it, move its data directory "
                             "away, and add it again",
                             Concat("quorate member add ", ShellQuote(report.name), " --peer HOST:PORT")},
                            {"Otherwise, correct the endpoints"}}});
  }
  const std::vector<health::MemberStatus>& members = view.best_report().members;
  const auto member =
      std::find_if(members.begin(), members.end(), [&](const auto& entry) { return entry.client_url == probe.url; });
  const bool down = member != members.end() && !view.IsUp(member->id);
  if (down && probe.kind == ProbeResult::Kind::kNoResponse) return;  // Already reported as a down member.
  // If users are enabled, the reports have no URLs, so a server whose TLS fails may be any of the down members.
  const bool may_be_down = member == members.end() && probe.kind == ProbeResult::Kind::kTlsError;
  if (may_be_down || (down && probe.kind != ProbeResult::Kind::kStarting)) RemoveRecoverAdvice(out);
  // A user who connects through a tunnel or an admin port cannot reach the other members directly, but still gets their
  // relayed reports. A failed probe therefore matters only if the user gave the URL or the member is down.
  if (!probe.user_specified && !down) return;
  Findings unreachable{UnreachableFinding(probe, Severity::kWarning)};
  RemoveRecoverAdvice(&unreachable);  // With a view of the cluster, its findings name the right member.
  out->push_back(std::move(unreachable.front()));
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
      "Query their client or admin ports",
      Concat("quorate doctor --endpoints HOST:PORT --data-dir ", ShellQuote(local.report.data_dir, "DIR"))};
  if (2 * unreachable.size() < local.report.members.size()) {
    if (local.running) reachable.insert(reachable.begin(), local.report.name);
    return {Severity::kCritical,
            Check::kUnreachable,
            "",
            Concat("members are running, but none could be queried: ", health::FormatNames(reachable)),
            {query_members}};
  }
  Finding finding{
      Severity::kCritical,
      Check::kQuorum,
      "",
      Concat("no quorum is reachable from this machine: nothing answers on the peer ports of ",
             health::FormatNames(unreachable)),
      {{"Start these members, or repair the network. The cluster then resumes automatically, and no data is lost"}}};
  if (local.state == LocalMember::State::kIntact) {
    finding.fixes.push_back(health::RecoverRemedy(
        Concat("Only if they are permanently lost: keep ", local.report.name, " stopped"), local.report.data_dir));
  }
  return finding;
}

std::vector<Remedy> OutdatedDirectoryRemedies(const health::HealthReport& local,
                                              const std::optional<ClusterHealth>& view) {
  if (view && view->IsUp(local.id)) return {{"This is a copy of a member that is running elsewhere: do not run it"}};
  std::vector<Remedy> fixes = AwaitsReplacementRemedies(local.data_dir);
  if (view) return {fixes.front()};  // The cluster's findings name the member to recover from.
  if (local.members.size() == 1) return {{"Restore a backup, or accept the loss", fixes.back().command}};
  return fixes;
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
                          {{"Run this command as root, or as the user that runs the member"}});
    case LocalMember::State::kEmpty:
      return make_finding(Concat("there is no member data in ", report.data_dir),
                          {{"Check the path, and that its disk is mounted"}, replace});
    case LocalMember::State::kEtcd:
      return make_finding(Concat(report.data_dir, " holds etcd's data, which has not been converted yet"),
                          {{"Start Quorate as etcd on this member and on the others (docs/guide/from-etcd.md)"}});
    case LocalMember::State::kDamaged:
      return make_finding(Concat(report.data_dir, " is damaged: ", local.error),
                          {replace,
                           {"Otherwise, restore a backup (docs/guide/backups.md). Verify the backup first",
                            "quorate snapshot verify FILE"}});
    case LocalMember::State::kOutdated:
      return make_finding(Concat(report.data_dir, " ", local.error, ", so its member does not vote"),
                          OutdatedDirectoryRemedies(report, view));
    case LocalMember::State::kRolledBack:
      return make_finding(
          Concat("the data in ", report.data_dir,
                 " was set aside, because it was an older copy of the member's disk, or because a recovery or a "
                 "promotion has replaced its cluster"),
          {{Concat(local.running ? "Leave it running" : "Start it",
                   ": it rejoins automatically as soon as the other members have a majority")},
           {"After a recovery or a promotion, add it first", "quorate member add NAME --peer HOST:PORT"}});
    case LocalMember::State::kIntact:
      break;
  }
  if (view && report.cluster && report.cluster != view->best_report().cluster) {
    return make_finding(
        Concat(report.data_dir, " belongs to cluster ", Hex(report.cluster.value),
               ", but the members that respond belong to cluster ", Hex(view->best_report().cluster.value)),
        {{"Correct --endpoints. Or, after a recovery or a restore, move the directory away and add the member again",
          Concat("quorate member add ", ShellQuote(report.name), " --peer HOST:PORT")}});
  }
  if (has_leader && report.id && view->best_report().FindMember(report.id) == nullptr) {
    return make_finding(Concat(report.data_dir, " belongs to a member that was removed or replaced"),
                        {{"Move the directory away; a new member must start with an empty one"}});
  }
  if (local.running) return std::nullopt;
  if (!local.root_owned_file.empty()) {
    return make_finding(Concat(report.name, " is not running, and ", local.root_owned_file,
                               " is owned by root: the member was once started as root"),
                        {{"Restore the ownership of the files, then start the member",
                          Concat("chown -R --reference ", ShellQuote(report.data_dir, "DIR"), " ",
                                 ShellQuote(report.data_dir, "DIR"))}});
  }
  return make_finding(Concat(report.name, " is not running: no process uses ", report.data_dir),
                      {{"Start the member the usual way. If it is a systemd service, run", "systemctl start quorate"},
                       {"If it exits again, the last lines of its log give the reason (docs/guide/troubleshoot.md)",
                        "journalctl -u quorate -n 20"}});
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
  if (local.state == LocalMember::State::kOutdated) return;  // A waiting member runs without its peer port.
  if (!view && local.report.members.size() > (local.running ? 0 : 1)) out->push_back(DiagnosePeerPorts(local));
}

// Makes the suggested commands work on a member that has no etcd port.
void AddDataDirToRemedies(const std::string& data_dir, Findings* findings) {
  for (Finding& finding : *findings) {
    for (Remedy& remedy : finding.fixes) {
      if (remedy.command.find("--data-dir") != std::string::npos) continue;
      for (const std::string_view name : {"alarm", "member", "move-leader", "snapshot save", "space", "status"}) {
        if (remedy.command.starts_with(Concat("quorate ", name)))
          remedy.command += Concat(" --data-dir ", ShellQuote(data_dir, "DIR"));
      }
    }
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
  if (facts.backups)
    DiagnoseBackups(*facts.backups, facts, view ? &view->best_report() : nullptr, options.backup_age_seconds,
                    &diagnosis);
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
  if (facts.needs_admin_socket && facts.local) AddDataDirToRemedies(facts.local->report.data_dir, &findings);
  if (facts.in_pod || (view && view->best_report().in_pod)) health::AdaptRemediesToPods(&findings);
  health::SortWorstFirst(&findings);
  return diagnosis;
}

}  // namespace quorate::cli::doctor
