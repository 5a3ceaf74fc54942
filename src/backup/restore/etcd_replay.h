// Loads the database of a stopped etcd member into a temporary state machine, and replays the log on top of it. Entries
// not known to be committed are applied too.
#pragma once

#include <string>
#include <vector>

#include "backup/etcd/etcd_directory.h"
#include "backup/etcd/history_digest.h"
#include "backup/restore/restore_source.h"
#include "base/result.h"

namespace quorate::server {

struct ReplayedEtcd {
  SourceState state;  // It does not count as complete.
  etcd_file::HistoryDigest digest;
  std::vector<coord::Alarm> alarms;        // At the end of the log.
  std::shared_ptr<ReplayMachine> machine;  // It holds the state.
};

// Blocks. `scratch` is a directory for data that does not fit in memory. The caller keeps it for as long as the state
// is in use, and then removes it.
Result<ReplayedEtcd> ReplayEtcdDirectory(const etcd_file::EtcdDirectory& directory, const RestoreOptions& options,
                                         const std::string& scratch);

}  // namespace quorate::server
