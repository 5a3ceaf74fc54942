// Parses --auto-compaction-mode and --auto-compaction-retention, which have the same syntax as in etcd.
#pragma once

#include <string>

#include "base/result.h"
#include "host/auto_compaction.h"

namespace quorate::server {

// `mode` is "periodic" or "revision". In periodic mode, `retention` is a duration such as "30m", or a number of hours.
// In revision mode, it is a number of revisions. Zero disables automatic compaction. Returns INVALID_ARGUMENT with the
// name of the invalid flag.
Result<host::CompactionPolicy> ParseCompactionPolicy(const std::string& mode, const std::string& retention);

}  // namespace quorate::server
