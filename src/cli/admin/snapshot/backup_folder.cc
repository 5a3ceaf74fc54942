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

#include "base/quantities.h"
#include "cli/admin/snapshot/backup_program.h"
#include "env/posix/asio_executor.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_disk.h"
#include "toolkit/connection.h"
#include "toolkit/interrupt.h"

namespace quorate::cli {
namespace {

constexpr std::string_view kBackupNamePattern = "quorate-########T######Z.snap";
constexpr std::string_view kPendingFolder = "pending";
constexpr std::chrono::seconds kBackupRetryDelay(60);

std::vector<std::string> ListMatchingFiles(const std::string& folder, std::string_view pattern) {
  const auto matches = [](char c, char expected) { return expected == '#' ? c >= '0' && c <= '9' : c == expected; };
  std::vector<std::string> paths;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder, error), end; !error && entry != end; entry.increment(error)) {
    const std::string name = entry->path().filename();
    if (std::equal(name.begin(), name.end(), pattern.begin(), pattern.end(), matches)) paths.push_back(entry->path());
  }
  std::sort(paths.begin(), paths.end());
  return paths;
}

// A backup whose name is later than `newest` means that the clock is or was wrong. Such a backup is kept and does not
// count toward `keep_count`.
int RemoveOldBackups(const BackupPlan& plan, const std::string& newest) {
  std::vector<std::string> old_backups = ListBackups(plan.folder);
  old_backups.erase(std::upper_bound(old_backups.begin(), old_backups.end(), newest), old_backups.end());
  if (plan.keep_count == 0 || old_backups.size() <= plan.keep_count) return kExitGood;
  const std::string oldest_kept = old_backups[old_backups.size() - plan.keep_count];
  old_backups.resize(old_backups.size() - plan.keep_count);
  for (const std::string& part : ListMatchingFiles(plan.folder, std::string(kBackupNamePattern) + ".part")) {
    if (part < oldest_kept) old_backups.push_back(part);  // Left by a run that was killed.
  }
  int exit = kExitGood;
  for (const std::string& path : old_backups) {
    std::error_code error;
    std::filesystem::remove(path, error);
    if (error) exit = FailToRun("snapshot save", "cannot remove " + path + ": " + error.message());
  }
  return exit;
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
  for (const char* suffix : {"", ".part"}) {  // A killed run leaves a partial file.
    for (const std::string& earlier : ListMatchingFiles(pending, std::string(kBackupNamePattern) + suffix)) {
      if (std::error_code ignored; earlier < file) std::filesystem::remove(earlier, ignored);
    }
  }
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

}  // namespace

std::vector<std::string> ListBackups(const std::string& folder) {
  return ListMatchingFiles(folder, kBackupNamePattern);
}

int SaveBackups(const BackupPlan& plan, const std::function<int(const std::string& file)>& save,
                const std::function<void(const std::string& file)>& confirm) {
  CatchInterrupts();
  const std::chrono::seconds interval(plan.interval_seconds);
  while (Interrupted() == 0) {
    const auto start = std::chrono::steady_clock::now();
    std::string time = FormatTime(env::PosixClock().WallNs());
    std::erase_if(time, [](char c) { return c == '-' || c == ':'; });  // Some file systems do not allow colons.
    const std::string name = "quorate-" + time + ".snap";
    const std::string file = std::filesystem::path(plan.folder) / name;
    const int saved = plan.program.empty() ? save(file) : SaveThroughProgram(plan, name, save, confirm);
    const int exit = saved == kExitGood ? RemoveOldBackups(plan, file) : saved;
    std::fflush(stdout);
    if (plan.interval_seconds == 0) return exit;
    const auto next = start + (saved == kExitGood ? interval : std::min(interval, kBackupRetryDelay));
    while (Interrupted() == 0 && std::chrono::steady_clock::now() < next)
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  return kExitGood;
}

}  // namespace quorate::cli
