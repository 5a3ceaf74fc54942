// SmallFileMerger merges runs of small files in RocksDB's last level.
//
// An ingested file that overlaps no other file goes straight to the last level, and RocksDB compacts a file there only
// when a newer file overlaps it. That never happens to appended history, or to the deletion of a range that is not
// written again. Without merging, such files would pile up, each with a descriptor and a table reader.
//
// NoteIngestion is not thread-safe. The merges run on a thread of their own, which GuardedFileSystem treats like
// RocksDB's compaction threads.
#pragma once

#include <rocksdb/db.h>

#include <atomic>
#include <cstdint>

#include "store/engine_rocksdb/compaction_gate.h"
#include "store/engine_rocksdb/work_pool.h"

namespace quorate::store {

class SmallFileMerger {
 public:
  SmallFileMerger(rocksdb::DB& db, CompactionGate& gate);

  // Starts a search for small files after every few calls.
  void NoteIngestion();

 private:
  void MergeRuns();

  rocksdb::DB& db_;
  CompactionGate& gate_;
  std::uint64_t ingestions_ = 0;
  std::atomic<bool> search_queued_{false};
  WorkPool thread_;  // Declared last, so that its destructor waits for a merge while the other members still exist.
};

}  // namespace quorate::store
