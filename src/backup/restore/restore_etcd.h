// Rebuilds the state of a stopped etcd cluster from the data directories of its members. It chooses the directory with
// the most up-to-date log, as a Raft election would, and replays that log on top of the database. Entries not known to
// be committed are applied too.
#pragma once

#include <memory>
#include <string>

#include "backup/etcd/etcd_directory.h"
#include "backup/restore/restore.h"
#include "backup/restore/restore_source.h"
#include "base/result.h"

namespace quorate::server {

// Blocks. `scratch` is a directory for data that does not fit in memory. The caller keeps it for as long as the result
// is in use, and then removes it.
Result<SourceState> ReadEtcdState(const RestoreOptions& options, const std::string& scratch);
// Does the same for one directory that is already open. The result does not count as complete.
Result<SourceState> ReadEtcdDirectory(const std::shared_ptr<etcd_file::EtcdDirectory>& directory,
                                      const RestoreOptions& options, const std::string& scratch);

}  // namespace quorate::server
