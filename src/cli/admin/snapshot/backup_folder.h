// Manages a folder of backups with names such as quorate-20261125T010203Z.snap, for `quorate snapshot save --to`.
// Backups are taken once or on a schedule, and the oldest ones are removed.
//
// A backup is removed only after a newer one is complete and durable. Files with other names are never touched. Only
// the backups in the series of the new one are counted and removed (backup/restore/backup_identity.h). The newest
// backup of a space is not removed, unless the space has expired. The functions block and are not thread-safe.
//
// A space expires if the plan has `keep_deleted_seconds`, its newest backup is that old, and it is provably deleted.
// The proof is that an earlier backup of the cluster has the space, and the space table in the newest one lacks it.
// A space that was only left out of the newest backup is still in that table.
//
// If the plan has a program, each backup is first saved to the subfolder `pending`, and moves to the folder only after
// the program has succeeded. A failed backup therefore neither displaces older ones nor counts as the newest. It stays
// in `pending` until the next one is saved, so that a recent backup exists while the retries cannot fill the disk.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace quorate::cli {

struct BackupPlan {
  std::string folder;
  std::int64_t interval_seconds = 0;  // Zero means a single backup.
  std::size_t keep_count = 0;         // Zero keeps all backups.
  std::optional<std::int64_t> keep_deleted_seconds = {};
  std::vector<std::string> program = {};  // Runs for each backup, unless it is empty. See RunBackupProgram.
  std::int64_t program_timeout_seconds = 3'600;
  std::uint64_t bytes_max =
      0;  // Lowers `keep_count`, down to one, if the backups are larger together. Zero means never.
  // The node that has started this process, or zero. The process then ends with the node, and continues the schedule of
  // the backups that are in the folder. A node that restarts often would otherwise displace its older backups.
  pid_t node_process = 0;
};

// Calls `save` to write each backup, and removes old backups after each success. Both `save` and SaveBackups return an
// exit status. A schedule retries a failed backup within a minute, and runs until SIGTERM or Ctrl-C. `confirm` is
// called with the backup's final path each time that the plan's program has succeeded.
int SaveBackups(const BackupPlan& plan, const std::function<int(const std::string& file)>& save,
                const std::function<void(const std::string& file)>& confirm);

}  // namespace quorate::cli
