#include "env/posix/sync_times.h"

#include <chrono>
#include <mutex>
#include <optional>

namespace quorate::env {
namespace {

std::mutex mutex;
TimeHistogram times{kDiskTimeBounds};                             // guarded by mutex
std::optional<std::chrono::steady_clock::time_point> sync_began;  // guarded by mutex

}  // namespace

void BeginSync() {
  const std::lock_guard<std::mutex> lock(mutex);
  sync_began = std::chrono::steady_clock::now();
}

std::uint64_t SyncUnderWayNs() {
  const std::lock_guard<std::mutex> lock(mutex);
  return sync_began ? std::chrono::nanoseconds(std::chrono::steady_clock::now() - *sync_began).count() : 0;
}

void RecordSync(std::uint64_t ns) {
  const std::lock_guard<std::mutex> lock(mutex);
  times.Add(ns);
  sync_began.reset();
}

TimeHistogram ReadSyncTimes() {
  const std::lock_guard<std::mutex> lock(mutex);
  return times;
}

}  // namespace quorate::env
