// IncomingFiles writes batches as sorted files, and then has RocksDB ingest them in one step. Each row is written as it
// comes, so no batch is held in memory here. file_boundaries.h explains where a new file begins.
//
// BatchWriter and RocksFiles use it, on the thread that calls RocksFiles::TakeIn. Its methods block.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/engine.h"
#include "store/engine_rocksdb/file_boundaries.h"
#include "store/engine_rocksdb/rocks_files.h"

namespace rocksdb {
class SstFileWriter;
}

namespace quorate::store {

class IncomingFiles {
 public:
  explicit IncomingFiles(RocksFiles& files);
  ~IncomingFiles();
  IncomingFiles(const IncomingFiles&) = delete;
  IncomingFiles& operator=(const IncomingFiles&) = delete;

  // RowPrefix of the group and incarnation whose rows follow; ascending.
  void TurnTo(std::string prefix) { prefix_ = std::move(prefix); }
  // Ascending by (table, key); null removes the row.
  void Add(Table table, std::string_view key, const Bytes* value);
  // Removes what was there before this batch. Ranges ascend, and come before the rows of their batch.
  void Erase(const TableRange& range);
  // By their whole keys, which may be another group's.
  void AddForeign(std::string_view row, const Bytes* value);
  void EraseWhole(std::string begin, std::string end);

  // Durable and visible as one when it returns; or else nothing of it is, and this is the first failure.
  Status TakeIn();

 private:
  using FileWriter = std::unique_ptr<rocksdb::SstFileWriter>;

  void Open(FileWriter& file);
  void Finish(FileWriter& file);
  void Write(const FileWriter& file, std::string_view row, const Bytes* value);
  void BeginFileIfDue(std::string_view row, bool is_deletion);
  void WriteNextRange();

  RocksFiles& files_;
  const std::shared_ptr<const std::vector<StoredFile>> stored_;
  BatchCutter cutter_;
  std::vector<std::string> paths_;
  FileWriter file_;
  std::uint64_t file_bytes_ = 0;  // Before compression.
  FileWriter foreign_file_;
  // Each range waits until the rows have reached it. Files that overlap each other would all go to level 0.
  std::deque<std::pair<std::string, std::string>> ranges_;
  std::string last_range_end_;
  std::string prefix_;
  std::string row_;  // the key that is written now
  std::string previous_row_;
  Status status_;
};

}  // namespace quorate::store
