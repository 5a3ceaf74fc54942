// Facts holds the raw observations of `quorate doctor`. The functions in gather.h fill it in, and diagnose.h interprets
// it. All types are plain values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "backup/restore/backup_identity.h"
#include "monitor/health/finding.h"
#include "monitor/health/health_report.h"
#include "toolkit/connection.h"

namespace quorate::cli::doctor {

namespace health = server::health;

// The result of requesting health reports from one URL.
struct ProbeResult {
  enum class Kind : std::uint8_t { kHealthReport, kNoResponse, kTlsError, kStarting, kUnknownServer };
  std::string url;
  bool user_specified = false;  // False if the URL came from the member table or from the local member's files.
  Kind kind = Kind::kNoResponse;
  std::string error = {};                          // Explains why there are no reports.
  std::vector<health::HealthReport> reports = {};  // The responding member's own report comes first.
};

// The state of this machine's member, as read from its data directory.
struct LocalMember {
  enum class State : std::uint8_t { kIntact, kUnreadable, kEmpty, kDamaged, kOutdated, kRolledBack, kEtcd };
  State state = State::kIntact;
  std::string error;            // The reason for kUnreadable, kDamaged or kOutdated.
  bool running = false;         // A process holds the directory's lock.
  std::string root_owned_file;  // A file owned by root, if the directory itself is not.
  // The fields that can be derived from files. A member counts as reachable if its peer port accepts connections.
  health::HealthReport report;
};

struct BackupFolder {
  std::string path;
  Result<std::vector<server::BackupFile>> files;  // Newest first.
};

struct ServingSpace {
  GroupId group;
  std::string name;
  std::int64_t created_ms = 0;
};

struct Facts {
  std::int64_t wall_ms = 0;
  std::vector<ProbeResult> probes;
  std::vector<health::Certificate> certificates;  // From the command's own --cert and --cacert.
  std::optional<LocalMember> local;
  std::optional<BackupFolder> backups;
  health::Findings spaces;
  ConnectionArguments admin_connection;      // To the space `default`, on a member that has responded.
  std::vector<ServingSpace> serving_spaces;  // Those that the doctor was asked about, without `default`.
  bool needs_admin_socket = false;           // The local member responded on its admin socket, and has no etcd port.
  bool in_pod = false;                       // The doctor itself runs in a member's pod.
};

}  // namespace quorate::cli::doctor
