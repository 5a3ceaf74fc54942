#include "cli/admin/doctor/judge.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "cli/common/json.h"

namespace quorate::cli::doctor {
namespace {

using health::Check;
using health::Finding;
using health::Findings;
using health::ClusterHealth;
using health::Remedy;
using health::Concat;
using health::Severity;
using health::ShellWord;

// Of several clusters one that has a leader: after a recovery the others are what was left behind.
std::optional<ClusterHealth> BuildClusterView(const std::vector<Reply>& replies) {
  const health::HealthReport* first = nullptr;
  for (const Reply& reply : replies) {
    if (reply.reports.empty()) continue;
    if (first == nullptr || (!first->leader && reply.reports.front().leader)) first = &reply.reports.front();
  }
  if (first == nullptr) return std::nullopt;
  std::map<ReplicaId, health::HealthReport> newest;
  for (const Reply& reply : replies) {
    if (reply.reports.empty() || reply.reports.front().cluster != first->cluster) continue;
    for (const health::HealthReport& relayed : reply.reports) newest.emplace(relayed.id, relayed);
    health::HealthReport own = reply.reports.front();
    // A client port withholds paths, addresses and the names of spaces. An admin port may have reported them already.
    if (own.data_dir.empty()) own.access = newest[own.id].access;
    newest[own.id] = own;
  }
  std::vector<health::HealthReport> reports;
  reports.reserve(newest.size());
  for (auto& [id, report] : newest) reports.push_back(std::move(report));
  return ClusterHealth(std::move(reports));
}

std::vector<Remedy> TlsRemedies(const Reply& reply) {
  const Remedy use_admin_port{"A member's admin port answers without TLS; on its machine", "quorate doctor --config FILE"};
  if (reply.why.find(" ended on ") != std::string::npos) {
    return {{"Put renewed files in the place of that member's --cert-file and --key-file; no restart is needed"},
            use_admin_port};
  }
  return {{"Name the CA, and a valid certificate if members ask for one (docs/troubleshoot.md)",
           Concat("quorate doctor --endpoints ", ShellWord("https" + reply.url.substr(reply.url.find(':'))),
               " --cacert FILE --cert FILE --key FILE")},
          use_admin_port};
}

Finding Unanswered(const Reply& reply, Severity severity) {
  const auto found = [&](const char* what, std::vector<Remedy> fixes) {
    return Finding{severity, Check::kUnreachable, "", Concat(reply.url, what, reply.why), std::move(fixes)};
  };
  switch (reply.kind) {
    case Reply::Kind::kTls:
      return found(" runs, but TLS with it fails: ", TlsRemedies(reply));
    case Reply::Kind::kStarting:
      return found(" does not serve yet: ", {{"Wait; one that asks to be let in needs the others to have a leader"}});
    case Reply::Kind::kStranger:
      return found(" is an etcd, an older Quorate or something else: ", {{"The first two answer", "quorate status"}});
    default:
      return found(" does not answer: ",
                   {{"Check the address and the way there, or name other members with --endpoints"},
                    {"On a member's machine, also while it does not run", "quorate doctor --data-dir DIR"}});
  }
}

// A member that fails in TLS or is too old to answer runs, whatever the others think: then no majority is known to be
// lost.
void WithdrawRecovery(Findings* findings) {
  for (Finding& finding : *findings) {
    std::erase_if(finding.fixes, [](const Remedy& remedy) { return remedy.command.starts_with("quorate recover"); });
  }
}

void DiagnoseProbe(const Reply& reply, const ClusterHealth& view, Findings* out) {
  if (!reply.reports.empty()) {
    const health::HealthReport& other = reply.reports.front();
    if (other.cluster == view.best().cluster) return;
    return out->push_back(
        {Severity::kCritical,
         Check::kClusters,
         other.name,
         Concat(other.name, " at ", reply.url, " is of cluster ", Hex(other.cluster.value), ", ", view.best().name,
             " of ", Hex(view.best().cluster.value), ": clients that use both see different data"),
         {{"If it was left behind by a recovery or a restore: stop it, move its directory away, and add it anew",
           Concat("quorate member add ", ShellWord(other.name), " --peer HOST:PORT")},
          {"Else correct the endpoints"}}});
  }
  const std::vector<health::MemberStatus>& members = view.best().members;
  const auto member =
      std::find_if(members.begin(), members.end(), [&](const auto& one) { return one.client_url == reply.url; });
  const bool down = member != members.end() && !view.Runs(member->id);
  if (down && reply.kind == Reply::Kind::kSilence) return;                           // told of as such
  if (member != members.end() && !down && reply.kind == Reply::Kind::kStranger) return;  // told of as an older version
  if (down && reply.kind != Reply::Kind::kStarting) WithdrawRecovery(out);
  // Who asks through a tunnel or an admin port does not reach the rest, and hears of them all the same.
  if (reply.named || down) out->push_back(Unanswered(reply, Severity::kWarning));
}

// No member could be asked; their peer ports say who is there.
Finding FromPeerPorts(const LocalMember& local) {
  std::vector<std::string> there;
  std::vector<std::string> silent;
  for (const health::MemberStatus& member : local.report.members) {
    if (member.id == local.report.id) continue;
    (member.reached ? there : silent)
        .push_back(Concat(member.name, " (", member.peer_url, member.reached ? "" : ": ", member.problem, ")"));
  }
  const Remedy query_members{"Ask at their client or admin ports",
                   Concat("quorate doctor --endpoints HOST:PORT --data-dir ", ShellWord(local.report.data_dir))};
  if (2 * silent.size() < local.report.members.size()) {
    if (local.runs) there.insert(there.begin(), local.report.name);
    return {Severity::kCritical,
            Check::kUnreachable,
            "",
            Concat("members run, but none could be asked: ", health::FormatNames(there)),
            {query_members}};
  }
  Finding found{Severity::kCritical,
                Check::kQuorum,
                "",
                Concat("no quorum from here: nothing answers on the peer ports of ", health::FormatNames(silent)),
                {{"Start them, or mend the network: the cluster then goes on by itself, and nothing is lost"}}};
  if (local.state == LocalMember::State::kWhole) {
    found.fixes.push_back(health::RecoverRemedy(
        Concat("Only if they are lost for good: keep ", local.report.name, " stopped"), local.report.data_dir));
  }
  return found;
}

std::optional<Finding> OfDirectory(const LocalMember& local, const std::optional<ClusterHealth>& view) {
  const health::HealthReport& own = local.report;
  const bool led = view && view->best().leader;
  const auto found = [&](const std::string& what, std::vector<Remedy> fixes) {
    return Finding{led ? Severity::kWarning : Severity::kCritical, Check::kDirectory, own.id ? own.name : "", what,
                   std::move(fixes)};
  };
  const Remedy replace =
      health::ReplaceRemedy("If its data is lost and the others have a majority", own.id ? own.name : "");
  switch (local.state) {
    case LocalMember::State::kUnreadable:
      return found(Concat(own.data_dir, " cannot be read: ", local.why), {{"Ask as root, or as the member's user"}});
    case LocalMember::State::kEmpty:
      return found(Concat("there is no member's data in ", own.data_dir),
                   {{"Check the path, and that its disk is mounted"}, replace});
    case LocalMember::State::kDamaged:
      return found(
          Concat(own.data_dir, " is damaged: ", local.why),
          {replace, {"Else restore a backup (docs/operate.md); try it first", "quorate snapshot verify FILE"}});
    case LocalMember::State::kRolledBack:
      return found(Concat(own.data_dir, " was an older copy of the member's disk, and is set aside"),
                   {{Concat(local.runs ? "Leave it running" : "Start it",
                         ": it joins anew by itself as soon as the others have a majority")}});
    case LocalMember::State::kWhole:
      break;
  }
  if (view && own.cluster && own.cluster != view->best().cluster) {
    return found(
        Concat(own.data_dir, " is of cluster ", Hex(own.cluster.value), ", those who answer of ",
            Hex(view->best().cluster.value)),
        {{"Correct --endpoints. Or, after a recovery or a restore, move the directory away and add the member anew",
          Concat("quorate member add ", ShellWord(own.name), " --peer HOST:PORT")}});
  }
  if (led && own.id && view->best().FindMember(own.id) == nullptr) {
    return found(Concat(own.data_dir, " is of a member that was removed or replaced"),
                 {{"Move it away; a new member starts with an empty directory"}});
  }
  if (local.runs) return std::nullopt;
  if (!local.foreign_file.empty()) {
    return found(
        Concat(own.name, " does not run, and ", local.foreign_file, " is root's: somebody has started it as root"),
        {{"Give the files back, then start it",
          Concat("chown -R --reference ", ShellWord(own.data_dir), " ", ShellWord(own.data_dir))}});
  }
  return found(Concat(own.name, " does not run: no process uses ", own.data_dir),
               {{"Start it as before; as a service", "systemctl start quorate"},
                {"If it ends again, its last lines say why (docs/troubleshoot.md)", "journalctl -u quorate -n 20"}});
}

void DiagnoseLocalMember(const LocalMember& local, const std::optional<ClusterHealth>& view, Findings* out) {
  if (std::optional<Finding> found = OfDirectory(local, view)) {
    // The others' advice is to come here and ask.
    std::erase_if(*out,
                  [&](const Finding& one) { return one.check == Check::kMemberDown && one.member == found->member; });
    out->push_back(*std::move(found));
  }
  if (!view || view->Of(local.report.id) == nullptr) health::CheckMember(local.report, out);
  if (!view && local.report.members.size() > (local.runs ? 0 : 1)) out->push_back(FromPeerPorts(local));
}

void DiagnoseBackups(const BackupFolder& folder, std::int64_t age_max, Findings* out) {
  std::erase_if(*out,
                [](const Finding& one) { return one.check == Check::kBackup; });  // files count for more than memory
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
          {"See that this one can be restored", Concat("quorate snapshot verify ", ShellWord(folder.newest))}}});
  }
}

}  // namespace

Opinion DiagnoseFacts(const Facts& facts, const Standards& standards) {
  const std::optional<ClusterHealth> view = BuildClusterView(facts.replies);
  Opinion opinion{"no member could be asked", {}};
  if (view) opinion = {view->Summary(), health::Diagnose(*view, standards.backup_age_seconds)};
  Findings& findings = opinion.findings;
  for (const Reply& reply : facts.replies) {
    if (view) {
      DiagnoseProbe(reply, *view, &findings);
    } else if (reply.named || reply.kind != Reply::Kind::kSilence) {
      findings.push_back(Unanswered(reply, Severity::kCritical));
    }
  }
  if (facts.local) DiagnoseLocalMember(*facts.local, view, &findings);
  if (facts.backups) DiagnoseBackups(*facts.backups, standards.backup_age_seconds, &findings);
  findings.insert(findings.end(), facts.spaces.begin(), facts.spaces.end());
  health::HealthReport self;
  self.name = "this command";
  self.wall_ms = facts.wall_ms;
  self.certificates = facts.certificates;
  health::CheckMember(self, &findings);
  std::erase_if(findings, [&](const Finding& one) {
    return one.severity != Severity::kCritical &&
           std::count(standards.ignored.begin(), standards.ignored.end(), CheckName(one.check)) > 0;
  });
  health::SortWorstFirst(&findings);
  return opinion;
}

}  // namespace quorate::cli::doctor
