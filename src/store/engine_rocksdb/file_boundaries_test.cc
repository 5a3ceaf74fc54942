#include "store/engine_rocksdb/file_boundaries.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "store/engine_rocksdb/incoming_files.h"
#include "store/engine_rocksdb/rocks_engine_testing.h"

namespace quorate::store {
namespace {

class FileBoundariesTest : public testing::Test {
 protected:
  struct Rows {
    std::uint64_t group = 1;
    Table table = Table::kLocal;
    std::uint64_t first = 0;
    std::uint64_t count = 1;
  };

  FileBoundariesTest() {
    RocksOptions options;
    options.directory = directory_.keyspace();
    files_ = *RocksFiles::Open(options);
  }

  // Writes one batch. Each row has 1,000 bytes that do not compress.
  void Ingest(const std::vector<Rows>& batch) {
    IncomingFiles incoming(*files_);
    for (const Rows& rows : batch) {
      incoming.TurnTo(RowPrefix(GroupId(rows.group), 1));
      for (std::uint64_t row = rows.first; row < rows.first + rows.count; ++row) {
        std::string text(1'000, '\0');
        std::ranges::generate(text, [this] { return static_cast<char>(random_()); });
        const Bytes value(std::move(text));
        incoming.Add(rows.table, Encode64(row), &value);
      }
    }
    ASSERT_TRUE(incoming.TakeIn().ok());
  }

  std::vector<rocksdb::LiveFileMetaData> LiveFiles() {
    std::vector<rocksdb::LiveFileMetaData> live;
    files_->db().GetLiveFilesMetaData(&live);
    return live;
  }

  void CompactAll() {
    rocksdb::CompactRangeOptions options;
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
    ASSERT_TRUE(files_->db().CompactRange(options, nullptr, nullptr).ok());
  }

  // Writes one batch, and returns the size of the older files that it overlaps. Compactions will rewrite those.
  std::uint64_t IngestAndCountOverlappedBytes(const std::vector<Rows>& batch) {
    EXPECT_TRUE(files_->db().SetOptions({{"disable_auto_compactions", "true"}}).ok());
    const std::vector<rocksdb::LiveFileMetaData> older = LiveFiles();
    Ingest(batch);
    std::vector<rocksdb::LiveFileMetaData> added = LiveFiles();
    for (const rocksdb::LiveFileMetaData& old : older) {
      std::erase_if(added, [&old](const rocksdb::LiveFileMetaData& file) { return file.name == old.name; });
    }
    EXPECT_FALSE(added.empty());

    std::uint64_t bytes = 0;
    for (const rocksdb::LiveFileMetaData& old : older) {
      const auto overlaps = [&old](const rocksdb::LiveFileMetaData& file) {
        return file.smallestkey <= old.largestkey && old.smallestkey <= file.largestkey;
      };
      if (std::ranges::any_of(added, overlaps)) bytes += old.size;
    }
    return bytes;
  }

  const TemporaryDirectory directory_;
  std::unique_ptr<RocksFiles> files_;
  std::mt19937 random_{1};
};

TEST_F(FileBoundariesTest, IdleRowsBetweenTheRowsOfABatchAreNotRewritten) {
  constexpr std::uint64_t kIdleRows = 8'000;
  Ingest({{1, Table::kLocal},
          {1, Table::kConsul, 0, kIdleRows},
          {1, Table::kTime},
          {2, Table::kLocal},
          {2, Table::kValue, 0, kIdleRows},
          {3, Table::kLocal}});

  const std::vector<Rows> batch{{1, Table::kLocal}, {1, Table::kTime}, {1, Table::kKv, 0, 10}, {3, Table::kLocal}};
  EXPECT_LT(IngestAndCountOverlappedBytes(batch), 2 * kIdleRows * 1'000 / 10);
}

TEST_F(FileBoundariesTest, CompactionSeparatesAChangingRowFromTheIdleRowsOfItsTable) {
  constexpr std::uint64_t kRows = 8'000;
  Ingest({{1, Table::kZnode, 0, kRows}});
  Ingest({{1, Table::kZnode, kRows / 2}});
  CompactAll();

  const std::vector<Rows> batch{{1, Table::kZnode, kRows / 2}, {1, Table::kZnode, kRows, 100}};
  EXPECT_LT(IngestAndCountOverlappedBytes(batch), kRows * 1'000 / 4);
}

TEST_F(FileBoundariesTest, ChangeInOneRegionOfTheHistoryRewritesNoOther) {
  constexpr std::uint64_t kRows = 2'000;
  constexpr auto kRegion = static_cast<std::uint64_t>(kRegionRevisions);
  Ingest({{1, Table::kValue, 0, kRows}, {1, Table::kValue, kRegion, kRows}, {1, Table::kValue, 2 * kRegion, kRows}});
  const std::vector<Rows> batch{{1, Table::kValue, kRegion + kRows / 2}};
  EXPECT_LT(IngestAndCountOverlappedBytes(batch), kRows * 1'100);

  CompactAll();
  EXPECT_LT(IngestAndCountOverlappedBytes(batch), kRows * 1'100);
}

TEST_F(FileBoundariesTest, AThousandSmallGroupsShareAFewFiles) {
  std::vector<Rows> batch;
  for (std::uint64_t group = 1; group <= 1'000; ++group) {
    for (const Table table : {Table::kLocal, Table::kTime, Table::kKv, Table::kValue}) batch.push_back({group, table});
  }
  Ingest(batch);
  EXPECT_LT(LiveFiles().size(), 30u);

  Ingest(batch);
  CompactAll();
  EXPECT_LT(LiveFiles().size(), 30u);
}

TEST(BatchCutterTest, NumberOfFilesGrowsOnlyWithTheLogarithmOfTheSkippedBytes) {
  std::vector<StoredFile> stored;
  for (std::uint64_t group = 1; group <= 1'000; ++group) {
    const std::string prefix = RowPrefix(GroupId(group), 1);
    stored.push_back({RowKey(prefix, Table::kValue, "a"), RowKey(prefix, Table::kValue, "z"), 2 << 20});
  }
  BatchCutter cutter(stored);
  int files = 0;
  for (std::uint64_t group = 1; group <= 1'000; ++group) {
    if (cutter.BeginsFile(RowKey(RowPrefix(GroupId(group), 1), Table::kLocal, kAppliedKey), false, 0)) ++files;
  }
  EXPECT_GT(files, 1);
  EXPECT_LT(files, 50);
}

}  // namespace
}  // namespace quorate::store
