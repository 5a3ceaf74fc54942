#include "store/engine_rocksdb/small_file_merger.h"

#include <string>
#include <vector>

namespace quorate::store {
namespace {

constexpr int kMergerNiceness = 5;
constexpr std::uint64_t kIngestionsPerSearch = 16;  // A search lists all files while it holds RocksDB's mutex.
// A merged file is merged again until it has this share of a full file's size, which bounds the bytes rewritten.
constexpr std::uint64_t kSmallFilesPerFullFile = 32;
constexpr std::size_t kRunFilesMin = 4;
constexpr std::size_t kRunFilesMax = 128;  // Bounds the duration of one merge.

// Returns the names in each run of adjacent files that are smaller than `small_bytes`.
std::vector<std::vector<std::string>> RunsOfSmallFiles(const rocksdb::LevelMetaData& level, std::uint64_t small_bytes) {
  std::vector<std::vector<std::string>> runs(1);
  for (const rocksdb::SstFileMetaData& file : level.files) {
    const bool small = file.size < small_bytes && !file.being_compacted;
    if (!small || runs.back().size() == kRunFilesMax) runs.emplace_back();
    if (small) runs.back().push_back(file.name);
  }
  std::erase_if(runs, [](const auto& run) { return run.size() < kRunFilesMin; });
  return runs;
}

}  // namespace

SmallFileMerger::SmallFileMerger(rocksdb::DB& db, CompactionGate& gate)
    : db_(db), gate_(gate), thread_(1, kMergerNiceness) {}

void SmallFileMerger::NoteIngestion() {
  if (++ingestions_ % kIngestionsPerSearch != 0 || search_queued_.exchange(true)) return;
  thread_.Post([this] { MergeRuns(); });
}

void SmallFileMerger::MergeRuns() {
  search_queued_ = false;
  rocksdb::ColumnFamilyMetaData files;
  db_.GetColumnFamilyMetaData(&files);
  const rocksdb::LevelMetaData& last_level = files.levels.back();
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kDisableCompressionOption;  // This selects the database's own setting.
  options.output_file_size_limit = db_.GetOptions().target_file_size_base;
  for (const auto& run : RunsOfSmallFiles(last_level, options.output_file_size_limit / kSmallFilesPerFullFile)) {
    // If a compaction has taken one of the files meanwhile, a later search tries again. RocksDB handles disk errors and
    // damage as it does for its own compactions.
    gate_.Run(db_, [&] { return db_.CompactFiles(options, run, last_level.level); }).PermitUncheckedError();
  }
}

}  // namespace quorate::store
