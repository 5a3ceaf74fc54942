// Rebuilds the state of a stopped etcd cluster from the data directories of its members. It compares their keys, and
// replays the most up-to-date log, which is the one that would win a Raft election.
#pragma once

#include <string>

#include "backup/restore/restore.h"
#include "backup/restore/restore_source.h"
#include "base/result.h"

namespace quorate::server {

// Blocks. `scratch` is a directory for data that does not fit in memory. The caller keeps it for as long as the result
// is in use, and then removes it.
Result<SourceState> ReadEtcdState(const RestoreOptions& options, const std::string& scratch);

}  // namespace quorate::server
