// Implements `quorate space save`, `restore`, `copy`, `recover` and `deleted`. Restore, copy and recover differ in
// where they get the state from, and all create the space with RestoreAs.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <optional>
#include <utility>

#include "backup/restore/point_in_time.h"
#include "backup/restore/progress.h"
#include "backup/restore/restore_etcd.h"
#include "backup/restore/restore_spaces.h"
#include "backup/restore/scratch_directory.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "cli/admin/space/space_command.h"
#include "cli/admin/space/space_print.h"
#include "cli/admin/space/spaces_client.h"
#include "cli/admin/space/transfer.h"
#include "cli/common/connection_flags.h"
#include "cli/common/rebuild_output.h"
#include "cli/common/time_argument.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_disk.h"
#include "server/services/space_messages.h"
#include "spaces/manager/space_restorer.h"
#include "toolkit/interrupt.h"
#include "toolkit/json.h"
#include "toolkit/table.h"

namespace quorate::cli::space {
namespace {

// A restored replica's clock starts before the space serves. SpaceRestorer may wait a second for the nodes' status, and
// then commits the change. A replaced space renews its locks until then.
constexpr std::uint64_t kSpaceStartDelayNs = 2 * kSecond;

struct BackupArguments {
  std::string name;
  std::string alternate_name;  // The value of --of or --as.
  v1::SpaceRequest settings;
  std::string file;
  std::vector<std::string> files;
  std::vector<std::string> data_dirs;
  std::string to_time;
  std::optional<Revision> to_revision;
  std::string id;
  std::string scratch = "/tmp";
  std::optional<Revision> bump;
  ConnectionArguments destination;
  bool deleted = false, replace = false, dry_run = false, accept_loss = false, allow_inconsistent = false;
  bool force = false;
};

struct RestoreSource {
  server::SourceState state;
  v1::SpaceRequest settings;  // The settings of the original space, if known.
};

v1::SpaceRequest OriginalSettings(const coord::Space& row) {
  v1::SpaceRequest settings = server::MakeSpaceInfo(row, {}, {}).settings();
  if (row.version == 0) settings.clear_quota_bytes();  // Only the name and the protocol are known.
  return settings;
}

void ClearPorts(v1::SpaceRequest* settings) {
  settings->clear_listen();
  settings->clear_listen_zookeeper();
  settings->clear_listen_consul();
  settings->clear_listen_dns();
}

class BackupCommand {
 public:
  BackupCommand(const BackupArguments& arguments, SpacesClient& spaces)
      : arguments_(arguments),
        spaces_(spaces),
        scratch_(arguments.scratch + "/quorate-space-" + std::to_string(env::OsRandom().Next())) {}

  Status Save() {
    RETURN_IF_ERROR(CheckBackupTarget(arguments_.file, arguments_.force));
    ASSIGN_OR_RETURN(const v1::BackupParts parts, SaveTo(arguments_.file));
    RETURN_IF_ERROR(spaces_.Print(parts, "Space " + arguments_.name + " saved in " + arguments_.file + "\n"));
    PrintBackupIdentity(server::ReadBackupIdentity(arguments_.file));
    return Status::Ok();
  }

  Status Restore() {
    RETURN_IF_ERROR(MakeScratch());
    Result<RestoreSource> source = ReadSource();
    if (arguments_.files.size() == 1) PrintBackupIdentity(server::ReadBackupIdentity(arguments_.files.front()));
    return source.ok() ? RestoreAs(arguments_.name, *std::move(source), spaces_, arguments_.replace) : source.status();
  }

  Status Copy() {
    ASSIGN_OR_RETURN(const std::unique_ptr<client::EtcdClient> destination_client, MakeClient(arguments_.destination));
    SpacesClient destination(*destination_client, spaces_.json());
    RETURN_IF_ERROR(destination.List().status());
    RETURN_IF_ERROR(MakeScratch());
    const std::string file = NewScratchPath();
    RETURN_IF_ERROR(SaveTo(file).status());
    ASSIGN_OR_RETURN(RestoreSource source, FromSnapshot(file, {}));
    ClearPorts(&source.settings);
    source.settings.clear_nodes();
    source.settings.clear_copies();
    source.settings.clear_across_zones();
    return RestoreAs(AlternateName(), std::move(source), destination, arguments_.replace);
  }

  Status Recover() {
    ASSIGN_OR_RETURN(const v1::SpaceInfo space, spaces_.Describe(arguments_.name));
    RETURN_IF_ERROR(MakeScratch());
    RETURN_IF_ERROR(CheckMajorityLost(space));
    const auto log_position = [](const RestoreSource& candidate) {
      return std::pair(candidate.state.header.meta.ballot.number, candidate.state.header.meta.last);
    };
    std::optional<RestoreSource> best;
    for (const v1::SpaceInfo::Copy& replica : space.copies()) {
      if (replica.role() == "unreachable" || replica.role() == "broken") continue;
      const std::string file = NewScratchPath();
      const Status saved = SaveTo(file, replica.node()).status();
      Result<RestoreSource> source = saved.ok() ? FromSnapshot(file, {}) : saved;
      if (!source.ok() && (replica.role() == "follower" || replica.role() == "leader")) return source.status();
      if (!source.ok() || !source->state.header.meta.last) continue;
      std::fprintf(stderr, "%s has the space up to revision %lld.\n", replica.node().c_str(),
                   static_cast<long long>(source->state.header.revision));
      if (!best || log_position(*source) > log_position(*best)) best = *std::move(source);
    }
    if (!best)
      return Status::FailedPrecondition(
          "no replica of the space responds with data: restore a backup (quorate space restore --replace)");
    std::fputs("Writes that the lost replicas acknowledged after that revision may be missing.\n", stderr);
    if (arguments_.dry_run) return spaces_.Print(space, "Nothing was changed.\n");
    const Result<v1::SpaceInfo> current = spaces_.Describe(arguments_.name);
    RETURN_IF_ERROR(current.ok() ? CheckMajorityLost(*current) : current.status());
    return RestoreAs(arguments_.name, *std::move(best), spaces_, /*replace=*/true);
  }

 private:
  Result<RestoreSource> ReadSource() {
    if (arguments_.to_revision || !arguments_.to_time.empty()) return FromPointInTime();
    if (int(!arguments_.files.empty()) + int(arguments_.deleted) + arguments_.data_dirs.size() != 1) {
      return Status::InvalidArgument(
          "specify exactly one source: FILE, --deleted or --from-data-dir. Only --to-time and --to-revision combine "
          "them");
    }
    if (arguments_.deleted) return FromDeleted();
    return arguments_.files.empty() ? FromDirectory() : FromFiles();
  }

  // Returns OK only if the space has lost its majority. A node that is merely slow also reports no role in `space`, so
  // this additionally tries a normal backup, which must fail.
  Status CheckMajorityLost(const v1::SpaceInfo& space) {
    const auto is_voting = [](const v1::SpaceInfo::Copy& replica) {
      return replica.role() == "leader" || replica.role() == "follower";
    };
    if (2 * std::ranges::count_if(space.copies(), is_voting) <= space.copies_size() && !SaveTo(NewScratchPath()).ok())
      return {};
    return Status::FailedPrecondition("the majority is not lost: most replicas of space " + arguments_.name +
                                      " respond. Nothing was changed");
  }

  Status MakeScratch() const {
    env::AsioExecutor executor;
    // Creates a directory that only its owner can access.
    return env::PosixDisk::Open(scratch_.path(), executor).status();
  }
  std::string NewScratchPath() { return scratch_.path() + "/" + std::to_string(++scratch_file_count_); }
  const std::string& AlternateName() const {
    return arguments_.alternate_name.empty() ? arguments_.name : arguments_.alternate_name;
  }

  Result<v1::BackupParts> SaveTo(const std::string& path, const std::string& survivor = {}) {
    if (arguments_.name.empty()) return Status::InvalidArgument("which space?");
    v1::PinRequest request;
    request.set_name(arguments_.name);
    request.set_survivor(survivor);
    request.set_allow_inconsistent(arguments_.allow_inconsistent);
    return SaveSpaces(spaces_.client(), request, path);
  }

  static Result<RestoreSource> MakeSource(Result<server::SourceState> state, const std::optional<coord::Space>& row) {
    if (!state.ok()) return state.status();
    return RestoreSource{*std::move(state), row ? OriginalSettings(*row) : v1::SpaceRequest()};
  }

  // Reads one space from the snapshot at `path`. If `source_name` is empty, it selects the only space in the file, or
  // else the space that has the target name.
  Result<RestoreSource> FromSnapshot(const std::string& path, const std::string& source_name) {
    ASSIGN_OR_RETURN(const std::vector<server::SpaceFilePart> parts, server::ReadSpaceFileParts(path));
    server::RestoreOptions options;
    options.file = path;
    if (parts.empty() && source_name.empty()) return MakeSource(server::FromFile(options), std::nullopt);
    if (parts.empty()) return Status::InvalidArgument("--of: " + path + " is not a snapshot of multiple spaces");
    std::vector<std::string> names;
    for (const server::SpaceFilePart& part : parts) {
      names.push_back(part.name());
      const bool is_chosen = part.name() == AlternateName() || (source_name.empty() && parts.size() == 1);
      if (!is_chosen) continue;
      if (!parts.back().inconsistent) return MakeSource(server::FromPart(path, part, NewScratchPath()), part.space);
      RETURN_IF_ERROR(rebuild_.LoadInconsistentBackup(path, parts));
      return FromRebuild(part.name());
    }
    std::ranges::sort(names);
    return Status::NotFound(path + " has no space " + AlternateName() + ": set --of to one of " +
                            server::AbbreviateNames(names));
  }

  Result<RestoreSource> FromFiles() {
    std::error_code ignored;
    if (arguments_.files.size() == 1 && !std::filesystem::is_directory(arguments_.files.front(), ignored)) {
      return FromSnapshot(arguments_.files.front(), arguments_.alternate_name);
    }
    server::RestoreOptions etcd;
    etcd.etcd_directories = arguments_.files;
    etcd.progress = [](const std::string& line) { std::fprintf(stderr, "%s\n", line.c_str()); };
    return MakeSource(server::ReadEtcdState(etcd, NewScratchPath()), std::nullopt);
  }

  Result<RestoreSource> FromRebuild(const std::string& name) {
    ASSIGN_OR_RETURN(const server::SourceSpace space, rebuild_.SpaceState(name, arguments_.accept_loss));
    PrintRebuildReport(rebuild_.Report(name), stderr);
    return MakeSource(space.open(), name == coord::kDefaultSpace ? std::nullopt : std::optional(space.row));
  }

  Result<RestoreSource> FromDirectory() {
    ASSIGN_OR_RETURN(const auto reader, server::DataDirectoryReader::Open(arguments_.data_dirs.front(),
                                                                          rebuild_.stores(), /*is_locked=*/false));
    RETURN_IF_ERROR(rebuild_.LoadDirectory(*reader));
    return FromRebuild(AlternateName());
  }

  Result<RestoreSource> FromPointInTime() {
    if (arguments_.data_dirs.empty() || arguments_.files.size() > 1 || arguments_.deleted)
      return Status::InvalidArgument(
          "--to-time and --to-revision need --from-data-dir, and at most one FILE to begin with");
    server::RestoreOptions options;
    if (!arguments_.files.empty()) options.file = arguments_.files.front();
    options.from_data_dirs = arguments_.data_dirs;
    options.to_revision = arguments_.to_revision;
    if (!arguments_.to_time.empty()) {
      ASSIGN_OR_RETURN(options.to_wall_ns, ParseTime(arguments_.to_time));
    }
    RETURN_IF_ERROR(server::LoadPointInTime(options, AlternateName(), &rebuild_));
    return FromRebuild(AlternateName());
  }

  Result<RestoreSource> FromDeleted() {
    ASSIGN_OR_RETURN(const v1::BackupParts deleted, ListDeletedSpaces(spaces_.client()));
    for (const v1::BackupPart& part : deleted.parts()) {
      if (arguments_.id.empty() ? part.name() != AlternateName() : Hex(part.space_id()) != arguments_.id) continue;
      v1::BackupParts selected;
      *selected.add_parts() = part;
      const std::string file = NewScratchPath();
      RETURN_IF_ERROR(Download(spaces_.client(), selected, file));
      return FromSnapshot(file, {});
    }
    return Status::NotFound("no reachable node has a snapshot of that deleted space: see quorate space deleted");
  }

  Status RestoreAs(const std::string& name, RestoreSource source, SpacesClient& spaces, bool replace) const {
    if (source.settings.name() != name) {
      ClearPorts(&source.settings);
      // The original's certificates must not count in another space, and strangers must not get the original's data.
      if (!source.settings.trusted_ca().empty()) source.settings.set_closed(true);
      source.settings.clear_trusted_ca();
    } else {
      source.settings.set_closed(source.settings.closed());  // An open space stays open, for its clients.
    }
    const v1::SpaceRequest& requested = arguments_.settings;
    const Result<v1::SpaceInfo> existing = spaces.Describe(name);
    if (existing.ok()) {
      if (!replace)
        return {StatusCode::kAlreadyExists, "space " + name + " already exists: choose another name, or use --replace"};
      if (requested.has_listen() || requested.has_listen_zookeeper() || requested.has_listen_consul() ||
          requested.has_listen_dns()) {
        return Status::InvalidArgument(
            "the restored space keeps the ports of the space that it replaces: change them with quorate space update");
      }
      source.settings = existing->settings();
      source.settings.set_closed(source.settings.closed());
    } else if (existing.status().code() != StatusCode::kNotFound) {
      return existing.status();
    }
    server::RestoreOptions options;
    options.bump = arguments_.bump;
    options.now_ns = env::PosixClock().WallNs();
    options.progress = [](const std::string& line) { std::fprintf(stderr, "%s\n", line.c_str()); };
    ASSIGN_OR_RETURN(const etcdserverpb::StatusResponse member, spaces.client().MemberStatus());
    options.member_revision = member.header().revision();
    const Revision replaced_revision = existing.ok() ? std::max<Revision>(existing->revision(), 1) : 0;
    server::WarnAboutBump(options, source.state, replaced_revision);
    source.state.start_delay_ns = kSpaceStartDelayNs;
    ASSIGN_OR_RETURN(const Revision bump, server::PrepareBump(options, &source.state, replaced_revision));
    const Revision old_revision = source.state.header.revision;
    if (!requested.nodes().empty()) source.settings.clear_copies();
    source.settings.MergeFrom(requested);
    source.settings.set_name(name);
    v1::PlantRequest request;
    *request.mutable_settings() = source.settings;
    request.set_replace(replace);
    ASSIGN_OR_RETURN(const v1::SpaceInfo space, RestoreSpace(spaces.client(), request, source.state, bump));
    // Wait until the replaced space is deleted. Until it closes, it still accepts writes through nodes whose space
    // table is stale.
    if (existing.ok()) {
      const std::string replaced_name = spaces::ReplacedName(name, GroupId(existing->id()));
      if (!spaces.WaitForDeletion(replaced_name, existing->id()))
        std::fprintf(stderr, "The replaced space is still being deleted, under the name %s.\n", replaced_name.c_str());
    }
    return spaces.Print(
        space,
        "Space " + name + " serves on " + ReplicaNodeNames(space) + ": the state of revision " +
            std::to_string(old_revision) + ", now revision " + std::to_string(old_revision + bump) + "\n" +
            (space.state() == "serving" ? "" : "It does not have all its copies yet: see quorate space describe\n"));
  }

  const BackupArguments& arguments_;
  SpacesClient& spaces_;
  const server::ScratchDirectory scratch_;
  server::Rebuild rebuild_{scratch_.path() + "/rebuild"};
  int scratch_file_count_ = 0;
};

Status ListDeleted(SpacesClient& spaces) {
  ASSIGN_OR_RETURN(const v1::BackupParts deleted, ListDeletedSpaces(spaces.client()));
  Table table({"NAME", "ID", "DELETED", "KEPT ON"});
  for (const v1::BackupPart& part : deleted.parts()) {
    table.Add({part.name(), Hex(part.space_id()), FormatTime(static_cast<std::int64_t>(MsToNs(part.deleted_unix_ms()))),
               part.node()});
  }
  return spaces.Print(deleted, table.Text());
}

}  // namespace

void AddBackupCommands(CLI::App& space, Action* action) {
  constexpr int kBackupTimeoutSeconds = 120;  // The server opens a large state before it acknowledges the last chunk.
  const auto arguments = std::make_shared<BackupArguments>();
  arguments->destination.timeout_seconds = kBackupTimeoutSeconds;
  const auto add = [&](const char* name, const char* help, Status (BackupCommand::*run)()) -> CLI::App& {
    CLI::App& command = AddCommand(space, name, help, action, [arguments, run](SpacesClient& spaces) {
      CatchInterrupts();
      server::ProgressDisplay progress;
      return (BackupCommand(*arguments, spaces).*run)();
    });
    command.get_option("--timeout")->default_val(kBackupTimeoutSeconds);
    command.add_option("NAME", arguments->name, "space name")->required();
    return command;
  };
  CLI::App& save = add("save", "Save one space, with its settings, to a file.", &BackupCommand::Save);
  AddInconsistentOption(save, &arguments->allow_inconsistent);
  AddForceOption(save, &arguments->force);
  save.add_option("FILE", arguments->file, "output file; written to FILE.part first")->required();

  CLI::App& restore =
      add("restore", "Create a space from a backup, a deleted space or etcd data.", &BackupCommand::Restore);
  restore.add_option("FILE", arguments->files, "Quorate or etcd snapshot, or the data directories of a stopped etcd");
  CLI::Option* deleted =
      restore.add_flag("--deleted", arguments->deleted, "restore the snapshot kept when the space was last deleted");
  restore.add_option("--id", arguments->id, "ID of an earlier deleted space, as shown by `space deleted`")
      ->needs(deleted);
  AddSourceDirectoriesOption(restore, &arguments->data_dirs,
                             "restore from the replica in a stopped node's data directory");
  CLI::Option* to_time =
      restore.add_option("--to-time", arguments->to_time, "replay that node's log after FILE, up to this time");
  restore.add_option("--to-revision", arguments->to_revision, "replay it up to this revision")->excludes(to_time);
  AddAcceptLossOption(restore, &arguments->accept_loss);
  restore.add_option("--of", arguments->alternate_name, "name of the space in the source (default: NAME)");

  CLI::App& copy = add("copy", "Copy the current state of a space to another cluster.", &BackupCommand::Copy);
  copy.add_option("--to", arguments->destination.endpoints, "comma-separated endpoints of the destination cluster")
      ->required();
  copy.add_option("--as", arguments->alternate_name, "name of the space in the destination (default: NAME)");
  AddInconsistentOption(copy, &arguments->allow_inconsistent);
  AddAcceptLossOption(copy, &arguments->accept_loss);
  AddSecurityOptions(copy, "dest-", &arguments->destination);

  CLI::App& recover =
      add("recover", "Rebuild a space from one replica after losing the majority.", &BackupCommand::Recover);
  recover.add_flag("--dry-run", arguments->dry_run, "only show the revision of each surviving replica");

  for (CLI::App* command : {&restore, &copy, &recover}) {
    if (command != &recover)
      command->add_flag("--replace", arguments->replace,
                        "replace an existing space of the same name once the new one is complete");
    AddSettingsOptions(*command, &arguments->settings);
    command->add_option("--bump-revision", arguments->bump, "amount to add to the revision (default: from the clock)")
        ->check(CLI::Range(Revision{0}, Revision{1} << 62));
    command
        ->add_option("--scratch", arguments->scratch,
                     "temporary directory with free space for twice the size of the space")
        ->envname("TMPDIR")
        ->capture_default_str();
  }
  AddCommand(space, "deleted", "Show the deleted spaces that can still be restored.", action, ListDeleted);
}

}  // namespace quorate::cli::space
