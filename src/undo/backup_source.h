// Chooses the backup that an undo takes its old state from, and loads it into a temporary state machine. The function
// blocks.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backup/restore/replay_machine.h"
#include "base/ids.h"
#include "base/result.h"

namespace quorate::cli::undo {

struct BackupRequest {
  std::string path;      // A file or a folder. May be empty with `data_dir`.
  std::string data_dir;  // If set, this member's log brings the backup forward. The member may be running.
  std::string scratch = "/tmp";
  std::uint64_t space_id = 0;            // The cluster id that the space reports to its clients.
  std::optional<std::uint64_t> history;  // The id of the space's history, if it is known.
  std::string space_name;                // If set, takes the backup's space of this name, from whatever cluster.
  // The state to reach. If both are set, the revision counts. If neither is, the backup counts as it is.
  std::optional<Revision> revision;
  std::optional<std::int64_t> wall_ns;
  bool uses_history = false;  // A newer file will do, if it has the history of etcd's keys back to `revision`.
};

struct BackupSource {
  std::shared_ptr<server::ReplayMachine> state;
  Revision revision = 0;  // At which to read.
  std::string path;
  std::int64_t created_ns = 0;       // Zero if the file does not say.
  Revision saved_revision = 0;       // The revision of the file at that time.
  bool is_of_history = false;        // Its id proves that it is an earlier state of the space.
  bool is_exact = false;             // It is the state that was asked for, and not an older one.
  std::vector<std::string> skipped;  // Why newer files of a folder could not be read.
};

Result<BackupSource> LoadBackupSource(const BackupRequest& request);

}  // namespace quorate::cli::undo
