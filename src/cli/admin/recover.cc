// Implements `quorate recover`, which turns one surviving member into a new single-member cluster after the majority is
// permanently lost.
#include "backup/restore/recover.h"

#include <CLI/CLI.hpp>
#include <filesystem>
#include <memory>
#include <string>
#include <system_error>

#include "backup/restore/restore_spaces.h"
#include "base/quantities.h"
#include "cli/admin/commands.h"
#include "cli/common/rebuild_output.h"
#include "cli/common/start_command.h"
#include "node/config/zoo_cfg.h"
#include "node/directory/data_archive.h"
#include "toolkit/connection.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "toolkit/program_name.h"

namespace quorate::cli {
namespace {

struct RecoverArguments {
  server::RecoverOptions options;
  bool json = false;
};

std::vector<std::string> OtherSpaces(const server::RecoverReport& report, bool kept) {
  std::vector<std::string> names;
  for (const server::RebuiltSpaceReport& space : report.rebuild.spaces) {
    if (space.name != coord::kDefaultSpace && static_cast<bool>(space.last_index) == kept) names.push_back(space.name);
  }
  return names;
}

void PrintRecoveryAsJson(const server::RecoverReport& report) {
  const server::RebuiltSpaceReport& system = report.rebuild.spaces.front();
  JsonObject line;
  line.AddBytes("name", report.self.name).AddHex("old_cluster_id", report.old_cluster.value);
  line.Add("old_revision", std::int64_t{system.revision})
      .Add("term", system.term)
      .Add("last_index", system.last_index.value);
  if (system.last_wall_ns != 0) line.Add("last_write", FormatTime(system.last_wall_ns));
  line.Add("writes_in_last_minute", system.writes_in_last_minute).Add("unusable_entries", system.entries_left_out);
  line.Add("log_damage", report.log_damage);
  line.Add("answering", report.reachable_peers)
      .Add("majority", report.has_majority)
      .Add("recovered", report.restored.has_value());
  line.Add("spaces", OtherSpaces(report, /*kept=*/true)).Add("spaces_left_out", OtherSpaces(report, /*kept=*/false));
  if (report.restored) {
    line.AddHex("cluster_id", report.restored->cluster.value).Add("revision", std::int64_t{report.restored->revision});
    line.AddBytes("kept_in", report.old_data_path);
  }
  PrintLine(AddRebuildReport(report.rebuild, line).Line());
}

void PrintPossibleDataLoss(const server::RecoverReport& report) {
  const server::RebuiltSpaceReport& system = report.rebuild.spaces.front();
  const std::string name = QuoteForShell(report.self.name);
  const bool has_write_time = system.last_wall_ns != 0;
  PrintLine(name + " has cluster " + Hex(report.old_cluster.value) + " up to revision " +
            std::to_string(system.revision) + " (term " + std::to_string(system.term) + ", entry " +
            std::to_string(system.last_index.value) + ").");
  PrintLine("May be missing: what the others acknowledged after " +
            (has_write_time ? FormatTime(system.last_wall_ns) : "that revision") + ".");
  if (report.rebuild.Losses().empty()) {
    PrintLine("  If " + name +
              " was in contact with them until they failed, only their very last writes can be missing.");
  }
  if (has_write_time) {
    PrintLine("  If they went on without it, about " + std::to_string(system.writes_in_last_minute) +
              " writes for each minute, going by its last one.");
  }
  for (const std::string& peer : report.reachable_peers)
    PrintLine(QuoteForShell(peer) + " answers, and may have more.");
  if (!report.log_damage.empty()) PrintLine("Its log is DAMAGED: " + Printable(report.log_damage));
  PrintLine("Its replicas:");
  PrintRebuildReport(report.rebuild, stdout);
  const std::vector<std::string> left_out = OtherSpaces(report, /*kept=*/false);
  if (left_out.empty()) return;
  PrintLine("It has NO copy of these, which are left out: " + server::AbbreviateNames(left_out));
  PrintLine(WithProgramName("  quorate space restore") +
            " restores each one from a backup, or with --from-data-dir from a node that had a replica.");
}

void PrintRecoveryNextSteps(const server::RecoverReport& report, const std::string& data_dir) {
  PrintLine("It is now the only member of the new cluster " + Hex(report.restored->cluster.value) + ", at revision " +
            std::to_string(report.restored->revision) + ".");
  PrintLine("What its directory held is in " + QuoteForShell(report.old_data_path) + ".");
  if (std::error_code error; std::filesystem::exists(report.old_data_path + "/zoo-servers", error)) {
    const std::filesystem::path folder = std::filesystem::canonical(data_dir, error);
    if (server::IsArchiveFolder(folder.filename())) {
      const std::string target = QuoteForShell(folder.parent_path().string());
      const std::string aside =
          QuoteForShell(folder.parent_path().string() + ".before-" + Hex(report.restored->cluster.value));
      PrintLine("While the server is stopped, make this folder its data directory:");
      PrintLine("  mv " + target + " " + aside + " && mv " + aside + "/" + folder.filename().string() + " " + target);
    }
    PrintLine("Start this server first, and then the other servers of its zoo.cfg, each as usual or with:");
    PrintLine("  zkServer.sh start");
    PrintLine("They are added automatically. A server that still has its old data sets that data aside.");
    PrintLine(
        "Empty servers that start earlier form a new ensemble, unless each has a file dataDir/quorate/join-only.");
    PrintLine("Remove the server.N lines of those that will not return.");
    return;
  }
  if (!report.restored->ca_fingerprint.empty()) {
    PrintLine("Start it as usual. Then move the data directories of the other nodes away, and join those nodes again.");
    PrintLine(WithProgramName("This prints the command: quorate credentials token"));
    return;
  }
  PrintLine("Start it before any other member, with its usual command or with:");
  PrintLine("  " + StartCommand(report.self, data_dir, report.protocol));
  if (report.peers.empty()) return;
  PrintLine(
      "Then add and start the other members, one at a time. A member that still has its old data sets that data "
      "aside:");
  for (const server::Member& peer : report.peers) {
    PrintLine(WithProgramName("  quorate member add ") + QuoteForShell(peer.name.empty() ? "NAME" : peer.name) +
              " --peer " + QuoteForShell(peer.peer.ToString()));
  }
}

int RunRecover(const RecoverArguments& arguments) {
  const Result<server::RecoverReport> report = server::Recover(arguments.options);
  if (!report.ok()) {
    const bool refused = report.status().code() == StatusCode::kFailedPrecondition;
    return refused ? Fail("recover", report.status()) : FailToRun("recover", report.status().message());
  }
  if (arguments.json) {
    PrintRecoveryAsJson(*report);
  } else {
    PrintPossibleDataLoss(*report);
  }
  std::fflush(stdout);
  if (!report->refusal.ok()) return Fail("recover", report->refusal);
  if (arguments.json) return kExitGood;
  if (report->restored) {
    PrintRecoveryNextSteps(*report, arguments.options.data_dir);
  } else {
    PrintLine(report->has_majority ? "Nothing was changed. No majority is lost: start this member."
                                   : "Nothing was changed.");
  }
  return kExitGood;
}

}  // namespace

void AddRecover(CLI::App& app, Action* action) {
  auto arguments = std::make_shared<RecoverArguments>();
  CLI::App* recover =
      app.add_subcommand("recover", "Rebuild the cluster from one member after permanently losing the majority.");
  recover
      ->add_option("--data-dir", arguments->options.data_dir,
                   "data directory of the surviving member, which must be stopped")
      ->required();
  recover->add_flag("--dry-run", arguments->options.dry_run, "only show what the member has and what may be missing");
  recover
      ->add_option("--scratch", arguments->options.scratch,
                   "temporary directory for --dry-run, with free space for the keyspace")
      ->envname("TMPDIR")
      ->capture_default_str();
  recover->add_flag("--force", arguments->options.force, "recover even if a majority of the members responds");
  recover
      ->add_option("--bump-revision", arguments->options.bump,
                   "amount to add to the revision; must exceed what the other members may have written (default: from "
                   "the clock)")
      ->check(CLI::Range(Revision{1}, Revision{1} << 62));
  AddAcceptLossOption(*recover, &arguments->options.accept_loss);
  recover->add_flag("--json", arguments->json, "print one JSON object");
  recover->footer(
      "Creates a one-member cluster with a new cluster ID from this member's data.\n"
      "Acknowledged writes may be lost. If the other members can be restarted, restart\n"
      "them instead.\n"
      "Run this on only one survivor: the one with the highest term and log entry, as\n"
      "shown by --dry-run. Exit status is 1 if the member lacks writes that it had stored.\n"
      "Example:\n"
      "  quorate recover --data-dir /var/lib/quorate");
  recover->callback([arguments, action] {
    arguments->options.data_dir = server::zookeeper::MemberDirectoryOf(arguments->options.data_dir);
    *action = [arguments] { return RunRecover(*arguments); };
  });
}

}  // namespace quorate::cli
