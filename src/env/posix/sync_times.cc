#include "env/posix/sync_times.h"

#include <mutex>

namespace quorate::env {
namespace {

std::mutex mutex;
TimeHistogram times{kDiskTimeBounds};  // guarded by mutex

}  // namespace

void RecordSync(std::uint64_t ns) {
  const std::lock_guard<std::mutex> lock(mutex);
  times.Add(ns);
}

TimeHistogram ReadSyncTimes() {
  const std::lock_guard<std::mutex> lock(mutex);
  return times;
}

}  // namespace quorate::env
