// IncomingFiles: batches on their way into RocksDB, as sorted files. Each row is written as it comes, so nothing of a
// batch is gathered here.
//
// Used by BatchWriter and RocksFiles. Thread rule: that of RocksFiles::TakeIn. Blocking.
#pragma once

#include <array>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "store/engine.h"
#include "store/engine_rocksdb/rocks_files.h"

namespace rocksdb {
class SstFileWriter;
}

namespace quorate::store {

class IncomingFiles {
 public:
  // `narrow`: one batch, in files that are narrow in the key space (rocks_engine.h says why). Else many share one.
  IncomingFiles(RocksFiles& files, bool narrow);
  ~IncomingFiles();
  IncomingFiles(const IncomingFiles&) = delete;
  IncomingFiles& operator=(const IncomingFiles&) = delete;

  // RowPrefix of the group and incarnation whose rows follow; ascending.
  void TurnTo(std::string prefix) { prefix_ = std::move(prefix); }
  // Ascending by (table, key); null removes the row.
  void Add(Table table, std::string_view key, const Bytes* value);
  // Removes what was there before this batch.
  void Erase(const TableRange& range);
  // By their whole keys, which may be another group's.
  void AddForeign(std::string_view row, const Bytes* value);
  void EraseWhole(std::string_view begin, std::string_view end);

  // Durable and visible as one when it returns; or else nothing of it is, and this is the first failure.
  Status TakeIn();

 private:
  // In the order in which RocksDB takes them in. Of a big table what is removed first lies apart from what is added.
  enum Place { kSmall, kRecordsGone, kRecords, kValuesGone, kValues, kForeign, kPlaces };
  struct File {
    std::string path;
    std::unique_ptr<rocksdb::SstFileWriter> writer;
  };

  Place PlaceOf(Table table, bool gone) const;
  rocksdb::SstFileWriter& At(Place place);
  void Write(Place place, std::string_view row, const Bytes* value);
  void EraseRows(Place place, std::string_view begin, std::string_view end);

  RocksFiles& files_;
  const bool narrow_;
  std::string prefix_;
  std::array<File, kPlaces> incoming_;
  std::string row_;  // the key that is written now
  Status status_;
};

}  // namespace quorate::store
