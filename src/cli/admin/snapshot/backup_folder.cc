#include "cli/admin/snapshot/backup_folder.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <set>
#include <span>
#include <string_view>
#include <system_error>
#include <utility>

#include "backup/restore/backup_identity.h"
#include "backup/restore/restore_source.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "cli/admin/snapshot/backup_program.h"
#include "cli/common/incoming_file.h"
#include "client/retry.h"
#include "coord/space/rows.h"
#include "env/posix/asio_executor.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_disk.h"
#include "node/process/parent_exit.h"
#include "store/engine.h"
#include "toolkit/connection.h"
#include "toolkit/interrupt.h"

namespace quorate::cli {
namespace {

constexpr std::string_view kBackupNamePattern = "quorate-########T######Z.snap";
constexpr std::string_view kPendingFolder = "pending";
constexpr char kReservationSuffix[] = ".lock";
constexpr std::chrono::seconds kBackupRetryDelay(60);

// Returns what follows the name of a backup in the name of `path`, or nullopt if it does not begin with one.
std::optional<std::string> SuffixAfterBackupName(const std::filesystem::path& path) {
  const auto matches = [](char c, char expected) { return expected == '#' ? c >= '0' && c <= '9' : c == expected; };
  const std::string name = path.filename();
  if (!std::ranges::equal(name.substr(0, kBackupNamePattern.size()), kBackupNamePattern, matches)) return std::nullopt;
  return name.substr(kBackupNamePattern.size());
}

// Removes what killed runs have left in `folder`.
void RemoveAbandonedFiles(const std::string& folder) {
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder, error), end; !error && entry != end; entry.increment(error)) {
    const std::string suffix = SuffixAfterBackupName(entry->path()).value_or("");
    if (suffix.ends_with(".part") || suffix == kReservationSuffix) TemporaryFile::RemoveIfAbandoned(entry->path());
  }
}

// Names have a resolution of one second, so a run waits until it has one to itself.
Result<std::unique_ptr<TemporaryFile>> ReserveBackupName(const std::string& folder) {
  env::AsioExecutor executor;
  ASSIGN_OR_RETURN(const std::unique_ptr<env::PosixDisk> disk, env::PosixDisk::Open(folder, executor));
  for (client::Retry retry({.pause = std::chrono::milliseconds(100)}); Interrupted() == 0; retry.Pause()) {
    std::string time = FormatTime(env::PosixClock().WallNs());
    std::erase_if(time, [](char c) { return c == '-' || c == ':'; });  // Some file systems do not allow colons.
    const std::string name = "quorate-" + time + ".snap";
    ASSIGN_OR_RETURN(auto reservation,
                     TemporaryFile::Create(std::filesystem::path(folder) / (name + kReservationSuffix)));
    if (reservation != nullptr && !disk->Exists(name)) return reservation;
  }
  return Status(StatusCode::kCancelled, "interrupted");
}

bool HasIntactPart(const std::string& path, GroupId group) {
  const Result<std::vector<server::SpaceFilePart>> parts = server::ReadSpaceFileParts(path);
  if (parts.ok() && parts->empty()) return server::FromPart(path, server::WholeFile(), {}).ok();
  return parts.ok() && std::ranges::any_of(*parts, [&](const server::SpaceFilePart& part) {
           const GroupId saved = part.space ? part.space->group : coord::kSystemGroup;
           return saved == group && part.log_bytes == 0 && server::FromPart(path, part, {}).ok();
         });
}

// Returns the spaces in the space table of a backup that has `default`, whatever their phase.
Result<std::set<GroupId>> ReadExistingSpaces(const std::string& path) {
  constexpr auto kSpaceTable = static_cast<std::uint8_t>(store::Table::kSpace);
  ASSIGN_OR_RETURN(const std::vector<server::SpaceFilePart> parts, server::ReadSpaceFileParts(path));
  const server::SpaceFilePart part = parts.empty() ? server::WholeFile() : parts.front();
  if (part.space || part.log_bytes != 0) return Status::FailedPrecondition(path + " has no current space table");
  ASSIGN_OR_RETURN(const server::SourceState state, server::FromPart(path, part, {}, server::FileCheck::kDuringWalk));

  std::set<GroupId> existing = {coord::kSystemGroup};
  RETURN_IF_ERROR(state.walk([&existing](const std::vector<replica::SnapshotRow>& rows) {
    for (const replica::SnapshotRow& row : rows) {
      if (row.table != kSpaceTable || row.key == coord::kPolicyRowKey) continue;
      const std::optional<coord::Space> space = coord::DecodeSpaceRow(row.value.view());
      if (!space) return Status(StatusCode::kUnimplemented, "the space table is of a newer version");
      existing.insert(space->group);
    }
    return Status::Ok();
  }));
  return existing;
}

// Returns the spaces whose backups need not be kept any longer. backup_folder.h has the rule.
std::set<GroupId> FindExpiredSpaces(const BackupPlan& plan, const std::vector<server::BackupFile>& files,
                                    const server::BackupFile& newest) {
  if (!plan.keep_deleted_seconds || !newest.identity->has_default()) return {};

  const std::int64_t expiry_ns = newest.time_ns - *plan.keep_deleted_seconds * std::int64_t{kSecond};
  std::set<GroupId> expired, recent;
  for (const server::BackupFile& file : files) {
    if (!file.identity.ok()) continue;
    const bool is_of_cluster = file.series == newest.series;
    for (const auto& [group, name] : file.identity->spaces) {
      if (file.time_ns >= expiry_ns) recent.insert(group);
      if (is_of_cluster && !recent.contains(group)) expired.insert(group);  // The files are sorted newest first.
    }
  }
  if (expired.empty()) return {};

  const Result<std::set<GroupId>> existing = ReadExistingSpaces(newest.path);
  if (!existing.ok()) {
    std::fprintf(stderr, "warning: cannot tell which spaces are deleted: %s\n", existing.status().message().c_str());
    return {};
  }
  std::erase_if(expired, [&existing](GroupId group) { return existing->contains(group); });
  return expired;
}

// Returns a space of `old` that none of the `kept` backups can stand in for. The first of them was just verified.
std::optional<std::string> FindSpaceOnlyIn(const server::BackupIdentity& old,
                                           const std::vector<server::BackupFile>& kept,
                                           const std::set<GroupId>& expired) {
  for (const auto& space : old.spaces) {
    if (expired.contains(space.first)) continue;
    const auto stands_in = [&](const server::BackupFile& newer) {
      const bool has_space =
          newer.identity->spaces.contains(space.first) && (old.inconsistent || !newer.identity->inconsistent);
      return has_space && (&newer == &kept.front() || HasIntactPart(newer.path, space.first));
    };
    if (std::ranges::none_of(kept, stands_in)) return space.second;
  }
  return std::nullopt;
}

// Reports the backups of the same cluster or space that belong to another history than `newest`.
void ReportOtherHistories(std::vector<server::BackupFile> files, const server::BackupFile& newest) {
  const GroupId group = newest.identity->spaces.begin()->first;
  std::erase_if(files, [&](const server::BackupFile& file) {
    return file.series == newest.series || !file.header || file.header->group != group;
  });
  for (const std::string& history : server::DescribeHistories(files))
    std::fprintf(stderr, "warning: --keep never removes the backups of another history: %s\n", history.c_str());
}

// A backup that is later than `newest_path` comes from another run or a wrong clock. It is kept, and does not count.
int RemoveOldBackups(const BackupPlan& plan, const std::string& newest_path) {
  RemoveAbandonedFiles(plan.folder);
  if (plan.keep_count == 0) return kExitGood;
  const Result<std::vector<server::BackupFile>> files = server::ListBackupFiles(plan.folder);
  if (!files.ok()) return FailToRun("snapshot save", files.status().message());
  const auto newest = std::ranges::find(*files, newest_path, &server::BackupFile::path);
  if (newest == files->end() || !newest->identity.ok()) return kExitGood;  // Another run has pruned it meanwhile.
  ReportOtherHistories(*files, *newest);

  const std::set<GroupId> expired = FindExpiredSpaces(plan, *files, *newest);
  const auto is_expired = [&expired](const auto& space) { return expired.contains(space.first); };
  std::vector<server::BackupFile> kept;
  int exit = kExitGood;
  std::uint64_t bytes = 0;
  for (const server::BackupFile& file : std::span(newest, files->end())) {
    if (SuffixAfterBackupName(file.path) != "") continue;
    std::error_code error;
    const std::uint64_t size = std::filesystem::file_size(file.path, error);
    bytes += error ? 0 : size;
    const bool fits = plan.bytes_max == 0 || bytes <= plan.bytes_max;
    const bool has_room = kept.empty() || (kept.size() < plan.keep_count && fits);
    if (file.series && file.series != newest->series) {
      // No later run would prune the backups that were made of a deleted space alone.
      if (!file.identity.ok() || !std::ranges::all_of(file.identity->spaces, is_expired)) continue;
    } else if (!file.identity.ok()) {
      const StatusCode code = file.identity.status().code();
      const bool is_unusable = code == StatusCode::kDataLoss || code == StatusCode::kInvalidArgument;
      if (!is_unusable || has_room || file.separates_series) continue;
    } else if (has_room) {
      kept.push_back(file);
      continue;
    } else if (file.separates_series) {
      std::fprintf(stderr, "Kept %s, which shows where this history began.\n", file.path.c_str());
      kept.push_back(file);
      continue;
    } else if (const std::optional<std::string> space = FindSpaceOnlyIn(*file.identity, kept, expired)) {
      std::fprintf(stderr, "Kept %s, the newest good backup of the space %s.\n", file.path.c_str(), space->c_str());
      kept.push_back(file);
      continue;
    }
    std::filesystem::remove(file.path, error);
    if (error) {
      exit = FailToRun("snapshot save", "cannot remove " + file.path + ": " + error.message());
    } else {
      std::fprintf(stderr, "Removed %s, which held %s.\n", file.path.c_str(),
                   file.identity.ok() ? file.identity->ToString().c_str() : "no usable backup");
    }
  }
  return exit;
}

// Removes the backups before `newest` whose program has failed.
void RemoveFailedBackups(const env::Disk& folder, const std::filesystem::path& newest) {
  std::error_code error;
  for (std::filesystem::directory_iterator entry(newest.parent_path(), error), end; !error && entry != end;
       entry.increment(error)) {
    const std::filesystem::path& path = entry->path();
    const bool is_in_use = folder.Exists(path.filename().string() + kReservationSuffix);
    if (std::error_code ignored; SuffixAfterBackupName(path) == "" && path < newest && !is_in_use)
      std::filesystem::remove(path, ignored);
  }
}

int SaveThroughProgram(const BackupPlan& plan, const std::string& name,
                       const std::function<int(const std::string& file)>& save,
                       const std::function<void(const std::string& file)>& confirm) {
  env::AsioExecutor executor;
  const Result<std::unique_ptr<env::PosixDisk>> folder = env::PosixDisk::Open(plan.folder, executor);
  if (!folder.ok()) return FailToRun("snapshot save", folder.status().message());
  const std::filesystem::path pending = std::filesystem::path(plan.folder) / kPendingFolder;
  const std::string file = pending / name;
  if (const int saved = save(file); saved != kExitGood) return saved;
  RemoveAbandonedFiles(plan.folder);
  RemoveAbandonedFiles(pending);
  RemoveFailedBackups(**folder, file);
  const auto version = [&file] {
    std::error_code ignored;
    return std::pair(std::filesystem::file_size(file, ignored), std::filesystem::last_write_time(file, ignored));
  };
  const auto saved_version = version();
  Status status = RunBackupProgram(plan.program, file, std::chrono::seconds(plan.program_timeout_seconds));
  if (status.ok() && version() != saved_version)
    status = Status::FailedPrecondition(plan.program.front() + " has changed or removed " + file);
  if (status.ok()) status = (*folder)->Rename(std::string(kPendingFolder) + "/" + name, name);
  if (status.ok()) status = (*folder)->SyncDirectory("");
  if (!status.ok()) return Fail("snapshot save", status);
  confirm(std::filesystem::path(plan.folder) / name);
  return kExitGood;
}

int SaveUnderNewName(const BackupPlan& plan, const std::function<int(const std::string& file)>& save,
                     const std::function<void(const std::string& file)>& confirm, std::string* file) {
  const Result<std::unique_ptr<TemporaryFile>> reservation = ReserveBackupName(plan.folder);
  if (!reservation.ok()) return FailToRun("snapshot save", reservation.status().message());
  const std::string name = (*reservation)->path().stem();
  *file = std::filesystem::path(plan.folder) / name;
  return plan.program.empty() ? save(*file) : SaveThroughProgram(plan, name, save, confirm);
}

// A backup from the future delays the next one by one interval at most.
std::chrono::nanoseconds TimeUntilNextBackup(const BackupPlan& plan) {
  const Result<std::vector<server::BackupFile>> files = server::ListBackupFiles(plan.folder);
  if (!files.ok() || files->empty()) return {};
  const std::chrono::nanoseconds age(std::max<std::int64_t>(env::PosixClock().WallNs() - files->front().time_ns, 0));
  return std::chrono::seconds(plan.interval_seconds) - age;
}

}  // namespace

int SaveBackups(const BackupPlan& plan, const std::function<int(const std::string& file)>& save,
                const std::function<void(const std::string& file)>& confirm) {
  CatchInterrupts();
  if (plan.node_process != 0) {
    if (!server::SignalOnParentExit(plan.node_process, SIGKILL)) return kExitGood;
    client::SleepUnless(Interrupted, TimeUntilNextBackup(plan));
  }

  const std::chrono::seconds interval(plan.interval_seconds);
  while (Interrupted() == 0) {
    const auto start = std::chrono::steady_clock::now();
    std::string file;
    const int saved = SaveUnderNewName(plan, save, confirm, &file);
    const int exit = saved == kExitGood ? RemoveOldBackups(plan, file) : saved;
    std::fflush(stdout);
    if (plan.interval_seconds == 0) return exit;
    const auto elapsed = std::chrono::steady_clock::now() - start;
    client::SleepUnless(Interrupted, saved == kExitGood ? interval - elapsed : std::min(interval, kBackupRetryDelay));
  }
  return kExitGood;
}

}  // namespace quorate::cli
