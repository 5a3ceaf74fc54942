// Judging: what the facts mean. What members say is judged by monitor/health/diagnosis.h; here is what only somebody
// outside can see: addresses that do not answer, a member that does not run, the folder of backups.
//
// Called by `quorate doctor`. Thread rule: pure. Invariant: when no member could be asked, the verdict is critical.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/admin/doctor/facts.h"
#include "monitor/health/diagnosis.h"

namespace quorate::cli::doctor {

struct DiagnoseOptions {
  std::int64_t backup_age_seconds = health::kBackupAgeSeconds;
  std::vector<std::string> ignored_checks = {};  // checks of which only what is critical is told
};

struct Diagnosis {
  std::string summary;
  health::Findings findings;  // worst first
};

Diagnosis DiagnoseFacts(const Facts& facts, const DiagnoseOptions& options);

}  // namespace quorate::cli::doctor
