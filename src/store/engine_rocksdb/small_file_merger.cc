#include "store/engine_rocksdb/small_file_merger.h"

#include <algorithm>
#include <string>
#include <vector>

#include "store/engine_rocksdb/file_boundaries.h"

namespace quorate::store {
namespace {

constexpr int kMergerNiceness = 5;
constexpr std::uint64_t kIngestionsPerSearch = 16;  // A search lists all files while it holds RocksDB's mutex.
// A merged file is merged again until it has this share of a full file's size, which bounds the bytes rewritten.
constexpr std::uint64_t kSmallFilesPerFullFile = 32;
constexpr std::size_t kRunFilesMin = 4;
constexpr std::size_t kRunFilesMax = 128;  // Bounds the duration of one merge.

// A merge would cut most files of different sections apart again.
bool CanShareFile(const rocksdb::SstFileMetaData& first, const rocksdb::SstFileMetaData& second) {
  return SectionOf(first.smallestkey) == SectionOf(second.largestkey) ||
         std::max(first.size, second.size) < kMixedFileBytes / 2;
}

// Returns the names in each run of adjacent files that are smaller than `small_bytes`.
std::vector<std::vector<std::string>> RunsOfSmallFiles(const rocksdb::LevelMetaData& level, std::uint64_t small_bytes) {
  std::vector<std::vector<std::string>> runs;
  const rocksdb::SstFileMetaData* previous = nullptr;
  for (const rocksdb::SstFileMetaData& file : level.files) {
    if (file.size >= small_bytes || file.being_compacted) {
      previous = nullptr;
      continue;
    }

    const bool continues = previous != nullptr && CanShareFile(*previous, file) && runs.back().size() < kRunFilesMax;
    if (!continues) runs.emplace_back();
    runs.back().push_back(file.name);
    previous = &file;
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
