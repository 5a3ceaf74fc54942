// `quorate snapshot restore`: a data directory for a member of a new cluster.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include "backup/restore/backup_identity.h"
#include "backup/restore/point_in_time.h"
#include "backup/restore/progress.h"
#include "backup/restore/restore.h"
#include "backup/restore/restore_spaces.h"
#include "cli/admin/snapshot/snapshot_parts.h"
#include "cli/admin/snapshot/standard_streams.h"
#include "cli/common/action.h"
#include "cli/common/cluster_id_option.h"
#include "cli/common/rebuild_output.h"
#include "cli/common/start_command.h"
#include "cli/common/time_argument.h"
#include "env/posix/os_random.h"
#include "node/config/config.h"
#include "toolkit/connection.h"
#include "toolkit/json.h"

namespace quorate::cli {
namespace {

struct RestoreArguments {
  server::ServeFlags flags;
  std::vector<std::string> from;  // a snapshot, or directories of an etcd
  std::vector<std::string> etcd_wal_dirs;
  std::vector<std::string> from_data_dirs;
  ClusterId cluster;
  std::string trust;
  std::string to_time;
  std::string scratch = "/tmp";
  std::optional<Revision> to_revision;
  std::optional<Revision> bump;
  bool show_range = false;
  bool accept_loss = false;
  bool json = false;
};

int FailRestore(const Status& status) {
  return FailToRun("snapshot restore", status.message());
}

void PrintRange(const server::RestoreRange& range, bool json) {
  if (json) {
    JsonObject line;
    line.Add("first_index", range.first.value).Add("last_index", range.last.value);
    line.Add("from_revision", range.from_revision).Add("to_revision", range.to_revision);
    line.Add("from_time", FormatTime(range.first_wall_ns)).Add("to_time", FormatTime(range.last_wall_ns));
    line.Add("gap", range.gap).Add("log_damage", range.log_damage);
    std::puts(AddRebuildReport(range.latest, line).Line().c_str());
    return;
  }
  std::printf("revisions %lld to %lld, %s to %s (entries %llu to %llu)\n", static_cast<long long>(range.from_revision),
              static_cast<long long>(range.to_revision), FormatTime(range.first_wall_ns).c_str(),
              FormatTime(range.last_wall_ns).c_str(), static_cast<unsigned long long>(range.first.value),
              static_cast<unsigned long long>(range.last.value));
  if (!range.gap.empty()) std::printf("it goes back no further because of %s\n", range.gap.c_str());
  PrintRebuildReport(range.latest, stdout);
}

// By name. A directory that is called after this member is called after each.
std::vector<std::string> StartCommands(const server::ServeConfig& config) {
  std::vector<std::string> commands;
  const std::size_t name_at = config.data_dir.rfind('/') + 1;
  const bool named = std::filesystem::path(config.data_dir).stem() == config.name;
  for (const server::Member& member : config.members) {
    std::string directory = config.data_dir;
    if (named) directory.replace(name_at, config.name.size(), member.name);
    commands.push_back(StartCommand(member, directory, config.protocol));
  }
  std::sort(commands.begin(), commands.end());
  return commands;
}

void PrintReport(const server::RestoreReport& report, const RestoreArguments& arguments,
                 const server::RestoreOptions& options) {
  const std::vector<std::string> commands = StartCommands(options.config);
  const Result<server::BackupIdentity> backup = server::ReadBackupIdentity(options.file);
  if (!arguments.json) PrintBackupIdentity(backup);
  PrintRebuildReport(report.rebuild, stderr);
  if (!report.spaces_left_out.empty()) {
    std::fprintf(stderr,
                 "warning: the old cluster had spaces that are NOT restored: %s\n  quorate space restore brings each "
                 "back from its own backup.\n",
                 server::AbbreviateNames(report.spaces_left_out).c_str());
  }
  if (arguments.json) {
    JsonObject line;
    line.Add("data_dir", arguments.flags.data_dir).AddHex("cluster_id", report.cluster.value);
    line.AddHex("member_id", report.member.value).Add("revision", std::int64_t{report.revision});
    line.Add("old_revision", std::int64_t{report.old_revision}).Add("applied_index", report.last.value);
    line.Add("rows", report.rows).Add("bytes", report.bytes).Add("serve", commands);
    line.Add("spaces", report.spaces).Add("spaces_left_out", report.spaces_left_out);
    if (!report.ca_fingerprint.empty()) line.Add("ca_fingerprint", HexBytes(report.ca_fingerprint));
    std::puts(AddBackupIdentity(backup, AddRebuildReport(report.rebuild, line)).Line().c_str());
    return;
  }
  std::printf("restored member %s of the new cluster %s in %s: the state of revision %lld, now revision %lld\n",
              arguments.flags.name.c_str(), Hex(report.cluster.value).c_str(), arguments.flags.data_dir.c_str(),
              static_cast<long long>(report.old_revision), static_cast<long long>(report.revision));
  if (!report.spaces.empty()) std::printf("with the spaces %s\n", server::AbbreviateNames(report.spaces).c_str());
  if (!report.listed_clients.empty()) {
    std::printf(
        "Credentials of these users are valid, even if they were revoked since: %s. See quorate credentials list.\n",
        server::AbbreviateNames(report.listed_clients).c_str());
  }
  if (report.raises_at_start)
    std::puts("The first leader raises the revision again, by its clock, except under --feature-level-max 12.");
  if (report.lock_holders != 0)
    std::puts("Locks that were held stay blocked for one TTL after the start. `quorate locks break` frees one sooner.");
  if (!report.ca_fingerprint.empty())
    std::puts(
        "The old cluster came from `quorate init`. Unless its nodes still have their settings, use init --backup.");
  std::puts(commands.size() == 1 ? "Start it, with your other settings:"
                                 : "Restore the same for each member, with its --name and --data-dir. Then start them, "
                                   "with your other settings:");
  for (const std::string& command : commands) std::printf("  %s\n", command.c_str());
}

bool IsBackupFolder(const std::string& folder) {
  const Result<std::vector<server::BackupFile>> files = server::ListBackupFiles(folder);
  const auto is_ours = [](const server::BackupFile& file) { return file.header.has_value(); };
  std::error_code ignored;
  return files.ok() && std::ranges::any_of(*files, is_ours) && !std::filesystem::exists(folder + "/member", ignored);
}

// A file is a snapshot. A directory holds backups, or else it is an etcd's.
Status ReadSources(const RestoreArguments& arguments, server::RestoreOptions* options) {
  for (std::string source : arguments.from) {
    std::error_code ignored;
    if (source == kStandardStream || !std::filesystem::is_directory(source, ignored)) {
      options->file = source;
      continue;
    }
    if (IsBackupFolder(source)) {
      ASSIGN_OR_RETURN(options->file, server::ChooseBackup(source));
      ASSIGN_OR_RETURN(const server::BackupIdentity chosen, server::ReadBackupIdentity(options->file));
      if (!chosen.has_default()) {
        return Status::FailedPrecondition("the newest backup, " + options->file + ", holds only " + chosen.ToString() +
                                          ". To make a cluster of it, name that file");
      }
      std::fprintf(stderr, "Using %s. Every member must use this file.\n", options->file.c_str());
      continue;
    }
    while (source.size() > 1 && source.ends_with('/')) source.pop_back();
    options->etcd_directories.push_back(source);
  }
  const std::size_t directories = options->etcd_directories.size();
  if (arguments.from.size() > 1 && directories < arguments.from.size()) {
    return Status::InvalidArgument("one snapshot is restored, or the data directories of one etcd's members");
  }
  if (directories > 0 && !arguments.from_data_dirs.empty()) {
    return Status::InvalidArgument("--from-data-dir goes on from a snapshot: " + arguments.from.front() +
                                   " is a directory");
  }
  if (!arguments.etcd_wal_dirs.empty() && arguments.etcd_wal_dirs.size() != directories) {
    return Status::InvalidArgument("--etcd-wal-dir: name one for each data directory of the etcd, in their order");
  }
  if (!arguments.trust.empty() && directories == 0)
    return Status::InvalidArgument("--trust needs the data directories of an etcd");
  options->trusted_directory = arguments.trust;
  options->etcd_wal_directories = arguments.etcd_wal_dirs;
  return Status::Ok();
}

Status RefuseMissingSpaces(bool accept_loss, const server::RestoreReport& restored) {
  std::vector<std::string> losses;
  losses.reserve(restored.spaces_left_out.size());
  for (const std::string& name : restored.spaces_left_out) losses.push_back("space " + name + ": the source lacks it");
  return server::RefuseLosses(losses, accept_loss);
}

int RunRestore(const RestoreArguments& arguments) {
  const bool with_log = !arguments.from_data_dirs.empty();
  const bool with_goal = arguments.to_revision.has_value() || !arguments.to_time.empty();
  if (!with_log && (with_goal || arguments.show_range)) {
    return FailRestore(Status::InvalidArgument(
        "--to-revision, --to-time and --show-range need the log of a member: name its directory with --from-data-dir"));
  }
  if (with_log && !with_goal && !arguments.show_range && !arguments.cluster) {
    return FailRestore(Status::InvalidArgument(
        "--from-data-dir needs --to-revision, --to-time or --show-range, or else --cluster-id"));
  }
  if (!with_log && arguments.from.empty()) return FailRestore(Status::InvalidArgument("which FILE?"));
  server::RestoreOptions options;
  if (const Status good = ReadSources(arguments, &options); !good.ok()) return FailRestore(good);
  options.from_data_dirs = arguments.from_data_dirs;
  options.latest_of_cluster = arguments.cluster;
  options.to_revision = arguments.to_revision;
  options.bump = arguments.bump;
  options.raises_at_start = true;
  options.accept_loss = arguments.accept_loss;
  options.progress = [](const std::string& line) { std::fprintf(stderr, "%s\n", line.c_str()); };
  options.before_commit = std::bind_front(RefuseMissingSpaces, arguments.accept_loss);
  if (!arguments.to_time.empty()) {
    const Result<std::int64_t> time = ParseTime(arguments.to_time);
    if (!time.ok()) return FailRestore(Status::InvalidArgument("--to-time: " + time.status().message()));
    options.to_wall_ns = *time;
  }
  if (!arguments.show_range) {
    Result<server::ServeConfig> config = server::Validate(arguments.flags);
    if (!config.ok()) return FailRestore(config.status());
    options.config = *std::move(config);
  }
  server::ProgressDisplay progress;
  const bool from_stdin = options.file == kStandardStream;
  if (from_stdin) {
    const Result<std::string> spooled = SpoolStdin(arguments.scratch);
    if (!spooled.ok()) return FailRestore(spooled.status());
    options.file = *spooled;
  }
  const auto fail = [&](const Status& status) {
    return FailRestore(from_stdin ? NameStdinIn(status, options.file) : status);
  };
  if (arguments.show_range) {
    const std::string scratch = arguments.scratch + "/quorate-range-" + std::to_string(env::OsRandom().Next());
    const Result<server::RestoreRange> range = server::ShowRestoreRange(options, scratch);
    if (!range.ok()) return fail(range.status());
    PrintRange(*range, arguments.json);
    return kExitGood;
  }
  const Result<server::RestoreReport> report = server::Restore(options);
  if (!report.ok()) return fail(report.status());
  PrintReport(*report, arguments, options);
  return kExitGood;
}

void AddDirectorySetOption(CLI::App& restore, ClusterId* cluster) {
  AddClusterIdOption(restore, "--cluster-id", cluster,
                     "restore the latest state of this cluster from copies of its data directories, such as volume "
                     "snapshots; each space comes from the --from-data-dir that has most of it")
      ->needs("--from-data-dir")
      ->excludes("FILE", "--to-revision", "--to-time", "--show-range");
}

}  // namespace

void AddSnapshotRestore(CLI::App& snapshot, Action* action) {
  auto arguments = std::make_shared<RestoreArguments>();
  CLI::App* restore = snapshot.add_subcommand("restore", "Create the data directory for a member of a new cluster.");
  restore->add_option(
      "FILE", arguments->from,
      "Quorate or etcd snapshot, - for standard input, a backup directory to use its newest, or the data "
      "directories of an etcd cluster; use the same source for every member");
  restore
      ->add_option("--scratch", arguments->scratch,
                   "temporary directory for --show-range, and for a snapshot that arrives through a pipe")
      ->envname("TMPDIR")
      ->capture_default_str();
  for (const server::FlagSpec& spec : server::ServeFlagSpecs()) {
    const std::string name(spec.name);
    if (name != "name" && name != "data-dir" && name != "protocol" && name != "initial-cluster" &&
        name != "cluster-token" && name != "advertise-peer") {
      continue;
    }
    const std::string etcdctls = name == "cluster-token"    ? ",--initial-cluster-token"
                                 : name == "advertise-peer" ? ",--initial-advertise-peer-urls"
                                                            : "";
    restore->add_option(std::string("--").append(name).append(etcdctls), arguments->flags.*spec.field,
                        std::string(spec.help));
  }
  static bool unused = false;  // a file without a digest is taken, one with a wrong digest never
  restore->add_flag("--skip-hash-check", unused)->group("");
  restore
      ->add_option(
          "--bump-revision", arguments->bump,
          "amount to add to the revision; 0 = unchanged (default: from the clock, or 0 for etcd data directories)")
      ->check(CLI::Range(Revision{0}, Revision{1} << 62));
  restore
      ->add_option("--etcd-wal-dir", arguments->etcd_wal_dirs,
                   "log directory of an etcd member that used --wal-dir; repeat for each data directory")
      ->allow_extra_args(false);
  AddSourceDirectoriesOption(
      *restore, &arguments->from_data_dirs,
      "data directory of a stopped member whose log to replay after the snapshot; repeat it if no member "
      "has all spaces");
  restore->add_option("--trust", arguments->trust,
                      "etcd data directory whose keys are right, if the directories differ");
  AddAcceptLossOption(*restore, &arguments->accept_loss);
  auto* revision = restore->add_option("--to-revision", arguments->to_revision,
                                       "replay the log up to this revision of the space default");
  restore->add_option("--to-time", arguments->to_time, "replay the log up to this time, by the leader's clock")
      ->excludes(revision);
  restore->add_flag("--show-range", arguments->show_range,
                    "only show the range that --from-data-dir can be replayed to");
  AddDirectorySetOption(*restore, &arguments->cluster);
  restore->add_flag("--json", arguments->json, "print one JSON object");
  restore->footer(
      "Creates --data-dir, which must not exist. Then start `quorate serve` with it.\n"
      "The new cluster has a new ID, the members of --initial-cluster, all keys, all\n"
      "leases with their remaining time, and no alarms. The revision is raised and all\n"
      "earlier revisions count as compacted, so clients never see a revision reused.\n"
      "For a stopped or crashed etcd, give the data directories of a majority of its\n"
      "members. The most advanced log is restored in full. The directories are not\n"
      "modified, and revisions continue unchanged.\n"
      "Examples:\n"
      "  quorate snapshot restore backup.snap --name n1 --data-dir n1.data --initial-cluster "
      "n1=10.0.0.1:2380,n2=10.0.0.2:2380,n3=10.0.0.3:2380\n"
      "  quorate snapshot restore /var/lib/etcd --name n1 --data-dir n1.data\n"
      "  quorate snapshot restore backup.snap --from-data-dir old.data --to-time 2026-11-25T01:02:03Z --data-dir "
      "n1.data\n"
      "The last example needs a log kept by `quorate serve --log-retention 24h`.");
  restore->callback([arguments, action] { *action = [arguments] { return RunRestore(*arguments); }; });
}

}  // namespace quorate::cli
