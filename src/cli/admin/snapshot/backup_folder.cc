#include "cli/admin/snapshot/backup_folder.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>

#include "backup/restore/backup_identity.h"
#include "backup/restore/restore_source.h"
#include "base/quantities.h"
#include "cli/admin/snapshot/backup_program.h"
#include "cli/common/incoming_file.h"
#include "env/posix/asio_executor.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_disk.h"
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
  for (; Interrupted() == 0; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    std::string time = FormatTime(env::PosixClock().WallNs());
    std::erase_if(time, [](char c) { return c == '-' || c == ':'; });  // Some file systems do not allow colons.
    const std::string name = "quorate-" + time + ".snap";
    ASSIGN_OR_RETURN(auto reservation,
                     TemporaryFile::Create(std::filesystem::path(folder) / (name + kReservationSuffix)));
    if (reservation != nullptr && !disk->Exists(name)) return reservation;
  }
  return Status(StatusCode::kCancelled, "interrupted");
}

bool IsSameSeries(const server::BackupIdentity& older, const server::BackupIdentity& newer) {
  if (older.last_index > newer.last_index) return false;  // A cluster that starts again on empty disks keeps its id.
  if (older.has_default() && newer.has_default()) return older.cluster == newer.cluster;
  return older.spaces.begin()->first == newer.spaces.begin()->first;  // The id of a space is unique among all clusters.
}

bool HasIntactPart(const std::string& path, GroupId group) {
  const Result<std::vector<server::SpaceFilePart>> parts = server::ReadSpaceFileParts(path);
  if (parts.ok() && parts->empty()) return server::FromPart(path, server::WholeFile(), {}).ok();
  return parts.ok() && std::ranges::any_of(*parts, [&](const server::SpaceFilePart& part) {
           const GroupId saved = part.space ? part.space->group : coord::kSystemGroup;
           return saved == group && part.log_bytes == 0 && server::FromPart(path, part, {}).ok();
         });
}

// Returns a space of `old` that none of the `kept` backups can stand in for. The first of them was just verified.
std::optional<std::string> FindSpaceOnlyIn(const server::BackupIdentity& old,
                                           const std::vector<server::BackupFile>& kept) {
  for (const auto& space : old.spaces) {
    const auto stands_in = [&](const server::BackupFile& newer) {
      const bool has_space =
          newer.identity->spaces.contains(space.first) && (old.inconsistent || !newer.identity->inconsistent);
      return has_space && (&newer == &kept.front() || HasIntactPart(newer.path, space.first));
    };
    if (std::ranges::none_of(kept, stands_in)) return space.second;
  }
  return std::nullopt;
}

// A backup that is later than `newest` comes from another run or a wrong clock. It is kept, and does not count.
int RemoveOldBackups(const BackupPlan& plan, const std::string& newest) {
  RemoveAbandonedFiles(plan.folder);
  if (plan.keep_count == 0) return kExitGood;
  const Result<std::vector<server::BackupFile>> files = server::ListBackupFiles(plan.folder);
  if (!files.ok()) return FailToRun("snapshot save", files.status().message());
  std::vector<server::BackupFile> kept;
  int exit = kExitGood;
  for (const server::BackupFile& file : *files) {
    if (SuffixAfterBackupName(file.path) != "" || (kept.empty() && file.path != newest)) continue;
    if (!file.identity.ok()) {
      const StatusCode code = file.identity.status().code();
      const bool is_unusable = code == StatusCode::kDataLoss || code == StatusCode::kInvalidArgument;
      if (!is_unusable || kept.size() < plan.keep_count) continue;
    } else if (!kept.empty() && !IsSameSeries(*file.identity, *kept.front().identity)) {
      continue;
    } else if (kept.size() < plan.keep_count) {
      kept.push_back(file);
      continue;
    } else if (const std::optional<std::string> space = FindSpaceOnlyIn(*file.identity, kept)) {
      std::fprintf(stderr, "Kept %s, the newest good backup of the space %s.\n", file.path.c_str(), space->c_str());
      kept.push_back(file);
      continue;
    }
    std::error_code error;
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

}  // namespace

int SaveBackups(const BackupPlan& plan, const std::function<int(const std::string& file)>& save,
                const std::function<void(const std::string& file)>& confirm) {
  CatchInterrupts();
  const std::chrono::seconds interval(plan.interval_seconds);
  while (Interrupted() == 0) {
    const auto start = std::chrono::steady_clock::now();
    std::string file;
    const int saved = SaveUnderNewName(plan, save, confirm, &file);
    const int exit = saved == kExitGood ? RemoveOldBackups(plan, file) : saved;
    std::fflush(stdout);
    if (plan.interval_seconds == 0) return exit;
    const auto next = saved == kExitGood ? start + interval
                                         : std::chrono::steady_clock::now() + std::min(interval, kBackupRetryDelay);
    while (Interrupted() == 0 && std::chrono::steady_clock::now() < next)
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  return kExitGood;
}

}  // namespace quorate::cli
