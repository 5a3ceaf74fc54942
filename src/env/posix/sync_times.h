// SyncTimes: how long the syncs of the log took in this process, for metrics. Counted by PosixDisk's WriteAndSync.
// Thread rule: any thread.
#pragma once

#include <cstdint>

#include "base/time_histogram.h"

namespace quorate::env {

void RecordSync(std::uint64_t ns);
TimeHistogram ReadSyncTimes();

}  // namespace quorate::env
