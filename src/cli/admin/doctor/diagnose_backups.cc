// Implements DiagnoseBackups, which diagnose.h declares.
#include <algorithm>

#include "backup/restore/restore_spaces.h"
#include "base/hex.h"
#include "base/text.h"
#include "base/time_units.h"
#include "cli/admin/doctor/diagnose.h"

namespace quorate::cli::doctor {
namespace {

// `live` is null if no member has answered.
const server::BackupFile* NewestBackupOf(const std::vector<server::BackupFile>& files, const health::HealthReport* live,
                                         GroupId group) {
  const auto found = std::ranges::find_if(files, [&](const server::BackupFile& file) {
    if (!file.identity.ok() || !file.identity->spaces.contains(group)) return false;
    if (live == nullptr) return true;

    const server::BackupIdentity& backup = *file.identity;
    const bool has_both_ids = backup.has_default() && backup.history != 0 && !live->history.empty();
    if (has_both_ids && Hex(backup.history) != live->history) return false;
    return !backup.cluster || backup.cluster == live->cluster;
  });
  return found == files.end() ? nullptr : &*found;
}

std::string DescribeBackupFile(const server::BackupFile& file) {
  return file.identity.ok() ? file.path + " holds " + file.identity->ToString() : file.identity.status().message();
}

}  // namespace

void DiagnoseBackups(const BackupFolder& folder, const Facts& facts, const health::HealthReport* live,
                     std::int64_t age_max_seconds, Diagnosis* diagnosis) {
  // The files in the folder are better evidence than the members' memory of their last backup.
  health::Findings& findings = diagnosis->findings;
  std::erase_if(findings, [](const health::Finding& entry) { return entry.check == health::Check::kBackup; });
  const auto warn = [&](const std::string& message) {
    findings.push_back(
        {health::Severity::kWarning, health::Check::kBackup, "", message, {health::BackupRemedy(folder.path)}});
  };
  const auto age_seconds = [&facts](const server::BackupFile& file) {
    return (facts.wall_ms - NsToMs(file.time_ns)) / 1000;
  };
  if (!folder.files.ok() || folder.files->empty()) {
    warn("there is no backup in " + (folder.files.ok() ? folder.path : folder.files.status().message()));
    return;
  }
  const server::BackupFile& latest_file = folder.files->front();
  const server::BackupFile* newest = NewestBackupOf(*folder.files, live, coord::kSystemGroup);
  if (newest == nullptr) {
    warn("there is no backup in " + folder.path +
         " that has this cluster's space default: " + DescribeBackupFile(latest_file));
    return;
  }
  diagnosis->newest_backup = DescribeBackupFile(*newest);
  if (!latest_file.identity.ok()) warn("the newest file is not a usable backup: " + DescribeBackupFile(latest_file));
  if (newest->identity->inconsistent) warn("the spaces in the newest backup may not be consistent with each other");
  if (age_seconds(*newest) > age_max_seconds) {
    warn("the newest backup in " + folder.path + " is " + health::FormatSeconds(age_seconds(*newest)) + " old");
    findings.back().fixes.push_back(
        {"Check that this backup can be restored", "quorate snapshot verify " + ShellQuote(newest->path)});
    return;
  }
  std::vector<std::string> lacking;
  for (const ServingSpace& space : facts.serving_spaces) {
    if (space.created_ms > NsToMs(newest->time_ns)) continue;  // The next backup is its first.
    const server::BackupFile* own = NewestBackupOf(*folder.files, live, space.group);
    if (own == nullptr || age_seconds(*own) > age_max_seconds) lacking.push_back(space.name);
  }
  if (!lacking.empty())
    warn(folder.path + " has no recent backup of these spaces: " + server::AbbreviateNames(lacking));
}

}  // namespace quorate::cli::doctor
