// Implements `quorate snapshot verify`, which restores a backup into a scratch directory and reads it back.
#include <CLI/CLI.hpp>
#include <memory>
#include <string>
#include <vector>

#include "backup/restore/progress.h"
#include "backup/restore/restore_spaces.h"
#include "backup/restore/verify_snapshot.h"
#include "cli/admin/snapshot/content_columns.h"
#include "cli/admin/snapshot/snapshot_parts.h"
#include "cli/admin/snapshot/standard_streams.h"
#include "cli/common/rebuild_output.h"
#include "toolkit/connection.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

struct VerifyArguments {
  std::string file;
  std::string scratch = "/tmp";
  bool accept_loss = false;
  bool json = false;
};

// Omits counts of zero, so that the line for a backup with only etcd's keys stays as it was released.
std::string DescribeOthers(const server::ContentCounts& counts) {
  const auto item = [](const std::string& name, std::uint64_t count) {
    return count == 0 ? "" : ", " + name + " " + std::to_string(count);
  };
  return item("znodes", counts.znodes) + item("Consul keys", counts.consul_keys) +
         item("services", counts.consul_services) + item("locks", counts.locks);
}

// A schedule that saves one space to a folder with backups of the cluster must have its files tested too.
int VerifyNewerSpaceBackup(const VerifyArguments& arguments, const std::string& verified) {
  const Result<std::vector<server::BackupFile>> files = server::ListBackupFiles(arguments.file);
  if (!files.ok() || files->empty()) return kExitGood;
  const server::BackupFile& newest = files->front();
  if (newest.path == verified || !newest.identity.ok() || newest.identity->has_default()) return kExitGood;
  const Status status = server::VerifySnapshot(newest.path, arguments.scratch).status();
  if (!status.ok()) return Fail("snapshot verify", status);
  std::fprintf(stderr, "The newer %s was restored and read too. It holds %s.\n", newest.path.c_str(),
               newest.identity->ToString().c_str());
  return kExitGood;
}

int RunVerify(const VerifyArguments& arguments) {
  const bool from_stdin = arguments.file == kStandardStream;
  const Result<server::NewestBackup> newest =
      from_stdin ? server::NewestBackup{arguments.file} : server::FindNewestBackup(arguments.file);
  if (!newest.ok()) return Fail("snapshot verify", newest.status());
  const std::string& file = newest->path;
  if (newest->histories.size() > 1) {
    std::fputs("warning: the folder has backups of several histories, and only the newest is verified:\n", stderr);
    for (const std::string& history : newest->histories) std::fprintf(stderr, "  %s\n", history.c_str());
  }

  server::ProgressDisplay progress;
  const Result<std::string> path = from_stdin ? SpoolStdin(arguments.scratch) : Result<std::string>(file);
  if (!path.ok()) return FailToRun("snapshot verify", path.status().message());
  const Result<server::VerifiedSnapshot> verified = server::VerifySnapshot(*path, arguments.scratch);
  if (!verified.ok())
    return Fail("snapshot verify", from_stdin ? NameStdinIn(verified.status(), *path) : verified.status());
  const std::string created_at = verified->created_wall_ns == 0 ? "-" : FormatTime(verified->created_wall_ns);
  const Result<server::BackupIdentity> identity = server::ReadBackupIdentity(*path);
  if (arguments.json) {
    JsonObject line;
    line.AddBytes("file", file).Add("revision", std::int64_t{verified->revision}).Add("time", created_at);
    if (verified->spaces != 0) line.Add("spaces", verified->spaces);
    line.Add("keys", verified->keys).Add("value_bytes", verified->value_bytes).Add("leases", verified->leases);
    AddBackupIdentity(identity, line).Add("spaces_left_out", verified->spaces_left_out);
    PrintLine(AddContentCounts(verified->others, line).Line());
  } else {
    PrintLine(file + " was restored and read: revision " + std::to_string(verified->revision) + ", keys " +
              std::to_string(verified->keys) + ", bytes of values " + std::to_string(verified->value_bytes) +
              ", leases " + std::to_string(verified->leases) + ", made " + created_at +
              (verified->spaces == 0 ? "" : ", spaces " + std::to_string(verified->spaces)) +
              DescribeOthers(verified->others));
    PrintBackupIdentity(identity);
  }

  if (!verified->spaces_left_out.empty()) {
    const std::string gap = "this is not a whole backup. It lacks these spaces of its cluster: " +
                            server::AbbreviateNames(verified->spaces_left_out);
    if (!arguments.accept_loss)
      return Fail("snapshot verify", Status::DataLoss(gap + ". If that is intended, pass " + server::kAcceptLossFlag));
    std::fprintf(stderr, "warning: %s\n", gap.c_str());
  }
  return file == arguments.file ? kExitGood : VerifyNewerSpaceBackup(arguments, file);
}

}  // namespace

void AddSnapshotVerify(CLI::App& snapshot, Action* action) {
  auto arguments = std::make_shared<VerifyArguments>();
  CLI::App* verify =
      snapshot.add_subcommand("verify", "Test a snapshot by restoring it to a temporary directory and reading it.");
  verify->add_option("FILE", arguments->file, "snapshot, - for standard input, or a backup directory to use its newest")
      ->required();
  verify->add_option("--scratch", arguments->scratch, "temporary directory with free space for twice the file size")
      ->envname("TMPDIR")
      ->capture_default_str();
  verify->add_flag(server::kAcceptLossFlag, arguments->accept_loss, "accept a backup that lacks spaces of its cluster");
  verify->add_flag("--json", arguments->json, "print one JSON object");
  verify->footer(
      "Needs no cluster and opens no port. Exit status is 1 if verification fails,\n"
      "or if the backup lacks spaces of its cluster.\n"
      "Example:\n"
      "  quorate snapshot verify /var/backups/quorate");
  verify->callback([arguments, action] { *action = [arguments] { return RunVerify(*arguments); }; });
}

}  // namespace quorate::cli
