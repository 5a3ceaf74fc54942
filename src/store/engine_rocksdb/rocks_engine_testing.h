// Helpers for the tests of RocksEngine: a temporary directory, and numbered batches whose last number determines the
// whole expected state.
#pragma once

#include <gtest/gtest.h>
#include <stdlib.h>

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "env/executor.h"
#include "store/engine_rocksdb/rocks_engine.h"
#include "store/record.h"

namespace quorate::store {

class TemporaryDirectory {
 public:
  TemporaryDirectory() {
    std::string name = (std::filesystem::temp_directory_path() / "quorate_rocks_XXXXXX").string();
    path_ = ::mkdtemp(name.data());
  }
  ~TemporaryDirectory() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  std::string keyspace() const { return path_ + "/keyspace"; }

 private:
  std::string path_;
};

inline std::unique_ptr<RocksEngine> OpenIn(const std::string& directory, env::Executor& executor) {
  RocksOptions options;
  options.directory = directory;
  Result<std::unique_ptr<RocksEngine>> engine = RocksEngine::Open(std::move(options), executor);
  EXPECT_TRUE(engine.ok()) << engine.status().message();
  return engine.ok() ? *std::move(engine) : nullptr;
}

inline constexpr Revision kRecordsPerBatch = 50;

// Batch n writes its records to kKv and kValue, and sets one kMeta row to n. From batch 4 on, it also erases the
// records of batch n - 3.
inline EngineBatch NumberedBatch(std::uint64_t n) {
  EngineBatch batch;
  batch.applied = LogIndex(n);
  const std::string value = std::to_string(n) + std::string(500, 'v');
  batch.writes.push_back({Table::kMeta, "n", Bytes(std::to_string(n))});
  for (const Table table : {Table::kKv, Table::kValue}) {
    for (Revision i = 0; i < kRecordsPerBatch; ++i) {
      const Revision revision = static_cast<Revision>(n) * kRecordsPerBatch + i;
      batch.writes.push_back({table, EncodeRecordKey({revision, 0}), Bytes(value)});
    }
    if (n > 3) {
      const auto first = static_cast<Revision>(n - 3) * kRecordsPerBatch;
      batch.erased.push_back({table, EncodeRecordKey({first, 0}), EncodeRecordKey({first + kRecordsPerBatch, 0})});
    }
  }
  return batch;
}

// Expects the state that results from batches 1 to `n`.
inline void ExpectStateAfterBatch(const EngineView& view, std::uint64_t n) {
  const Result<std::optional<Bytes>> number = view.Get(Table::kMeta, "n");
  ASSERT_TRUE(number.ok() && number->has_value());
  EXPECT_EQ((*number)->view(), std::to_string(n));
  const auto first = static_cast<Revision>(n > 2 ? n - 2 : 1) * kRecordsPerBatch;
  for (const Table table : {Table::kKv, Table::kValue}) {
    Revision next = first;
    const Status status = view.Scan(table, {}, {}, [&](std::string_view key, std::string_view value) {
      const Revision revision = DecodeRecordKey(key).revision;
      EXPECT_EQ(revision, next++);
      EXPECT_EQ(value, std::to_string(revision / kRecordsPerBatch) + std::string(500, 'v'));
      return true;
    });
    EXPECT_TRUE(status.ok()) << status.message();
    EXPECT_EQ(next, static_cast<Revision>(n + 1) * kRecordsPerBatch);
  }
}

}  // namespace quorate::store
