// SpaceReclaimer frees the space of deleted rows on a disk that is nearly full. Elsewhere it acts only when an
// operator asks for it.
//
// Problem: a deletion is a small file above the large files of the last level. RocksDB may not merge the two for a long
// time. When it does, it needs space for all surviving rows of the range before it removes a single file. A compaction
// that runs out of space cannot be given up (retrying_file.h), so it would keep the disk full permanently.
//
// Rule: while less than three times the disk's reserve (base/limits/capacity.h) is free,
//  - RocksDB's compactions are held back unless the largest one that it could choose fits;
//  - a thread rewrites the files of the last level that hold many deleted rows, one at a time and without those rows.
//    That needs space for one file only;
//  - while compactions are held back, that thread also moves the other files down, in the steps that fit.
//
// Why it is safe: a row is left out only if a snapshot shows that it is deleted, and if no older snapshot is open. The
// deletion stays where it is, so no reader can see a difference. A row that cannot be looked up is kept.
//
// Ingest is for the writer's thread. ReclaimAll and is_reclaiming_all are for any thread, and never block.
#pragma once

#include <rocksdb/compaction_filter.h>
#include <rocksdb/db.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <thread>
#include <utility>

#include "base/limits/capacity.h"
#include "store/engine_rocksdb/compaction_gate.h"
#include "store/engine_rocksdb/work_pool.h"

namespace quorate::store {

// Gives a filter to one compaction. Set it inside the CompactionGate, so that no other compaction can take it.
class NextCompactionFilter final : public rocksdb::CompactionFilterFactory {
 public:
  void Set(std::unique_ptr<rocksdb::CompactionFilter> filter) { filter_ = std::move(filter); }

  std::unique_ptr<rocksdb::CompactionFilter> CreateCompactionFilter(
      const rocksdb::CompactionFilter::Context&) override {
    return filter_ == nullptr ? nullptr : std::move(filter_);
  }
  const char* Name() const override { return "NextCompactionFilter"; }

 private:
  std::unique_ptr<rocksdb::CompactionFilter> filter_;
};

class SpaceReclaimer {
 public:
  // `filter` is the database's compaction filter factory.
  SpaceReclaimer(rocksdb::DB& db, CompactionGate& gate, NextCompactionFilter& filter,
                 std::function<VolumeSpace()> measure_volume);
  ~SpaceReclaimer() { stop_.request_stop(); }

  // Runs `ingest`. No compaction starts on the new files unless it fits.
  rocksdb::Status Ingest(const std::function<rocksdb::Status()>& ingest);
  bool holds_compactions() const;

  // Starts to merge all present files into the last level, in the steps that fit. That drops the deleted rows.
  void ReclaimAll();
  bool is_reclaiming_all() const { return unfinished_requests_ != 0; }

 private:
  std::uint64_t KeyspaceBytes() const;
  bool Fits(std::uint64_t bytes) const;
  bool AnyCompactionFits() const;
  void HoldCompactions(bool hold);  // REQUIRES mutex_.

  void Run(const std::stop_token& stop);
  void Sleep(const std::stop_token& stop, std::chrono::nanoseconds duration);
  // Takes a file that has a row with at most this sequence number. Returns NotFound if no such step fits.
  rocksdb::Status MoveOneFileDown(rocksdb::SequenceNumber sequence_max = UINT64_MAX);
  rocksdb::Status CompactOneFileDown(rocksdb::SequenceNumber sequence_max);
  void MoveAllFilesDown(const std::stop_token& stop);
  bool HasSnapshotBefore(rocksdb::SequenceNumber sequence) const;
  void RewriteFiles(const std::stop_token& stop);
  void Rewrite(const rocksdb::SstFileMetaData& file, int level, const rocksdb::Snapshot* snapshot);

  rocksdb::DB& db_;
  CompactionGate& gate_;
  NextCompactionFilter& filter_;
  const std::function<VolumeSpace()> measure_volume_;
  mutable std::mutex mutex_;
  std::condition_variable_any wake_;
  bool holds_compactions_ = false;                    // Guarded by mutex_.
  bool has_new_files_ = false;                        // Guarded by mutex_.
  std::atomic<std::size_t> unfinished_requests_ = 0;  // Of ReclaimAll.
  std::stop_source stop_;
  // The threads are declared last, so that they end first.
  WorkPool requests_thread_{1, /*niceness=*/5};
  std::jthread thread_;  // Starts when space first gets tight.
};

}  // namespace quorate::store
