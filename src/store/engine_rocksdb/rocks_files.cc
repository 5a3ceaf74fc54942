#include "store/engine_rocksdb/rocks_files.h"

#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/rate_limiter.h>
#include <rocksdb/snapshot.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "store/engine_rocksdb/incoming_files.h"

namespace quorate::store {
namespace {

constexpr std::string_view kFormatKey = "quorate keyspace";
constexpr std::uint8_t kFormat = 1;

rocksdb::Options MakeOptions(const RocksOptions& wanted, rocksdb::Env& env) {
  rocksdb::Options options;
  options.create_if_missing = true;
  options.env = &env;
  options.max_bgerror_resume_count = 0;  // retrying_file.h says why
  options.compression = rocksdb::kLZ4Compression;
  options.level_compaction_dynamic_level_bytes = true;
  options.write_buffer_size = 1 << 20;  // unused but for what RocksDB does on its own
  options.max_write_buffer_number = 2;
  options.max_open_files = wanted.open_files_max;
  options.max_background_jobs = 2;
  options.max_subcompactions = 1;
  options.periodic_compaction_seconds = 0;  // With a compaction filter, the default rewrites every file each month.
  options.target_file_size_base = wanted.file_bytes;
  options.sst_partitioner_factory = MakePartitionerFactory();
  options.max_manifest_file_size = wanted.manifest_bytes;
  // On ext4, a preallocation that runs out of space keeps all that was free. The next file of the open would then fail.
  options.manifest_preallocation_size = 0;
  options.max_file_opening_threads = 2;
  options.skip_stats_update_on_db_open = true;
  options.skip_checking_sst_file_sizes_on_db_open = true;
  options.bytes_per_sync = 1 << 20;
  // Snapshots and watches scan in short pieces, each with a new iterator. Only the kernel sees that they are
  // sequential.
  options.advise_random_on_open = false;
  options.keep_log_file_num = 2;
  options.max_log_file_size = 1 << 20;
  options.info_log_level = rocksdb::WARN_LEVEL;
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  options.rate_limiter.reset(
      rocksdb::NewGenericRateLimiter(static_cast<std::int64_t>(wanted.compaction_bytes_per_second)));
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = rocksdb::NewLRUCache(wanted.cache_bytes, 2, false, 0.5);
  table.block_size = 8 << 10;
  table.cache_index_and_filter_blocks = true;
  table.format_version = 5;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return options;
}

}  // namespace

RocksFiles::~RocksFiles() {
  if (db_ != nullptr) {
    GiveUp();
    rocksdb::CancelAllBackgroundWork(db_.get(), true);
    reclaimer_.reset();
    merger_.reset();
    db_->Close();
  }
}

Result<std::unique_ptr<RocksFiles>> RocksFiles::Open(const RocksOptions& options) {
  std::unique_ptr<RocksFiles> files(new RocksFiles(options));
  RETURN_IF_ERROR(files->OpenDb(options));
  RETURN_IF_ERROR(files->CheckFormat());
  files->merger_.emplace(*files->db_, files->gate_);
  if (options.measure_volume) RETURN_IF_ERROR(files->StartReclaimer(options));
  return files;
}

Status RocksFiles::StartReclaimer(const RocksOptions& options) {
  reclaimer_.emplace(*db_, gate_, *filter_, options.measure_volume);
  const auto enable_compactions = [this] {
    if (!options_.disable_auto_compactions) return rocksdb::Status::OK();
    return db_->SetOptions({{"disable_auto_compactions", "false"}});
  };
  return FromRocksStatus(reclaimer_->Ingest(enable_compactions));
}

std::uint64_t RocksFiles::TableFileBytes() const {
  std::vector<rocksdb::Env::FileAttributes> files;
  env_->GetChildrenFileAttributes(directory_ + "/db", &files).PermitUncheckedError();
  std::uint64_t bytes = 0;
  for (const rocksdb::Env::FileAttributes& file : files) {
    if (file.name.ends_with(".sst")) bytes += file.size_bytes;
  }
  return bytes;
}

Status RocksFiles::MakeDirectories() {
  const std::string incoming = directory_ + "/in";
  for (const std::string& path : {directory_, directory_ + "/db", incoming}) {
    RETURN_IF_ERROR(FromRocksStatus(env_->CreateDirIfMissing(path)));
  }
  std::vector<std::string> left;
  RETURN_IF_ERROR(FromRocksStatus(env_->GetChildren(incoming, &left)));
  for (const std::string& name : left) {
    if (name.ends_with(".sst"))
      RETURN_IF_ERROR(FromRocksStatus(env_->DeleteFile(std::string(incoming).append("/").append(name))));
  }
  return SyncDirectory();  // of the name "db": RocksDB syncs only what is in there
}

rocksdb::Status RocksFiles::Try(const rocksdb::Options& options) {
  (void)disk_->TakeFailure();
  (void)TakeFailedRead();
  rocksdb::DB* db = nullptr;
  rocksdb::Status status = rocksdb::DB::Open(options, directory_ + "/db", &db);
  db_.reset(db);
  if (status.ok() || status.IsBusy()) return status;
  rocksdb::IOStatus failure = disk_->TakeFailure();
  if (!failure.ok()) return failure;
  return status;
}

Status RocksFiles::OpenDb(const RocksOptions& options) {
  disk_ = std::make_shared<GuardedFileSystem>(options.env != nullptr ? options.env->GetFileSystem()
                                                                     : rocksdb::FileSystem::Default());
  env_ = rocksdb::NewCompositeEnv(disk_);
  options_ = MakeOptions(options, *env_);
  options_.compaction_filter_factory = filter_;
  RETURN_IF_ERROR(MakeDirectories());
  // Otherwise a compaction that does not fit could start before SpaceReclaimer can hold it back.
  options_.disable_auto_compactions = options.measure_volume && IsDiskTight(options.measure_volume(), TableFileBytes());
  const rocksdb::Status status = Try(options_);
  if (status.ok()) return {};
  if (status.IsBusy()) {
    return Status::FailedPrecondition(directory_ + " is in use by another process: " + status.ToString());
  }
  if (status.IsCorruption() || status.IsPathNotFound()) return OpenLastWhole(options, status.ToString());
  return FromRocksStatus(status);
}

// After a failed sync of the manifest RocksDB removes the tables of that batch, but the manifest may name them. (Not
// over GuardedFiles; earlier builds went without.) The state before is as good if the log has what follows, and if it
// knows every table that is there: then nothing else is missing, and RocksDB removes nothing.
Status RocksFiles::OpenLastWhole(const RocksOptions& options, const std::string& why) {
  Status damaged = Status::DataLoss(directory_ + " does not open: " + why);
  rocksdb::Options last_whole = options_;
  last_whole.best_efforts_recovery = true;
  rocksdb::DB* looked_at = nullptr;
  const rocksdb::Status looked = rocksdb::DB::OpenForReadOnly(last_whole, directory_ + "/db", &looked_at);
  std::unique_ptr<rocksdb::DB> db(looked_at);
  RETURN_IF_ERROR(FromRocksStatus(disk_->TakeFailure()));
  if (!looked.ok()) return damaged;
  const Result<GroupState> found = FindGroup(*db, options.group);
  const bool complete = KnowsAllTables(*db);
  db.reset();
  if (!complete || !found.ok() || found->applied == LogIndex() || found->applied.Next() < options.log_begins) {
    return damaged;
  }
  RETURN_IF_ERROR(FromRocksStatus(Try(last_whole)));
  set_back_ = true;
  LogWarn(directory_ + " did not open: " + why + ". It is whole up to entry " + std::to_string(found->applied.value) +
          ", and the log has what follows");
  return {};
}

bool RocksFiles::KnowsAllTables(rocksdb::DB& db) const {
  std::vector<rocksdb::LiveFileMetaData> live;
  db.GetLiveFilesMetaData(&live);
  std::vector<std::string> names;
  if (!env_->GetChildren(directory_ + "/db", &names).ok()) return false;
  return std::all_of(names.begin(), names.end(), [&](const std::string& name) {
    return !name.ends_with(".sst") ||
           std::any_of(live.begin(), live.end(), [&](const auto& table) { return table.name == "/" + name; });
  });
}

Status RocksFiles::SyncDirectory() {
  std::unique_ptr<rocksdb::Directory> directory;
  RETURN_IF_ERROR(FromRocksStatus(options_.env->NewDirectory(directory_, &directory)));
  return FromRocksStatus(directory->Fsync());
}

// Files that overlap nothing are taken in with the sequence number 0, and while a view of that number lives, RocksDB
// 7.8's compactions drop all rows that have it. A file that comes under a view is counted: so the store leaves 0 here.
Status RocksFiles::CheckFormat() {
  const std::string prefix = RowPrefix(GroupId(), 0);
  std::string format;
  const rocksdb::Status status = db_->Get({}, RowKey(prefix, Table::kLocal, kFormatKey), &format);
  const Bytes own(std::string(1, kFormat));
  if (!status.IsNotFound()) {
    RETURN_IF_ERROR(FromRocksStatus(status));
    if (format != own.view()) {
      return Status::FailedPrecondition(
          directory_ + " is of a newer format: start this member with the build that wrote it, or a newer one");
    }
    if (db_->GetLatestSequenceNumber() != 0) return {};
  }
  const rocksdb::ManagedSnapshot view(db_.get());
  IncomingFiles incoming(*this);
  incoming.TurnTo(prefix);
  incoming.Add(Table::kLocal, kFormatKey, &own);
  return incoming.TakeIn();
}

std::shared_ptr<const std::vector<StoredFile>> RocksFiles::StoredFiles() {
  // Listing the files holds RocksDB's mutex, so a long list is used several times.
  constexpr std::size_t kFilesListedPerUse = 256;
  ++stored_files_uses_;
  if (stored_files_ != nullptr && stored_files_uses_ * kFilesListedPerUse < stored_files_->size()) return stored_files_;

  std::vector<rocksdb::LiveFileMetaData> live;
  db_->GetLiveFilesMetaData(&live);
  std::vector<StoredFile> files;
  files.reserve(live.size());
  for (rocksdb::LiveFileMetaData& file : live) {
    files.push_back({std::move(file.smallestkey), std::move(file.largestkey), file.size});
  }
  std::ranges::sort(files, {}, &StoredFile::first_row);

  stored_files_uses_ = 0;
  stored_files_ = std::make_shared<const std::vector<StoredFile>>(std::move(files));
  return stored_files_;
}

rocksdb::Status RocksFiles::Ingest(const std::vector<std::string>& paths) {
  rocksdb::IngestExternalFileOptions options;
  options.move_files = true;
  options.failed_move_fall_back_to_copy = false;
  options.write_global_seqno = false;
  const auto ingest = [&] { return db_->IngestExternalFile(paths, options); };
  if (!kIngestionNeedsGate || paths.size() == 1) return ingest();

  // The batch waits for the running compaction, so that compaction may write faster meanwhile. The factor is small,
  // because the limiter keeps up to 100 ms of unused allowance for later compactions.
  constexpr std::int64_t kUrgentRateFactor = 4;
  rocksdb::RateLimiter& limiter = *options_.rate_limiter;
  const std::int64_t usual_rate = limiter.GetBytesPerSecond();
  limiter.SetBytesPerSecond(kUrgentRateFactor * usual_rate);
  rocksdb::Status status = gate_.Run(*db_, ingest);
  limiter.SetBytesPerSecond(usual_rate);
  return status;
}

void RocksFiles::AdjustCompactionRate(const std::vector<std::string>& ingested_paths) {
  std::uint64_t bytes = 0;
  for (const std::string& path : ingested_paths) {
    std::uint64_t file_bytes = 0;
    if (env_->GetFileSize(path, &file_bytes).ok()) bytes += file_bytes;
  }
  const std::uint64_t limit = compaction_rate_.OnIngested(bytes, env_->NowNanos());
  options_.rate_limiter->SetBytesPerSecond(static_cast<std::int64_t>(limit));
}

Status RocksFiles::TakeIn(const std::vector<std::string>& paths) {
  AdjustCompactionRate(paths);
  (void)disk_->TakeFailure();
  const auto ingest = [this, &paths] { return Ingest(paths); };
  const rocksdb::Status status = reclaimer_ ? reclaimer_->Ingest(ingest) : ingest();
  const bool may_merge = merger_ && !(reclaimer_ && reclaimer_->holds_compactions());
  if (status.ok() && may_merge) merger_->NoteIngestion();
  if (status.ok() || status.IsCorruption() || !disk_->TakeFailure().ok()) return FromRocksStatus(status);
  return {StatusCode::kAborted, "RocksDB has stopped writing after an earlier failure: " + status.ToString()};
}

Status RocksFiles::Clean(const std::string& begin, const std::string& end) {
  const rocksdb::Slice from(begin), to(end);
  RETURN_IF_ERROR(
      FromRocksStatus(rocksdb::DeleteFilesInRange(db_.get(), db_->DefaultColumnFamily(), &from, &to, false)));
  rocksdb::ReadOptions read;
  read.iterate_upper_bound = &to;
  read.fill_cache = false;
  std::unique_ptr<rocksdb::Iterator> left(db_->NewIterator(read));
  left->Seek(from);
  RETURN_IF_ERROR(FromRocksStatus(left->status()));
  if (!left->Valid()) return {};
  IncomingFiles incoming(*this);
  incoming.EraseWhole(begin, end);
  return incoming.TakeIn();
}

void RocksFiles::CompactSoon(const std::string& begin, const std::string& end) {
  const rocksdb::Slice from(begin), to(end);
  db_->SuggestCompactRange(db_->DefaultColumnFamily(), &from, &to).PermitUncheckedError();
}

std::uint64_t RocksFiles::BytesBetween(const std::string& begin, const std::string& end) const {
  const rocksdb::Range range(begin, end);
  std::uint64_t bytes = 0;
  return db_->GetApproximateSizes(&range, 1, &bytes).ok() ? bytes : 0;
}

EngineStats RocksFiles::Stats() const {
  EngineStats stats;
  std::uint64_t cached = 0;
  std::uint64_t tables = 0;
  std::uint64_t memtables = 0;
  db_->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &stats.disk_bytes);
  db_->GetIntProperty(rocksdb::DB::Properties::kEstimateTableReadersMem, &tables);
  db_->GetIntProperty(rocksdb::DB::Properties::kSizeAllMemTables, &memtables);
  db_->GetIntProperty(rocksdb::DB::Properties::kBlockCacheUsage, &cached);
  stats.memory_bytes = cached + tables + memtables;
  return stats;
}

}  // namespace quorate::store
