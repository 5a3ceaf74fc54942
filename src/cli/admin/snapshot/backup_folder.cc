#include "cli/admin/snapshot/backup_folder.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <thread>

#include "base/quantities.h"
#include "cli/common/connection.h"
#include "cli/common/interrupt.h"
#include "env/posix/posix_clock.h"

namespace quorate::cli {
namespace {

constexpr std::string_view kBackupName = "quorate-########T######Z.snap";
constexpr std::chrono::seconds kAfterFailure(60);

std::vector<std::string> FilesLike(const std::string& folder, std::string_view pattern) {
  const auto fits = [](char c, char wanted) { return wanted == '#' ? c >= '0' && c <= '9' : c == wanted; };
  std::vector<std::string> paths;
  std::error_code error;
  for (std::filesystem::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename();
    if (std::equal(name.begin(), name.end(), pattern.begin(), pattern.end(), fits)) paths.push_back(at->path());
  }
  std::sort(paths.begin(), paths.end());
  return paths;
}

// What is named later than `newest` comes of a wrong clock, then or now: it stays, and pushes nothing out.
int RemoveOldBackups(const BackupPlan& plan, const std::string& newest) {
  std::vector<std::string> old = BackupsIn(plan.folder);
  old.erase(std::upper_bound(old.begin(), old.end(), newest), old.end());
  if (plan.keep_count == 0 || old.size() <= plan.keep_count) return kExitGood;
  const std::string oldest_kept = old[old.size() - plan.keep_count];
  old.resize(old.size() - plan.keep_count);
  for (const std::string& part : FilesLike(plan.folder, std::string(kBackupName) + ".part")) {
    if (part < oldest_kept) old.push_back(part);  // of a run that was killed
  }
  int exit = kExitGood;
  for (const std::string& path : old) {
    std::error_code error;
    std::filesystem::remove(path, error);
    if (error) exit = FailToRun("snapshot save", "cannot remove " + path + ": " + error.message());
  }
  return exit;
}

}  // namespace

std::vector<std::string> BackupsIn(const std::string& folder) {
  return FilesLike(folder, kBackupName);
}

int SaveBackups(const BackupPlan& plan, const std::function<int(const std::string& file)>& save) {
  CatchInterrupts();
  const std::chrono::seconds every(plan.every_seconds);
  while (Interrupted() == 0) {
    const auto begun = std::chrono::steady_clock::now();
    std::string time = FormatTime(env::PosixClock().WallNs());
    std::erase_if(time, [](char c) { return c == '-' || c == ':'; });  // not every file system takes a colon
    const std::string file = std::filesystem::path(plan.folder) / ("quorate-" + time + ".snap");
    const int saved = save(file);
    const int exit = saved == kExitGood ? RemoveOldBackups(plan, file) : saved;
    std::fflush(stdout);
    if (plan.every_seconds == 0) return exit;
    const auto next = begun + (saved == kExitGood ? every : std::min(every, kAfterFailure));
    while (Interrupted() == 0 && std::chrono::steady_clock::now() < next)
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  return kExitGood;
}

}  // namespace quorate::cli
