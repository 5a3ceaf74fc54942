// Facts: all that `quorate doctor` has found out, before anything is made of it.
//
// Filled by gather.h, read by judge.h. Plain values, no thread rule.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "monitor/health/finding.h"
#include "monitor/health/health_report.h"

namespace quorate::cli::doctor {

namespace health = server::health;

// What came of asking at one address.
struct ProbeResult {
  enum class Kind : std::uint8_t { kHealthReport, kNoResponse, kTlsError, kStarting, kUnknownServer };
  std::string url;
  bool user_specified = false;  // by the user; else by the member table, or by the settings of this machine's member
  Kind kind = Kind::kNoResponse;
  std::string error = {};                          // there are no vitals
  std::vector<health::HealthReport> reports = {};  // its own first
};

// The member of this machine, by its files.
struct LocalMember {
  enum class State : std::uint8_t { kIntact, kUnreadable, kEmpty, kDamaged, kRolledBack };
  State state = State::kIntact;
  std::string error;            // it is unreadable or damaged
  bool running = false;         // a process holds the directory
  std::string root_owned_file;  // one that is root's in a directory that is not
  health::HealthReport report;  // what files can say of them; a seat is reached if something listens on its peer port
};

struct BackupFolder {
  std::string path;
  std::string error;   // why it cannot be read
  std::string newest;  // empty: there is none
  std::int64_t age_seconds = 0;
};

struct Facts {
  std::int64_t wall_ms = 0;
  std::vector<ProbeResult> probes;
  std::vector<health::Certificate> certificates;  // of the command itself
  std::optional<LocalMember> local;
  std::optional<BackupFolder> backups;
  health::Findings spaces;
};

}  // namespace quorate::cli::doctor
