#include "undo/backup_source.h"

#include <filesystem>

#include "backup/restore/backup_identity.h"
#include "backup/restore/data_directory_reader.h"
#include "backup/restore/restore_source.h"
#include "base/hex.h"
#include "base/quantities.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_disk.h"

namespace quorate::cli::undo {
namespace {

using server::SourceState;

// Passes if either id is unknown, and if the request names a space of another cluster.
Status CheckSameHistory(const BackupRequest& request, const std::string& path, std::uint64_t history) {
  if (!request.space_name.empty() || history == 0 || history == request.history.value_or(history)) return Status::Ok();
  return Status::NotFound(path + " belongs to another history (" + Hex(history) +
                          "): it is another cluster's, or the space has since been restored or founded again. "
                          "To use such a backup anyway, name its space with --of");
}

// Returns NOT_FOUND if the file lacks the space or has another history of it, and OUT_OF_RANGE if it is too new.
Result<SourceState> OpenBackupFile(const BackupRequest& request, const std::string& path, bool may_be_newer,
                                   const std::string& scratch) {
  ASSIGN_OR_RETURN(const server::BackupIdentity identity, server::ReadBackupIdentity(path));
  GroupId group;
  for (const auto& [id, name] : identity.spaces) {
    const std::uint64_t space_id = id == coord::kSystemGroup ? identity.cluster.value : id.value;
    if (request.space_name.empty() ? space_id == request.space_id : name == request.space_name) group = id;
  }
  if (!group) {
    return Status::NotFound(path + " is not a backup of this space: it holds " + identity.ToString() +
                            ". A restored space has a new id. To use the file anyway, name its space with --of");
  }
  if (!request.revision && request.wall_ns && identity.created_ns == 0)
    return Status::OutOfRange(path + " does not say when it was made: leave out --to, or give --to-revision");
  if (!request.revision && identity.created_ns > request.wall_ns.value_or(INT64_MAX))
    return Status::OutOfRange(path + " was made after that time, at " + FormatTime(identity.created_ns));
  ASSIGN_OR_RETURN(const std::vector<server::SpaceFilePart> parts, server::ReadSpaceFileParts(path));
  const auto part = std::ranges::find(parts, identity.spaces.at(group), &server::SpaceFilePart::name);
  server::RestoreOptions whole;
  whole.file = path;
  Result<SourceState> state =
      part == parts.end() ? server::FromFile(whole) : server::FromPart(path, *part, scratch + "/part");
  RETURN_IF_ERROR(state.status());
  RETURN_IF_ERROR(CheckSameHistory(request, path, state->header.history));
  if (!may_be_newer && state->header.revision > request.revision.value_or(INT64_MAX))
    return Status::OutOfRange(path + " was made later, at revision " + std::to_string(state->header.revision));
  return state;
}

// Sets `too_new` to the oldest file of a folder that was made after the requested point.
Result<SourceState> ChooseBackupFile(const BackupRequest& request, const std::string& scratch, BackupSource* source,
                                     std::string* too_new) {
  source->path = request.path;
  if (std::error_code ignored; !std::filesystem::is_directory(request.path, ignored))
    return OpenBackupFile(request, request.path, request.uses_history && request.data_dir.empty(), scratch);
  if (!request.revision && !request.wall_ns)
    return Status::InvalidArgument("to choose from a folder, give --to or --to-revision");
  ASSIGN_OR_RETURN(const std::vector<server::BackupFile> files, server::ListBackupFiles(request.path));
  std::string last_reason;
  for (const server::BackupFile& file : files) {
    source->path = file.path;
    Result<SourceState> state = OpenBackupFile(request, file.path, /*may_be_newer=*/false, scratch);
    if (state.ok()) return state;
    const StatusCode code = state.status().code();
    if (code != StatusCode::kNotFound && code != StatusCode::kOutOfRange)
      source->skipped.push_back(state.status().message());
    if (code == StatusCode::kOutOfRange) *too_new = file.path;
    last_reason = ". " + state.status().message();
  }
  return Status::NotFound(request.path + " has no usable backup of this space from before that point" + last_reason);
}

Result<server::RebuiltSpace> ReplayLog(const BackupRequest& request, const SourceState* backup,
                                       server::ReplayStores& stores) {
  // The reader takes no lock. If a running member removes a file meanwhile, the replay reports a loss.
  ASSIGN_OR_RETURN(const auto reader, server::DataDirectoryReader::Open(request.data_dir, stores, /*is_locked=*/true));
  std::vector<coord::Space> rows = reader->LoggedSpaces(/*with_removed=*/false);
  std::erase_if(rows, [&request](const coord::Space& row) { return row.group.value != request.space_id; });
  if (reader->identity().cluster.value == request.space_id) rows = {server::DefaultSpaceRow()};
  if (rows.empty()) return Status::NotFound(request.data_dir + " has no log of this space");
  server::ReplayLimit limit{request.revision};
  if (!request.revision) limit.wall_ns = request.wall_ns;
  ASSIGN_OR_RETURN(server::RebuiltSpace space, reader->LoadEarlier(rows.front(), backup, limit));
  RETURN_IF_ERROR(CheckSameHistory(request, request.data_dir, space.header.history));
  if (!space.reached_limit || !space.report.loss.empty() ||
      space.base_revision > request.revision.value_or(INT64_MAX)) {
    return Status::OutOfRange("the log in " + request.data_dir + " does not lead to that point" +
                              (space.report.loss.empty() ? "" : ": " + space.report.loss) +
                              ". Use a newer backup in --from, or leave out --from-data-dir");
  }
  return space;
}

}  // namespace

Result<BackupSource> LoadBackupSource(const BackupRequest& request) {
  const std::string scratch = request.scratch + "/quorate-undo-" + std::to_string(env::OsRandom().Next());
  server::ReplayStores stores(scratch);
  env::AsioExecutor executor;
  RETURN_IF_ERROR(env::PosixDisk::Open(scratch, executor).status());  // Creates it with owner-only access.
  BackupSource source;
  std::optional<SourceState> backup;
  if (!request.path.empty()) {
    BackupRequest newer = request;
    Result<SourceState> chosen = ChooseBackupFile(request, scratch, &source, &newer.path);
    if (newer.path != request.path && request.uses_history && request.revision && request.data_dir.empty()) {
      if (Result<BackupSource> exact = LoadBackupSource(newer); exact.ok()) return exact;
    }
    ASSIGN_OR_RETURN(backup, std::move(chosen));
    source.created_ns = backup->header.created_wall_ns;
    source.saved_revision = backup->header.revision;
    source.is_of_history =
        request.data_dir.empty() && backup->header.history != 0 && backup->header.history == request.history;
  }
  server::RebuiltSpace space;
  if (request.data_dir.empty()) {
    ASSIGN_OR_RETURN(space.state, stores.OpenEmpty(backup.value().header.group));
    RETURN_IF_ERROR(space.Install(*backup));
  } else {
    ASSIGN_OR_RETURN(space, ReplayLog(request, backup ? &*backup : nullptr, stores));
  }
  source.state = space.state;
  const coord::Machine& machine = source.state->machine();
  source.revision = machine.revision();
  if (request.uses_history && request.revision) source.revision = std::min(source.revision, *request.revision);
  if (source.revision < machine.compact_revision())
    return Status::OutOfRange(source.path + " was made after that revision was compacted: use an older backup");
  source.is_exact = !request.data_dir.empty() || source.revision == request.revision;
  return source;
}

}  // namespace quorate::cli::undo
