// Manages a folder of backups with names such as quorate-20261125T010203Z.snap, for `quorate snapshot save --to`.
// Backups are taken once or on a schedule, and the oldest ones are removed.
//
// A backup is removed only after a newer one is complete and durable. Files with other names are never touched. The
// functions block and are not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace quorate::cli {

struct BackupPlan {
  std::string folder;
  std::int64_t interval_seconds = 0;  // Zero means a single backup.
  std::size_t keep_count = 0;         // Zero keeps all backups.
};

// Returns the paths of the backups in `folder`, oldest first.
std::vector<std::string> ListBackups(const std::string& folder);
// Calls `save` to write each backup, and removes old backups after each success. Both `save` and SaveBackups return an
// exit status. A schedule retries a failed backup within a minute, and runs until SIGTERM or Ctrl-C.
int SaveBackups(const BackupPlan& plan, const std::function<int(const std::string& file)>& save);

}  // namespace quorate::cli
