#include "cli/common/rebuild_output.h"

#include <CLI/CLI.hpp>

#include "base/quantities.h"
#include "node/config/zoo_cfg.h"
#include "toolkit/output.h"

namespace quorate::cli {

void AddAcceptLossOption(CLI::App& command, bool* accept_loss) {
  command
      .add_flag(server::kAcceptLossFlag, *accept_loss, "go on although the source is known to lack acknowledged writes")
      ->envname(server::kAcceptLossVariable);
}

CLI::Option* AddSourceDirectoriesOption(CLI::App& command, std::vector<std::string>* directories,
                                        const std::string& help) {
  const std::function<std::string(std::string)> resolve = server::zookeeper::MemberDirectoryOf;
  return command.add_option("--from-data-dir", *directories, help)->allow_extra_args(false)->transform(resolve);
}

void PrintRebuildReport(const server::RebuildReport& report, std::FILE* stream) {
  for (const server::RebuiltSpaceReport& space : report.spaces)
    std::fprintf(stream, "  %s\n", Printable(space.ToString()).c_str());
  if (!report.transactions.empty())
    std::fputs("These transactions may have been acknowledged, and are not whole:\n", stream);
  for (const server::CutTransaction& cut : report.transactions)
    std::fprintf(stream, "  %s\n", Printable(cut.ToString()).c_str());
}

JsonObject& AddRebuildReport(const server::RebuildReport& report, JsonObject& json) {
  std::vector<JsonObject> replicas, transactions;
  for (const server::RebuiltSpaceReport& space : report.spaces) {
    JsonObject& one = replicas.emplace_back().Add("space", space.name).Add("revision", std::int64_t{space.revision});
    one.Add("term", space.term).Add("last_index", space.last_index.value).Add("hole", space.hole.value);
    one.Add("entries_left_out", space.entries_left_out)
        .Add("quarantined", space.quarantined)
        .Add("may_lag", space.may_lag);
    one.Add("keyspace_damage", Printable(space.keyspace_damage)).Add("loss", Printable(space.loss));
  }
  for (const server::CutTransaction& cut : report.transactions) {
    JsonObject& one = transactions.emplace_back().Add("id", cut.id).Add("state", cut.state);
    one.Add("present_in", cut.present_in).Add("missing_in", cut.missing_in).Add("databases", cut.databases);
  }
  return json.Add("replicas", replicas).Add("transactions", transactions);
}

void PrintBackupIdentity(const Result<server::BackupIdentity>& identity) {
  std::fflush(stdout);
  if (identity.ok()) std::fprintf(stderr, "The backup holds %s.\n", identity->ToString().c_str());
}

JsonObject& AddBackupIdentity(const Result<server::BackupIdentity>& identity, JsonObject& json) {
  if (!identity.ok()) return json;
  JsonObject backup;
  if (identity->cluster) backup.AddHex("cluster_id", identity->cluster.value);
  if (identity->history != 0) backup.AddHex("history", identity->history);
  if (identity->created_ns != 0) backup.Add("time", FormatTime(identity->created_ns));
  return json.Add("backup", backup.Add("spaces", identity->SpaceNames()).Add("consistent", !identity->inconsistent));
}

}  // namespace quorate::cli
