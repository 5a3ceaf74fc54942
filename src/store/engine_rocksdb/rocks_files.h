// RocksFiles: the RocksDB itself: opening it, taking in batches as sorted files, reading. Blocking.
//
// Used by RocksStore and BatchWriter. Thread rule: TakeIn, NewPath, StoredFiles and Clean from one thread; the rest
// from any.
#pragma once

#include <rocksdb/db.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "store/engine.h"
#include "store/engine_rocksdb/compaction_gate.h"
#include "store/engine_rocksdb/compaction_rate.h"
#include "store/engine_rocksdb/file_boundaries.h"
#include "store/engine_rocksdb/group_rows.h"
#include "store/engine_rocksdb/guarded_file_system.h"
#include "store/engine_rocksdb/rocks_engine.h"
#include "store/engine_rocksdb/small_file_merger.h"
#include "store/engine_rocksdb/space_reclaimer.h"

namespace quorate::store {

class RocksFiles {
 public:
  static Result<std::unique_ptr<RocksFiles>> Open(const RocksOptions& options);
  ~RocksFiles();

  // For a file that is to be taken in.
  std::string NewPath() { return directory_ + "/in/" + std::to_string(++next_file_) + ".sst"; }
  const rocksdb::Options& options() const { return options_; }
  // Returns the files, sorted by their first rows. If there are many, the list may be a few ingestions old.
  std::shared_ptr<const std::vector<StoredFile>> StoredFiles();
  // Sorted files, finished and synced. Durable and visible as one when it returns; the paths stay. ABORTED: RocksDB
  // takes no more writes, whatever the disk does.
  Status TakeIn(const std::vector<std::string>& paths);
  // Removes all rows of [begin, end); nobody reads them any more.
  Status Clean(const std::string& begin, const std::string& end);
  // Makes RocksDB merge the newer files of the range into the older ones. Otherwise it waits until there are many.
  void CompactSoon(const std::string& begin, const std::string& end);
  // From now on a manifest that cannot be written is waited for (retrying_file.h); `tell` as GuardedFiles::Wait says.
  void Wait(std::function<void(const Status&)> tell) {
    disk_->EnableRetries([tell = std::move(tell)](const rocksdb::IOStatus& status) { tell(FromRocksStatus(status)); });
  }
  void GiveUp() { disk_->DisableRetries(); }
  // See Engine. Without RocksOptions::measure_volume, nothing is done, because no step is known to fit.
  void ReclaimSpace() {
    if (reclaimer_) reclaimer_->ReclaimAll();
  }
  bool is_reclaiming_space() const { return reclaimer_ && reclaimer_->is_reclaiming_all(); }

  rocksdb::DB& db() { return *db_; }
  EngineStats Stats() const;
  std::uint64_t BytesBetween(const std::string& begin, const std::string& end) const;  // about
  bool set_back() const { return set_back_; }  // it opened only as it was before its last batches

 private:
  explicit RocksFiles(const RocksOptions& options)
      : directory_(options.directory), compaction_rate_(options.compaction_bytes_per_second) {}

  Status MakeDirectories();
  Status OpenDb(const RocksOptions& options);
  std::uint64_t TableFileBytes() const;
  Status StartReclaimer(const RocksOptions& options);
  Status OpenLastWhole(const RocksOptions& options, const std::string& why);
  bool KnowsAllTables(rocksdb::DB& db) const;
  rocksdb::Status Try(const rocksdb::Options& options);
  Status SyncDirectory();
  Status CheckFormat();
  void AdjustCompactionRate(const std::vector<std::string>& ingested_paths);
  rocksdb::Status Ingest(const std::vector<std::string>& paths);

  const std::string directory_;
  CompactionRate compaction_rate_;
  std::shared_ptr<GuardedFileSystem> disk_;
  std::unique_ptr<rocksdb::Env> env_;
  rocksdb::Options options_;
  std::unique_ptr<rocksdb::DB> db_;
  CompactionGate gate_;
  std::optional<SmallFileMerger> merger_;  // Exists once the database has opened and has the right format.
  const std::shared_ptr<NextCompactionFilter> filter_ = std::make_shared<NextCompactionFilter>();
  std::optional<SpaceReclaimer> reclaimer_;
  std::shared_ptr<const std::vector<StoredFile>> stored_files_;
  std::size_t stored_files_uses_ = 0;
  std::uint64_t next_file_ = 0;
  bool set_back_ = false;
};

}  // namespace quorate::store
