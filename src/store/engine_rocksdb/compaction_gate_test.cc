#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <random>
#include <string>
#include <vector>

#include "store/engine_rocksdb/incoming_files.h"
#include "store/engine_rocksdb/rocks_engine_testing.h"

namespace quorate::store {
namespace {

// Ingests a record and a value. They are in two files if the record is large, or if a large file lies between them.
Status IngestRecordAndValue(RocksFiles& files, std::string_view key, const Bytes& value) {
  IncomingFiles incoming(files);
  incoming.TurnTo(RowPrefix(GroupId(1), 1));
  incoming.Add(Table::kKv, key, &value);
  incoming.Add(Table::kValue, key, &value);
  return incoming.TakeIn();
}

rocksdb::LevelMetaData LastLevelOf(rocksdb::DB& db) {
  rocksdb::ColumnFamilyMetaData files;
  db.GetColumnFamilyMetaData(&files);
  return files.levels.back();
}

// Without the gate, RocksDB 9.10 aborts in RegisterCompaction.
TEST(CompactionGateTest, BatchIsIngestedWhileTheRowsBetweenItsFilesAreCompacted) {
  const TemporaryDirectory directory;
  RocksOptions options;
  options.directory = directory.keyspace();
  options.compaction_bytes_per_second = 1 << 20;  // The compaction below then takes about a second.
  const std::unique_ptr<RocksFiles> files = *RocksFiles::Open(options);
  rocksdb::DB& db = files->db();

  std::string incompressible(1 << 20, '\0');
  std::ranges::generate(incompressible, [random = std::mt19937(1)]() mutable { return static_cast<char>(random()); });
  ASSERT_TRUE(IngestRecordAndValue(*files, "1", Bytes(std::string(incompressible))).ok());

  // The old value lies between the next record and the next value.
  const rocksdb::LevelMetaData level = LastLevelOf(db);
  auto compaction =
      std::async(std::launch::async, [&] { return db.CompactFiles({}, {level.files.back().name}, level.level); });
  while (compaction.wait_for(std::chrono::milliseconds(1)) == std::future_status::timeout) {
    if (LastLevelOf(db).files.back().being_compacted) break;
  }
  EXPECT_TRUE(IngestRecordAndValue(*files, "2", Bytes(std::string("new"))).ok());
  EXPECT_TRUE(compaction.get().ok());

  for (const Table table : {Table::kKv, Table::kValue}) {
    std::string value;
    ASSERT_TRUE(db.Get({}, RowKey(RowPrefix(GroupId(1), 1), table, "1"), &value).ok());
    EXPECT_TRUE(value == incompressible);
    ASSERT_TRUE(db.Get({}, RowKey(RowPrefix(GroupId(1), 1), table, "2"), &value).ok());
    EXPECT_EQ(value, "new");
  }
}

}  // namespace
}  // namespace quorate::store
