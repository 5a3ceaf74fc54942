// CompactionGate runs an operation while RocksDB runs no compaction. It is thread-safe. Two operations need it:
//
// - The compactions of SmallFileMerger and SpaceReclaimer. RocksDB before 7.10 moves a file down from level 0 without
//   checking for a running compaction of that range.
// - From RocksDB 7.10 on, an ingestion of several files. RocksDB chooses each file's level by that file's own range,
//   and so avoids running compactions. But it then registers all files of a level as one range, and RegisterCompaction
//   asserts that no compaction overlaps that range. A compaction in the gap between two files, such as one of old
//   values between a batch's records and its values, harms no data but fails the assertion. Debian builds RocksDB with
//   assertions. The files cannot be ingested one by one, because a batch must become durable atomically.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/version.h>

#include <functional>
#include <mutex>

namespace quorate::store {

inline constexpr bool kIngestionNeedsGate = ROCKSDB_MAJOR > 7 || (ROCKSDB_MAJOR == 7 && ROCKSDB_MINOR >= 10);

class CompactionGate {
 public:
  // Waits for the running compaction and for other callers, and returns the result of `operation`.
  rocksdb::Status Run(rocksdb::DB& db, const std::function<rocksdb::Status()>& operation) {
    const std::lock_guard lock(mutex_);
    rocksdb::Status status = db.PauseBackgroundWork();
    if (!status.ok()) return status;

    status = operation();
    db.ContinueBackgroundWork().PermitUncheckedError();
    return status;
  }

 private:
  std::mutex mutex_;  // A pause does not keep another caller's CompactFiles from starting.
};

}  // namespace quorate::store
