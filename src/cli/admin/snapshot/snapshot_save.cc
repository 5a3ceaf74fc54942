// Implements `quorate snapshot save`, which saves a running cluster to a file, a folder or standard output.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backup/etcd/state.h"
#include "backup/restore/progress.h"
#include "backup/restore/restore_spaces.h"
#include "base/hex.h"
#include "base/time_units.h"
#include "cli/admin/snapshot/backup_folder.h"
#include "cli/admin/snapshot/snapshot_parts.h"
#include "cli/admin/snapshot/standard_streams.h"
#include "cli/admin/space/spaces_client.h"
#include "cli/admin/space/transfer.h"
#include "cli/common/connection_flags.h"
#include "cli/common/incoming_file.h"
#include "cli/common/rebuild_output.h"
#include "client/error_reasons.h"
#include "coord/space/rows.h"
#include "env/posix/text_file.h"
#include "host/snapshot_check.h"
#include "replica/snapshot_file.h"
#include "store/engine.h"
#include "toolkit/connection.h"
#include "toolkit/interrupt.h"
#include "toolkit/json.h"

namespace quorate::cli {
namespace {

constexpr double kPinningSeconds = 60;
// How long a save first waits for each member to prove that it is current.
constexpr std::uint64_t kBarrierTimeoutMaxNs = 5 * kSecond;

struct SaveArguments {
  // If the snapshot goes to standard output, the report must not.
  std::FILE* report_stream() const { return file == kStandardStream ? stderr : stdout; }

  ConnectionArguments connection;
  std::string file;
  BackupPlan plan;
  bool all_spaces = false;
  std::string ignore;
  std::string backup_secret_file;
  std::string scratch = "/tmp";
  bool allow_inconsistent = false;
  bool accept_loss = false;
  bool force = false;
};

// Appends the serving spaces that the rows of `default` name.
void AppendSpaceNames(const std::vector<replica::SnapshotRow>& rows, std::vector<std::string>* names) {
  for (const replica::SnapshotRow& row : rows) {
    if (row.table != static_cast<std::uint8_t>(store::Table::kSpace)) continue;
    const std::optional<coord::Space> space = coord::DecodeSpaceRow(row.value.view());
    if (space && space->phase == coord::Space::Phase::kServing) names->push_back(space->name);
  }
}

void ReportAllSpaces(const std::string& path, const server::BackupIdentity& identity, const SaveArguments& arguments) {
  const std::uint64_t spaces = identity.spaces.size() - 1;
  const std::string report =
      arguments.connection.json
          ? AddBackupIdentity(identity, JsonObject().AddBytes("file", path).Add("spaces", spaces)).Line()
          : path + ": default, and other spaces: " + std::to_string(spaces);
  std::fprintf(arguments.report_stream(), "%s\n", report.c_str());
  if (!arguments.connection.json) PrintBackupIdentity(identity);
}

// A file with several spaces is verified only once it is complete, and a failed download starts again. It therefore
// reaches standard output through a temporary file.
int SaveAllTo(const std::string& path, client::EtcdClient& client, const SaveArguments& arguments) {
  v1::PinRequest request;
  for (const std::string_view name : SplitList(arguments.ignore)) request.add_ignore(std::string(name));
  request.set_needs_confirmation(!arguments.plan.program.empty());
  request.set_allow_inconsistent(arguments.allow_inconsistent);
  server::BackupIdentity identity;
  const auto download = [&](const std::string& file) -> Status {
    RETURN_IF_ERROR(space::SaveSpaces(client, request, file).status());
    ASSIGN_OR_RETURN(identity, server::ReadBackupIdentity(file));
    return Status::Ok();
  };
  const Status saved = path == kStandardStream ? SpoolToStdout(arguments.scratch, download) : download(path);
  if (!saved.ok()) return Fail("snapshot save", saved);
  if (arguments.plan.program.empty()) ReportAllSpaces(path, identity, arguments);  // Otherwise it does not count yet.
  return kExitGood;
}

void ReportSingleSpace(const std::string& path, const replica::SnapshotReader& saved, const client::Endpoint& source,
                       const SaveArguments& arguments) {
  const std::string hash = HexBytes(saved.digest());
  const std::int64_t revision = saved.header()->revision;
  auto identity = server::BackupIdentity::OfSnapshot(*saved.header());
  if (!source.space.empty()) identity.spaces.begin()->second = source.space;
  JsonObject json;
  json.Add("file", path).Add("bytes", saved.offset()).Add("sha256", hash).Add("revision", revision);
  const std::string report = arguments.connection.json
                                 ? AddBackupIdentity(identity, json.Add("endpoint", source.ToString())).Line()
                                 : path + ": " + std::to_string(saved.offset()) + " bytes, revision " +
                                       std::to_string(revision) + ", SHA-256 " + hash;
  std::fprintf(arguments.report_stream(), "%s\n", report.c_str());
  if (!arguments.connection.json) PrintBackupIdentity(identity);
}

// Adds the way to rescue a member's data to the failure of a read barrier, unless no member could be reached at all.
Status WithRescueAdvice(const Status& barrier) {
  if (!IsAway(barrier) || IsNobodyThere(barrier)) return barrier;
  return client::Annotate(
      "", barrier,
      std::string(". The member is not in contact with a majority, and may lack acknowledged writes. To "
                  "rescue what it has of one space, save to a FILE with ") +
          server::kAcceptLossFlag);
}

// The rules for a save that begins with the snapshot of a single space.
struct SingleSpaceRules {
  bool may_omit_spaces = false;
  std::function<Status()> check_source = [] { return Status::Ok(); };  // Runs before the file gets its name.
};

// Returns an exit status. If the snapshot shows that the cluster has other spaces, and `rules` do not allow omitting
// them, returns nullopt and saves nothing.
std::optional<int> SaveSingleSpaceTo(const std::string& path, client::EtcdClient& client,
                                     const SaveArguments& arguments, const SingleSpaceRules& rules) {
  std::optional<IncomingFile> file;
  if (path != kStandardStream) {
    if (const Status opened = file.emplace(path).Open(); !opened.ok())
      return FailToRun("snapshot save", opened.message());
  }
  replica::SnapshotReader saved({.content = host::MakeStateHashCheck});
  std::vector<std::string> others;
  const auto is_incomplete = [&] { return !others.empty() && !rules.may_omit_spaces; };
  std::optional<server::ProgressStep> step(std::in_place, "Saving the snapshot");
  Status status = client.Snapshot([&](const etcdserverpb::SnapshotResponse& piece) {
    if (Interrupted() != 0) return Status(StatusCode::kCancelled, "interrupted");
    RETURN_IF_ERROR(saved.Add(piece.blob()));
    AppendSpaceNames(saved.TakeRows(), &others);
    if (is_incomplete()) return Status(StatusCode::kAborted, "there are other spaces: save again with --all-spaces");
    step->set_remaining_bytes(piece.blob().size() + piece.remaining_bytes());
    step->Advance(piece.blob().size());
    return file ? file->Append(piece.blob()) : WriteToStdout(piece.blob());
  });
  step.reset();
  if (is_incomplete() && file) return std::nullopt;  // What went to standard output cannot be taken back.

  if (status.ok()) status = saved.Finish();
  if (status.ok()) status = rules.check_source();
  if (status.ok() && file) status = file->Commit();
  if (!status.ok()) return Fail("snapshot save", status);
  if (!others.empty()) {
    std::ranges::sort(others);
    std::fprintf(stderr, "warning: this is the space default alone. It lacks these spaces: %s\n",
                 server::AbbreviateNames(others).c_str());
  }
  ReportSingleSpace(path, saved, client.current(), arguments);
  return kExitGood;
}

// Returns false if the call fails, as it does in a space other than `default`.
bool ListsOtherSpaces(client::EtcdClient& client) {
  v1::ListSpacesResponse list;
  const Status listed = space::SpacesClient(client, /*json=*/false).Read("List", v1::ListSpacesRequest(), &list);
  return listed.ok() && !list.spaces().empty();
}

// A cluster without other spaces is saved as a plain snapshot, which needs no pin and no temporary file.
int SaveTo(const std::string& path, client::EtcdClient& client, const SaveArguments& arguments,
           const SingleSpaceRules& rules = {}) {
  if (arguments.all_spaces) return SaveAllTo(path, client, arguments);
  // Only a backup of all spaces can wait for a confirmation before it resets the age of the last backup.
  const bool needs_all = !arguments.plan.program.empty() ||
                         (path == kStandardStream && !rules.may_omit_spaces && ListsOtherSpaces(client));
  if (!needs_all) {
    if (const std::optional<int> exit = SaveSingleSpaceTo(path, client, arguments, rules)) return *exit;
  }
  ConnectionArguments for_pinning = arguments.connection;
  for_pinning.timeout_seconds = std::max(for_pinning.timeout_seconds, kPinningSeconds);
  const Result<client::ClientOptions> options = OptionsOf(for_pinning);
  if (!options.ok()) return FailToRun("snapshot save", options.status().message());
  client::EtcdClient same_member({client.current()}, *options);
  return SaveAllTo(path, same_member, arguments);
}

// Returns OK if the member has every write that was acknowledged before this call. If the port lacks the call, the save
// reports what is wrong with that port.
Status PassReadBarrier(const client::Endpoint& endpoint, const client::ClientOptions& options) {
  etcdserverpb::MemberListRequest barrier;
  barrier.set_linearizable(true);
  const Status passed = client::EtcdClient({endpoint}, options).MemberList(barrier).status();
  return passed.code() == StatusCode::kUnimplemented ? Status::Ok() : passed;
}

// Moves a member that has every acknowledged write to the front of `endpoints`. The other members stay in the list,
// because that one may refuse the download. If there is none, prefers the error of a member that could be reached.
Status PutCurrentMemberFirst(std::vector<client::Endpoint>* endpoints, const client::ClientOptions& options) {
  Status failure;
  for (auto endpoint = endpoints->begin(); endpoint != endpoints->end(); ++endpoint) {
    const Status current = PassReadBarrier(*endpoint, options);
    if (current.ok()) {
      std::ranges::rotate(*endpoints, endpoint);
      return Status::Ok();
    }
    if (failure.ok() || IsNobodyThere(failure)) failure = current;
  }
  return failure;
}

// Saves from a member that has every acknowledged write. After the loss of the majority there is none. The operator
// can then accept a stale backup of one space, but not for --to, where it would displace good backups.
int SaveFromCurrentMember(const std::string& path, const SaveArguments& arguments) {
  Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments.connection);
  if (!endpoints.ok()) return FailToRun("snapshot save", endpoints.status().message());
  const Result<client::ClientOptions> options = OptionsOf(arguments.connection);
  if (!options.ok()) return FailToRun("snapshot save", options.status().message());

  // The first round is short, so that a member that hangs does not use up a long --timeout.
  client::ClientOptions impatient = *options;
  impatient.timeout_ns = std::min(impatient.timeout_ns, kBarrierTimeoutMaxNs);
  Status current = PutCurrentMemberFirst(&*endpoints, impatient);
  if (IsAway(current) && !arguments.accept_loss && impatient.timeout_ns < options->timeout_ns)
    current = PutCurrentMemberFirst(&*endpoints, *options);
  if (!current.ok() && !arguments.accept_loss) return Fail("snapshot save", WithRescueAdvice(current));

  client::EtcdClient client(*endpoints, *options);
  SingleSpaceRules rules;
  // Nobody reads the warnings of a schedule, so --to saves all spaces even if `default` is selected.
  const bool selects_default = arguments.plan.folder.empty() && client.current().space == coord::kDefaultSpace;
  rules.may_omit_spaces = selects_default || !current.ok();
  rules.check_source = [&] {
    if (current.ok() && client.current() != endpoints->front()) current = PassReadBarrier(client.current(), impatient);
    if (current.ok() || !arguments.accept_loss) return WithRescueAdvice(current);
    std::fprintf(stderr,
                 "warning: %s is not in contact with a majority, so this backup may lack acknowledged writes. Save "
                 "from the other members too, and use the backup with the highest revision.\n",
                 client.current().ToString().c_str());
    return Status::Ok();
  };
  return SaveTo(path, client, arguments, rules);
}

// A failure is only a warning, because the backup is stored.
void ConfirmBackup(const ConnectionArguments& connection) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(connection);
  v1::ConfirmResponse response;
  const Status confirmed = client.ok() ? (*client)->Invoke("/quorate.v1.Backups/Confirm", v1::ConfirmRequest(),
                                                           &response, client::EtcdClient::Effect::kRead)
                                       : client.status();
  if (!confirmed.ok())
    std::fprintf(stderr, "warning: cannot reset the age of the last backup: %s\n", confirmed.message().c_str());
}

int Save(SaveArguments arguments, const std::vector<std::string>& tail) {
  if (!arguments.plan.folder.empty()) {
    if (!tail.empty() && tail.front().empty()) return FailToRun("snapshot save", "the program after -- is missing");
    arguments.plan.program = tail;
  } else if (arguments.file.empty() && tail.size() == 1) {
    arguments.file = tail.front();  // `save -- FILE`, for a name that starts with a dash.
  } else if (!tail.empty() && !tail.front().empty()) {
    return FailToRun("snapshot save", "a program after -- needs --to FOLDER");
  }
  if (arguments.file.empty() == arguments.plan.folder.empty())
    return FailToRun("snapshot save", "say where to: FILE, or --to FOLDER");
  if (!arguments.backup_secret_file.empty()) {
    const Result<std::string> secret = env::ReadTokenFile(arguments.backup_secret_file);
    if (!secret.ok()) return FailToRun("snapshot save", secret.status().message());
    arguments.connection.backup_secret = *secret;
  }
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments.connection);
  if (!client.ok()) return FailToRun("snapshot save", client.status().message());
  if (arguments.file.empty()) {
    return SaveBackups(
        arguments.plan, [&arguments](const std::string& path) { return SaveFromCurrentMember(path, arguments); },
        [&](const std::string& path) {
          if (const auto identity = server::ReadBackupIdentity(path); identity.ok())
            ReportAllSpaces(path, *identity, arguments);
          ConfirmBackup(arguments.connection);
        });
  }
  if (arguments.file == kStandardStream) {
    if (const Status ready = PrepareStdout(); !ready.ok()) return FailToRun("snapshot save", ready.message());
  } else if (const Status replaceable = space::CheckBackupTarget(arguments.file, arguments.force); !replaceable.ok()) {
    return FailToRun("snapshot save", replaceable.message());
  }
  server::ProgressDisplay progress;
  // A backup of all spaces passes a read barrier in each of them.
  return arguments.all_spaces ? SaveAllTo(arguments.file, **client, arguments)
                              : SaveFromCurrentMember(arguments.file, arguments);
}

}  // namespace

Status SaveEtcdSnapshot(client::EtcdClient& client, const std::string& path) {
  IncomingFile file(path);
  RETURN_IF_ERROR(file.Open());
  const auto add = [&file](const etcdserverpb::SnapshotResponse& piece) { return file.Append(piece.blob()); };
  RETURN_IF_ERROR(client.Snapshot(add, true));
  const auto saved = server::etcd_file::EtcdFileReader::Open(file.temporary_path());
  RETURN_IF_ERROR(saved.status());
  if ((*saved)->digest().empty()) return Status::DataLoss("what arrived has no SHA-256 at its end");
  return file.Commit();
}

void AddSnapshotSave(CLI::App& snapshot, Action* action, const std::vector<std::string>* tail) {
  auto saving = std::make_shared<SaveArguments>();
  CLI::App* save = snapshot.add_subcommand("save", "Save the state of a running cluster to a file.");
  save->add_option("FILE", saving->file, "output file, written to FILE.part first; - for standard output");
  CLI::Option* to = save->add_option("--to", saving->plan.folder,
                                     "save to quorate-<UTC time>.snap in this directory instead of FILE");
  to->type_name("FOLDER");
  save->add_option("--every", saving->plan.interval_seconds,
                   "keep running and save a snapshot at this interval, like 1h")
      ->check(CLI::Range(1, 366 * 86'400))
      ->needs(to);
  CLI::Option* keep = save->add_option("--keep", saving->plan.keep_count,
                                       "number of newest snapshots to keep; older ones are deleted (default: keep all)")
                          ->check(CLI::Range(1, 1'000'000))
                          ->needs(to);
  save->add_option("--max-size", saving->plan.bytes_max,
                   "keep fewer snapshots if together they exceed this size; the newest is always kept")
      ->needs(keep);
  save->add_option("--for-node", saving->plan.node_process)->group("");
  save->add_option("--keep-deleted", saving->plan.keep_deleted_seconds,
                   "delete the last backup of a deleted space once it is this old, like 30d (default: keep it)")
      ->check(CLI::Range(0, 3'660 * 86'400))
      ->needs(keep);
  save->add_option("--program-timeout", saving->plan.program_timeout_seconds,
                   "kill the program after -- if it runs this long (default: 1h)")
      ->check(CLI::Range(1, 366 * 86'400))
      ->needs(to);
  save->add_flag("--all-spaces", saving->all_spaces, "save all spaces even if QUORATE_SPACE selects one");
  save->add_option("--ignore", saving->ignore, "comma-separated spaces to skip");
  space::AddInconsistentOption(*save, &saving->allow_inconsistent);
  save->add_flag(server::kAcceptLossFlag, saving->accept_loss,
                 "if no endpoint is in contact with a majority, save what one has of a single space")
      ->excludes(to);
  space::AddForceOption(*save, &saving->force)->excludes(to);
  save->add_option("--scratch", saving->scratch, "temporary directory for several spaces to standard output")
      ->envname("TMPDIR")
      ->capture_default_str();
  save->add_option("--backup-secret-file", saving->backup_secret_file, "file with the secret that the nodes have too")
      ->envname("QUORATE_BACKUP_SECRET_FILE");
  AddEndpointOptions(*save, &saving->connection);
  AddDataDirOption(*save, &saving->connection);
  save->add_option("--timeout", saving->connection.timeout_seconds, "fail if no data arrives for this long")
      ->check(CLI::Range(0.001, 86400.0))
      ->capture_default_str();
  save->footer(
      "Saves all spaces at a single point in time, without blocking writes. If a space\n"
      "is selected, only that space is saved. The file is verified as it arrives.\n"
      "Pruning keeps the newest backup of every space, unless --keep-deleted applies,\n"
      "and all backups of other histories, such as those from before a restore.\n"
      "With --to, the words after -- are a program that runs for each backup, without\n"
      "a shell. It reads the backup from standard input. In its arguments, {file} is\n"
      "the backup's path and {name} its file name. A backup counts only if the program\n"
      "exits with status 0.\n"
      "Examples:\n"
      "  quorate snapshot save --to /var/backups/quorate --every 1h --keep 24\n"
      "  quorate snapshot save --to backups --keep 2 -- rclone copyto {file} s3:b/{name}\n"
      "  quorate snapshot save - | age -R keys.txt -o backup.snap.age\n"
      "  quorate snapshot save backup.snap --endpoints 10.0.0.1:2379,10.0.0.2:2379");
  save->callback([save, saving, action, tail] {
    if (!saving->ignore.empty()) saving->all_spaces = true;
    if (saving->all_spaces && save->count("--timeout") == 0) saving->connection.timeout_seconds = kPinningSeconds;
    *action = [saving, tail] { return Save(*saving, *tail); };
  });
}

}  // namespace quorate::cli
