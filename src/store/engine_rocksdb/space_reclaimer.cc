#include "store/engine_rocksdb/space_reclaimer.h"

#include <rocksdb/snapshot.h>
#include <rocksdb/sst_file_reader.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/log.h"

namespace quorate::store {
namespace {

constexpr std::chrono::milliseconds kSnapshotPollInterval(100);
constexpr std::chrono::seconds kPassPauseMax(30);
constexpr int kPausePerPassDuration = 4;  // A pass reads much, and a busy cluster always has new deletions.

using File = rocksdb::SstFileMetaData;

bool OverlapsAny(const File& file, const std::vector<File>& others) {
  return std::ranges::any_of(others, [&file](const File& other) {
    return other.smallestkey <= file.largestkey && file.smallestkey <= other.largestkey;
  });
}

// A compaction of `files` with everything that they overlap in the next level that has files, or else in `level_max`.
struct Step {
  int target_level = 0;
  std::uint64_t bytes = 0;
};

Step StepDown(const std::vector<File>& files, std::size_t level, std::size_t level_max,
              const rocksdb::ColumnFamilyMetaData& all) {
  std::size_t target = level + 1;
  while (target < level_max && all.levels[target].files.empty()) ++target;

  File range = files.front();
  Step step{.target_level = static_cast<int>(target)};
  for (const File& file : files) {
    range.smallestkey = std::min(range.smallestkey, file.smallestkey);
    range.largestkey = std::max(range.largestkey, file.largestkey);
    step.bytes += file.size;
  }
  const std::vector<File> ranges{range};
  for (const File& file : all.levels[target].files) {
    if (OverlapsAny(file, ranges)) step.bytes += file.size;
  }
  return step;
}

// Returns the files of the last level that a deletion may concern.
std::vector<File> CoveredFiles(const rocksdb::ColumnFamilyMetaData& files) {
  std::vector<File> above;
  for (std::size_t level = 0; level + 1 < files.levels.size(); ++level)
    above.insert(above.end(), files.levels[level].files.begin(), files.levels[level].files.end());

  std::vector<File> covered = files.levels.back().files;
  std::erase_if(covered, [&above](const File& file) { return !OverlapsAny(file, above); });
  return covered;
}

// Estimates the size of the file without its deleted rows. Returns nullopt unless that saves a tenth.
std::optional<std::uint64_t> SizeAfterRewrite(rocksdb::DB& db, const File& file, const rocksdb::Snapshot* snapshot) {
  constexpr std::uint64_t kKeyTrailerBytes = 8;  // RocksDB's sequence number and type.
  rocksdb::SstFileReader reader(db.GetOptions());
  if (!reader.Open(file.db_path + file.name).ok()) return std::nullopt;
  const std::shared_ptr<const rocksdb::TableProperties> properties = reader.GetTableProperties();
  const std::uint64_t all_bytes = properties->raw_key_size + properties->raw_value_size;

  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  options.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> row(db.NewIterator(options));
  std::uint64_t live_bytes = 0;
  for (row->Seek(file.smallestkey); row->Valid() && row->key().compare(file.largestkey) <= 0; row->Next()) {
    live_bytes += row->key().size() + kKeyTrailerBytes + row->value().size();
    if (live_bytes >= all_bytes / 10 * 9) return std::nullopt;
  }
  if (!row->status().ok() || all_bytes == 0) return std::nullopt;
  return file.size * live_bytes / all_bytes;
}

class DeletedRowFilter final : public rocksdb::CompactionFilter {
 public:
  DeletedRowFilter(rocksdb::DB& db, const File& file, const rocksdb::Snapshot* snapshot)
      : db_(db), file_(file), snapshot_(snapshot) {}

  // RocksDB may add a neighbouring file to the compaction, and that file may be newer than the snapshot.
  bool Filter(int, const rocksdb::Slice& key, const rocksdb::Slice&, std::string*, bool*) const override {
    const bool is_in_file = key.compare(file_.smallestkey) >= 0 && key.compare(file_.largestkey) <= 0;
    return is_in_file && IsAbsent(key, snapshot_) && IsAbsent(key, nullptr);
  }
  const char* Name() const override { return "DeletedRowFilter"; }

 private:
  bool IsAbsent(const rocksdb::Slice& key, const rocksdb::Snapshot* snapshot) const {
    rocksdb::ReadOptions options;
    options.snapshot = snapshot;
    rocksdb::PinnableSlice value;
    return db_.Get(options, db_.DefaultColumnFamily(), key, &value).IsNotFound();
  }

  rocksdb::DB& db_;
  const File& file_;
  const rocksdb::Snapshot* const snapshot_;
};

}  // namespace

SpaceReclaimer::SpaceReclaimer(rocksdb::DB& db, CompactionGate& gate, NextCompactionFilter& filter,
                               std::function<VolumeSpace()> measure_volume)
    : db_(db), gate_(gate), filter_(filter), measure_volume_(std::move(measure_volume)) {}

// ---- Holding back compactions

rocksdb::Status SpaceReclaimer::Ingest(const std::function<rocksdb::Status()>& ingest) {
  const std::lock_guard lock(mutex_);
  const bool is_tight = IsDiskTight(measure_volume_(), KeyspaceBytes());
  // Holding them back waits for the running one, so it is avoided if even the whole keyspace could be rewritten.
  const bool may_not_fit = is_tight && !Fits(2 * KeyspaceBytes());
  HoldCompactions(may_not_fit);
  rocksdb::Status status = ingest();
  if (!is_tight) return status;

  if (may_not_fit) HoldCompactions(!AnyCompactionFits());
  has_new_files_ = true;
  if (!thread_.joinable()) thread_ = std::jthread(std::bind_front(&SpaceReclaimer::Run, this));
  wake_.notify_one();
  return status;
}

bool SpaceReclaimer::holds_compactions() const {
  const std::lock_guard lock(mutex_);
  return holds_compactions_;
}

std::uint64_t SpaceReclaimer::KeyspaceBytes() const {
  std::uint64_t bytes = 0;
  db_.GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &bytes);
  return bytes;
}

// Half of the reserve is left to the log and the flushes.
bool SpaceReclaimer::Fits(std::uint64_t bytes) const {
  const VolumeSpace volume = measure_volume_();
  return bytes + DiskReserveBytes(volume, KeyspaceBytes()) / 2 <= volume.free_bytes;
}

// One compaction may enable the next, so this counts all files above the last level with all that they overlap in it.
bool SpaceReclaimer::AnyCompactionFits() const {
  rocksdb::ColumnFamilyMetaData files;
  db_.GetColumnFamilyMetaData(&files);
  const std::size_t last_level = files.levels.size() - 1;

  std::vector<File> above;
  for (std::size_t level = 0; level < last_level; ++level)
    above.insert(above.end(), files.levels[level].files.begin(), files.levels[level].files.end());
  return above.empty() || Fits(StepDown(above, last_level - 1, last_level, files).bytes);
}

void SpaceReclaimer::HoldCompactions(bool hold) {
  if (std::exchange(holds_compactions_, hold) == hold) return;
  const rocksdb::Status status = hold ? db_.PauseBackgroundWork() : db_.ContinueBackgroundWork();
  status.PermitUncheckedError();
}

// ---- Rewriting files

void SpaceReclaimer::Run(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  while (wake_.wait(lock, stop, [this] { return has_new_files_; }) && !stop.stop_requested()) {
    has_new_files_ = false;
    lock.unlock();
    const auto began = std::chrono::steady_clock::now();
    RewriteFiles(stop);
    while (!stop.stop_requested() && holds_compactions() && MoveOneFileDown().ok()) {
    }
    const std::chrono::nanoseconds duration = std::chrono::steady_clock::now() - began;

    lock.lock();
    if (holds_compactions_ && AnyCompactionFits()) HoldCompactions(false);
    lock.unlock();
    Sleep(stop, std::min<std::chrono::nanoseconds>(kPausePerPassDuration * duration, kPassPauseMax));
    lock.lock();
  }
}

void SpaceReclaimer::Sleep(const std::stop_token& stop, std::chrono::nanoseconds duration) {
  std::unique_lock lock(mutex_);
  wake_.wait_for(lock, stop, duration, [] { return false; });
}

void SpaceReclaimer::ReclaimAll() {
  ++unfinished_requests_;
  requests_thread_.Post([this] {
    MoveAllFilesDown(stop_.get_token());
    --unfinished_requests_;
  });
}

void SpaceReclaimer::MoveAllFilesDown(const std::stop_token& stop) {
  // Later files are left alone, or a busy node would never finish.
  const rocksdb::SequenceNumber sequence = db_.GetLatestSequenceNumber();

  // A short read ends soon. After a long one, RocksDB itself rewrites the files whose deleted rows it has kept.
  constexpr int kSnapshotPollsMax = 20;
  for (int polls = 0; HasSnapshotBefore(sequence) && polls < kSnapshotPollsMax; ++polls)
    Sleep(stop, kSnapshotPollInterval);
  if (HasSnapshotBefore(sequence)) {
    LogWarn("defrag: a backup or a snapshot still reads compacted records. Their disk space is freed when it ends");
  } else if (IsDiskTight(measure_volume_(), KeyspaceBytes())) {
    RewriteFiles(stop);
  }

  // The pause lets a waiting ingestion have the gate.
  constexpr std::chrono::milliseconds kStepPause(2);
  rocksdb::Status status;
  for (; status.ok() && !stop.stop_requested(); Sleep(stop, kStepPause)) status = MoveOneFileDown(sequence);
  if (!status.ok() && !status.IsNotFound()) LogWarn("defrag: a file could not be rewritten: " + status.ToString());
}

bool SpaceReclaimer::HasSnapshotBefore(rocksdb::SequenceNumber sequence) const {
  std::uint64_t oldest = 0;  // It stays zero if there is none.
  db_.GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &oldest);
  return oldest != 0 && oldest < sequence;
}

// The file is chosen inside the gate, so that no other compaction can take it first.
rocksdb::Status SpaceReclaimer::MoveOneFileDown(rocksdb::SequenceNumber sequence_max) {
  return gate_.Run(db_, [&] { return CompactOneFileDown(sequence_max); });
}

// Level 0 goes first, and stops above the last level in small files, each of which then overlaps little there.
rocksdb::Status SpaceReclaimer::CompactOneFileDown(rocksdb::SequenceNumber sequence_max) {
  constexpr std::uint64_t kSmallFileBytes = 4 << 20;
  rocksdb::ColumnFamilyMetaData files;
  db_.GetColumnFamilyMetaData(&files);
  const std::size_t last_level = files.levels.size() - 1;

  for (std::size_t level = 0; level < last_level; ++level) {
    std::vector<File> candidates = files.levels[level].files;
    if (level == 0 && !candidates.empty()) candidates = {candidates.back()};  // No file may pass an older one.
    for (const File& file : candidates) {
      if (file.smallest_seqno > sequence_max) continue;
      const Step step = StepDown({file}, level, level == 0 ? last_level - 1 : last_level, files);
      if (2 * step.bytes > measure_volume_().free_bytes) continue;

      rocksdb::CompactionOptions options;
      options.compression = rocksdb::kDisableCompressionOption;
      const bool is_last = step.target_level == static_cast<int>(last_level);
      options.output_file_size_limit = is_last ? db_.GetOptions().target_file_size_base : kSmallFileBytes;
      return db_.CompactFiles(options, {file.name}, step.target_level);
    }
  }
  return rocksdb::Status::NotFound();
}

void SpaceReclaimer::RewriteFiles(const std::stop_token& stop) {
  // The files are listed first, so that the snapshot is newer than all their rows.
  rocksdb::ColumnFamilyMetaData files;
  db_.GetColumnFamilyMetaData(&files);
  const std::vector<File> covered = CoveredFiles(files);
  if (covered.empty()) return;
  rocksdb::ManagedSnapshot snapshot(&db_);

  std::vector<std::pair<std::uint64_t, const File*>> by_new_size;
  for (const File& file : covered) {
    if (stop.stop_requested()) return;
    if (const auto bytes = SizeAfterRewrite(db_, file, snapshot.snapshot())) by_new_size.emplace_back(*bytes, &file);
  }
  if (by_new_size.empty()) return;
  std::ranges::sort(by_new_size);

  // A backup or a slow reader may still need the deleted rows.
  for (std::uint64_t oldest = 0; !stop.stop_requested(); Sleep(stop, kSnapshotPollInterval)) {
    if (!db_.GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &oldest)) return;
    if (oldest >= snapshot.snapshot()->GetSequenceNumber()) break;
  }

  for (const auto& [new_size, file] : by_new_size) {
    if (stop.stop_requested() || 2 * new_size > measure_volume_().free_bytes) return;
    Rewrite(*file, files.levels.back().level, snapshot.snapshot());
  }
}

void SpaceReclaimer::Rewrite(const File& file, int level, const rocksdb::Snapshot* snapshot) {
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kDisableCompressionOption;  // This selects the database's own setting.
  const auto compact = [&] {
    filter_.Set(std::make_unique<DeletedRowFilter>(db_, file, snapshot));
    rocksdb::Status status = db_.CompactFiles(options, {file.name}, level);
    filter_.Set(nullptr);
    return status;
  };
  // It fails if a compaction has taken the file meanwhile. RocksDB handles disk errors as for its own compactions.
  gate_.Run(db_, compact).PermitUncheckedError();
}

}  // namespace quorate::store
