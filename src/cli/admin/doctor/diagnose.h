// Turns the facts that `quorate doctor` has gathered into findings. monitor/health/diagnosis.h diagnoses the members'
// health reports. This file adds the problems that are visible only from outside: unreachable addresses, a local member
// that is not running, and missing or old backups.
//
// If no member returned a health report, the verdict is critical. The code does no I/O and may run on any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/admin/doctor/facts.h"
#include "monitor/health/diagnosis.h"

namespace quorate::cli::doctor {

struct DiagnoseOptions {
  std::int64_t backup_age_seconds = health::kBackupAgeSeconds;
  std::vector<std::string> ignored_checks = {};  // Only the critical findings of these checks are reported.
};

struct Diagnosis {
  std::string summary;
  health::Findings findings;       // Most severe first.
  std::string newest_backup = {};  // Describes the newest backup of the cluster in the folder, if there is one.
};

Diagnosis DiagnoseFacts(const Facts& facts, const DiagnoseOptions& options);

// Checks that `folder` has a recent backup of each space. `cluster` is zero if no member has responded.
void DiagnoseBackups(const BackupFolder& folder, const Facts& facts, const health::HealthReport* live,
                     std::int64_t age_max_seconds, Diagnosis* diagnosis);

}  // namespace quorate::cli::doctor
