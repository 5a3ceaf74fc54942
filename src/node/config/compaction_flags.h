// How --auto-compaction-mode and --auto-compaction-retention are written, which are etcd's.
//
// Called by server/config/config. Stateless, no thread rule.
#pragma once

#include <string>

#include "base/result.h"
#include "host/auto_compaction.h"

namespace quorate::server {

// "periodic" or "revision", and "10h", "30m", or a bare number: hours, or revisions; 0 = off. INVALID_ARGUMENT says
// which flag is wrong.
Result<host::CompactionPolicy> ParseCompactionPolicy(const std::string& mode, const std::string& retention);

}  // namespace quorate::server
