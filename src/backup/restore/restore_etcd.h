// The state of an etcd from the data directories of its members, none of which runs: the database, and on top of it
// what only the log holds. Of several directories the one counts whose log would win an election; all of that log is
// executed, also what was not known to be committed. Called by restore.cc; blocking, one thread.
#pragma once

#include <string>

#include "backup/restore/restore.h"
#include "backup/restore/restore_source.h"
#include "base/result.h"

namespace quorate::server {

// `scratch`: a directory for what does not fit into memory; the caller removes it, and keeps it while the state lives.
Result<SourceState> ReadEtcdState(const RestoreOptions& options, const std::string& scratch);

}  // namespace quorate::server
