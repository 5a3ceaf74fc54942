// `quorate space save | restore | copy | recover | deleted`. Each finds a state, and all but save plant it.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <optional>
#include <utility>

#include "backup/restore/part.h"
#include "backup/restore/recover.h"
#include "backup/restore/restore_etcd.h"
#include "backup/restore/restore_spaces.h"
#include "base/quantities.h"
#include "cli/admin/space/space_command.h"
#include "cli/admin/space/space_print.h"
#include "cli/admin/space/spaces_client.h"
#include "cli/admin/space/transfer.h"
#include "cli/common/interrupt.h"
#include "cli/common/json.h"
#include "cli/common/table.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_disk.h"
#include "server/services/messages.h"
#include "spaces/manager/nursery.h"

namespace quorate::cli::space {
namespace {

struct BackupArguments {
  std::string name;
  std::string other_name;  // --of, --as
  v1::SpaceRequest settings;
  std::string file;
  std::vector<std::string> files;
  std::string data_dir;
  std::string id;
  std::string scratch = "/tmp";
  std::optional<Revision> bump;
  ConnectionArguments destination;
  bool deleted = false, replace = false, dry_run = false;
};

struct FoundState {
  server::OldState state;
  v1::SpaceRequest settings;  // that it had
};

v1::SpaceRequest FormerSettings(const coord::Space& row) {
  v1::SpaceRequest settings = server::spaces::InfoOf(row, {}, {}).settings();
  if (row.version == 0) settings.clear_quota_bytes();  // only name and protocol were known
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
    const Result<v1::BackupParts> parts = SaveTo(arguments_.file);
    return parts.ok() ? spaces_.Print(*parts, "Space " + arguments_.name + " saved in " + arguments_.file + "\n")
                      : parts.status();
  }

  Status Restore() {
    if (int(!arguments_.files.empty()) + int(arguments_.deleted) + int(!arguments_.data_dir.empty()) != 1) {
      return Status::InvalidArgument("say from what: FILE, --deleted or --from-data-dir");
    }
    RETURN_IF_ERROR(MakeScratch());
    Result<FoundState> found = arguments_.deleted         ? FromDeleted()
                               : arguments_.files.empty() ? FromDirectory()
                                                          : FromFiles();
    return found.ok() ? RestoreAs(arguments_.name, *std::move(found), spaces_, arguments_.replace) : found.status();
  }

  Status Copy() {
    const Result<std::unique_ptr<client::EtcdClient>> there = MakeClient(arguments_.destination);
    RETURN_IF_ERROR(there.status());
    SpacesClient destination(**there, spaces_.json());
    RETURN_IF_ERROR(destination.List().status());
    RETURN_IF_ERROR(MakeScratch());
    const std::string file = NewPath();
    RETURN_IF_ERROR(SaveTo(file).status());
    Result<FoundState> found = FromSnapshot(file, {});
    RETURN_IF_ERROR(found.status());
    ClearPorts(&found->settings);
    found->settings.clear_nodes();
    found->settings.clear_copies();
    found->settings.clear_across_zones();
    return RestoreAs(OtherName(), *std::move(found), destination, arguments_.replace);
  }

  Status Recover() {
    const Result<v1::SpaceInfo> space = spaces_.Describe(arguments_.name);
    RETURN_IF_ERROR(space.status());
    RETURN_IF_ERROR(MakeScratch());
    RETURN_IF_ERROR(CheckLost(*space));
    const auto reach = [](const FoundState& one) {
      return std::pair(one.state.header.meta.ballot.number, one.state.header.meta.last);
    };
    std::optional<FoundState> best;
    for (const v1::SpaceInfo::Copy& replica : space->copies()) {
      if (replica.role() == "unreachable" || replica.role() == "broken") continue;
      const std::string file = NewPath();
      const Status saved = SaveTo(file, replica.node()).status();
      Result<FoundState> found = saved.ok() ? FromSnapshot(file, {}) : saved;
      if (!found.ok() && (replica.role() == "follower" || replica.role() == "leader")) return found.status();
      if (!found.ok() || !found->state.header.meta.last) continue;
      std::fprintf(stderr, "%s has it up to revision %lld.\n", replica.node().c_str(),
                   static_cast<long long>(found->state.header.revision));
      if (!best || reach(*found) > reach(*best)) best = *std::move(found);
    }
    if (!best)
      return Status::FailedPrecondition("no copy of it answers: restore a backup (quorate space restore --replace)");
    std::fputs("May be missing: what the lost copies acknowledged after that.\n", stderr);
    if (arguments_.dry_run) return spaces_.Print(*space, "Nothing was changed.\n");
    const Result<v1::SpaceInfo> now = spaces_.Describe(arguments_.name);
    RETURN_IF_ERROR(now.ok() ? CheckLost(*now) : now.status());
    return RestoreAs(arguments_.name, *std::move(best), spaces_, /*replace=*/true);
  }

 private:
  // A node that is only slow has no role in `space`, so the group itself is asked too.
  Status CheckLost(const v1::SpaceInfo& space) {
    const auto votes = [](const v1::SpaceInfo::Copy& replica) {
      return replica.role() == "leader" || replica.role() == "follower";
    };
    if (2 * std::ranges::count_if(space.copies(), votes) <= space.copies_size() && !SaveTo(NewPath()).ok()) return {};
    return Status::FailedPrecondition("no majority is lost: most copies of space " + arguments_.name +
                                      " answer. Nothing was changed");
  }

  Status MakeScratch() const {
    env::AsioExecutor executor;
    return env::PosixDisk::Open(scratch_.path(), executor).status();  // for its owner alone
  }
  std::string NewPath() { return scratch_.path() + "/" + std::to_string(++paths_); }
  const std::string& OtherName() const {
    return arguments_.other_name.empty() ? arguments_.name : arguments_.other_name;
  }

  Result<v1::BackupParts> SaveTo(const std::string& path, const std::string& survivor = {}) {
    if (arguments_.name.empty()) return Status::InvalidArgument("which space?");
    v1::PinRequest request;
    request.set_name(arguments_.name);
    request.set_survivor(survivor);
    return SaveSpaces(spaces_.client(), request, path);
  }

  static Result<FoundState> With(Result<server::OldState> state, const std::optional<coord::Space>& row) {
    if (!state.ok()) return state.status();
    return FoundState{*std::move(state), row ? FormerSettings(*row) : v1::SpaceRequest()};
  }

  // `of` empty: the only one, or that of the new name.
  Result<FoundState> FromSnapshot(const std::string& path, const std::string& of) {
    const Result<std::vector<server::SpacePart>> parts = server::PartsOf(path);
    if (!parts.ok()) return parts.status();
    server::RestoreOptions plain;
    plain.file = path;
    if (parts->empty() && of.empty()) return With(server::FromFile(plain), std::nullopt);
    if (parts->empty()) return Status::InvalidArgument("--of: " + path + " is no file of several spaces");
    std::vector<std::string> names;
    for (const server::SpacePart& part : *parts) {
      if (part.name() == OtherName() || (of.empty() && parts->size() == 1))
        return With(server::FromPart(path, part, NewPath()), part.space);
      names.push_back(part.name());
    }
    std::ranges::sort(names);
    return Status::NotFound(path + " has no space " + OtherName() + ": --of names one of " + server::SomeNames(names));
  }

  Result<FoundState> FromFiles() {
    std::error_code ignored;
    if (arguments_.files.size() == 1 && !std::filesystem::is_directory(arguments_.files.front(), ignored)) {
      return FromSnapshot(arguments_.files.front(), arguments_.other_name);
    }
    server::RestoreOptions etcd;
    etcd.etcd_directories = arguments_.files;
    etcd.progress = [](const std::string& line) { std::fprintf(stderr, "%s\n", line.c_str()); };
    return With(server::FromEtcd(etcd, NewPath()), std::nullopt);
  }

  Result<FoundState> FromDirectory() {
    const Result<server::OldSpace> space = server::SpaceInDirectory(arguments_.data_dir, OtherName(), scratch_.path());
    return space.ok() ? With(space->open(), space->row) : space.status();
  }

  Result<FoundState> FromDeleted() {
    const Result<v1::BackupParts> all = DeletedSpaces(spaces_.client());
    if (!all.ok()) return all.status();
    for (const v1::BackupPart& part : all->parts()) {
      if (arguments_.id.empty() ? part.name() != OtherName() : Hex(part.space_id()) != arguments_.id) continue;
      v1::BackupParts one;
      *one.add_parts() = part;
      const std::string file = NewPath();
      RETURN_IF_ERROR(Download(spaces_.client(), one, file));
      return FromSnapshot(file, {});
    }
    return Status::NotFound("no node that answers keeps such a space: see quorate space deleted");
  }

  Status RestoreAs(const std::string& name, FoundState found, SpacesClient& spaces, bool replace) const {
    const Revision old = found.state.header.revision;
    Revision bump = found.state.newest ? 0 : server::kDefaultBump;
    if (found.settings.name() != name) ClearPorts(&found.settings);
    const v1::SpaceRequest& requested = arguments_.settings;
    const Result<v1::SpaceInfo> existing = spaces.Describe(name);
    if (existing.ok()) {
      if (!replace)
        return {StatusCode::kAlreadyExists, "space " + name + " exists: take another name, or --replace it"};
      if (requested.has_listen() || requested.has_listen_zookeeper() || requested.has_listen_consul() || requested.has_listen_dns()) {
        return Status::InvalidArgument(
            "it gets the ports of the space that it replaces: quorate space update changes them");
      }
      found.settings = existing->settings();
      bump = server::kDefaultBump + std::max(existing->revision(), old) - old;
    } else if (existing.status().code() != StatusCode::kNotFound) {
      return existing.status();
    }
    bump = arguments_.bump.value_or(bump);
    if (!requested.nodes().empty()) found.settings.clear_copies();
    found.settings.MergeFrom(requested);
    found.settings.set_name(name);
    v1::PlantRequest first;
    *first.mutable_settings() = found.settings;
    first.set_replace(replace);
    const Result<v1::SpaceInfo> space = RestoreSpace(spaces.client(), first, found.state, bump);
    if (!space.ok()) return space.status();
    // Until it has closed, it takes writes through a node whose table is behind.
    if (existing.ok() && !existing->leader().empty()) {
      const std::string former = fleet::ReplacedName(name, GroupId(existing->id()));
      if (!spaces.AwaitEnd(former, existing->id()))
        std::fprintf(stderr, "The space that it replaces is still being deleted, as %s.\n", former.c_str());
    }
    return spaces.Print(
        *space,
        "Space " + name + " serves on " + NodesOf(*space) + ": the state of revision " + std::to_string(old) +
            ", now revision " + std::to_string(old + bump) + "\n" +
            (space->state() == "serving" ? "" : "It does not have all its copies yet: see quorate space describe\n"));
  }

  const BackupArguments& arguments_;
  SpacesClient& spaces_;
  const server::Part scratch_;
  int paths_ = 0;
};

Status ListDeleted(SpacesClient& spaces) {
  const Result<v1::BackupParts> all = DeletedSpaces(spaces.client());
  if (!all.ok()) return all.status();
  Table table({"NAME", "ID", "DELETED", "KEPT ON"});
  for (const v1::BackupPart& part : all->parts()) {
    table.Add({part.name(), Hex(part.space_id()),
               FormatTime(static_cast<std::int64_t>(part.deleted_unix_ms() * 1'000'000)), part.node()});
  }
  return spaces.Print(*all, table.Text());
}

}  // namespace

void AddBackups(CLI::App& space, Action* action) {
  constexpr int kBackupTimeoutSeconds = 120;  // a large state is opened before its last piece is answered
  const auto all = std::make_shared<BackupArguments>();
  all->destination.timeout_seconds = kBackupTimeoutSeconds;
  const auto add = [&](const char* name, const char* help, Status (BackupCommand::*run)()) -> CLI::App& {
    CLI::App& command = AddCommand(space, name, help, action, [all, run](SpacesClient& spaces) {
      CatchInterrupts();
      return (BackupCommand(*all, spaces).*run)();
    });
    command.get_option("--timeout")->default_val(kBackupTimeoutSeconds);
    command.add_option("NAME", all->name, "of the space")->required();
    return command;
  };
  add("save", "Save one space, with its settings, to a file.", &BackupCommand::Save)
      .add_option("FILE", all->file, "where to; written to FILE.part first")
      ->required();

  CLI::App& restore = add("restore", "Make a space of a backup, a deleted space or an etcd.", &BackupCommand::Restore);
  restore.add_option("FILE", all->files, "a snapshot, also one of etcd; or the data directories of a stopped etcd");
  CLI::Option* deleted = restore.add_flag("--deleted", all->deleted, "from what its last deletion has left");
  restore.add_option("--id", all->id, "of an earlier one, as `space deleted` shows it")->needs(deleted);
  restore.add_option("--from-data-dir", all->data_dir, "from the copy in a stopped node's directory");
  restore.add_option("--of", all->other_name, "the name that it had there (default: NAME)");

  CLI::App& copy = add("copy", "Copy a space, as it is now, to another cluster.", &BackupCommand::Copy);
  copy.add_option("--to", all->destination.endpoints, "endpoints of that cluster, between commas")->required();
  copy.add_option("--as", all->other_name, "its name there (default: NAME)");
  AddSecurityOptions(copy, "dest-", &all->destination);

  CLI::App& recover = add("recover", "Go on from one copy of a space when most are lost.", &BackupCommand::Recover);
  recover.add_flag("--dry-run", all->dry_run, "only say what the copies have");

  for (CLI::App* command : {&restore, &copy, &recover}) {
    if (command != &recover)
      command->add_flag("--replace", all->replace, "delete the space of that name once this one is whole");
    AddSettings(*command, &all->settings);
    command
        ->add_option("--bump-revision", all->bump, "by how much the revision is raised (default: a thousand million)")
        ->check(CLI::Range(Revision{0}, Revision{1} << 62));
    command->add_option("--scratch", all->scratch, "a folder with room for twice the space")
        ->envname("TMPDIR")
        ->capture_default_str();
  }
  AddCommand(space, "deleted", "Show the deleted spaces that can still be restored.", action, ListDeleted);
}

}  // namespace quorate::cli::space
