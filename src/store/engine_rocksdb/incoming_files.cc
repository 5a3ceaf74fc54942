#include "store/engine_rocksdb/incoming_files.h"

#include <rocksdb/sst_file_writer.h>

#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "base/check.h"

namespace quorate::store {
namespace {

rocksdb::Slice SliceOf(std::string_view view) {
  return {view.data(), view.size()};
}

}  // namespace

IncomingFiles::IncomingFiles(RocksFiles& files, bool narrow) : files_(files), narrow_(narrow) {}

IncomingFiles::~IncomingFiles() {
  for (File& file : incoming_) {
    if (file.writer == nullptr) continue;
    file.writer.reset();
    std::error_code ignored;
    std::filesystem::remove(file.path, ignored);
  }
}

IncomingFiles::Place IncomingFiles::PlaceOf(Table table, bool gone) const {
  if (!narrow_ || table < Table::kKv) return kSmall;
  if (table == Table::kKv) return gone ? kRecordsGone : kRecords;
  return gone ? kValuesGone : kValues;
}

rocksdb::SstFileWriter& IncomingFiles::At(Place place) {
  File& file = incoming_[place];
  if (file.writer == nullptr) {
    file.path = files_.NewPath();
    // Writing back in small steps keeps the final sync short, which the log's syncs may have to wait for.
    rocksdb::EnvOptions writing;
    writing.bytes_per_sync = files_.options().bytes_per_sync;
    file.writer = std::make_unique<rocksdb::SstFileWriter>(writing, files_.options(), /*column_family=*/nullptr,
                                                           /*invalidate_page_cache=*/false);
    status_ = FromRocksStatus(file.writer->Open(file.path));
  }
  return *file.writer;
}

void IncomingFiles::Write(Place place, std::string_view row, const Bytes* value) {
  if (!status_.ok()) return;
  rocksdb::SstFileWriter& writer = At(place);
  if (!status_.ok()) return;
  const rocksdb::Status status =
      value != nullptr ? writer.Put(SliceOf(row), SliceOf(value->view())) : writer.Delete(SliceOf(row));
  CHECK(!status.IsInvalidArgument()) << "writes of a batch out of order: " << status.ToString();
  status_ = FromRocksStatus(status);
}

void IncomingFiles::Add(Table table, std::string_view key, const Bytes* value) {
  row_.assign(prefix_).push_back(static_cast<char>(table));
  row_.append(key);
  const bool gone = value == nullptr && incoming_[PlaceOf(table, false)].writer == nullptr;
  Write(PlaceOf(table, gone), row_, value);
}

void IncomingFiles::EraseRows(Place place, std::string_view begin, std::string_view end) {
  if (!status_.ok()) return;
  rocksdb::SstFileWriter& writer = At(place);
  if (status_.ok()) status_ = FromRocksStatus(writer.DeleteRange(SliceOf(begin), SliceOf(end)));
}

void IncomingFiles::Erase(const TableRange& range) {
  EraseRows(PlaceOf(range.table, true), RowKey(prefix_, range.table, range.begin),
            RowKey(prefix_, range.table, range.end));
}

void IncomingFiles::AddForeign(std::string_view row, const Bytes* value) {
  Write(kForeign, row, value);
}

void IncomingFiles::EraseWhole(std::string_view begin, std::string_view end) {
  EraseRows(kSmall, begin, end);
}

Status IncomingFiles::TakeIn() {
  std::vector<std::string> paths;
  for (const File& file : incoming_) {
    if (file.writer == nullptr) continue;
    if (status_.ok()) status_ = FromRocksStatus(file.writer->Finish());
    paths.push_back(file.path);
  }
  if (status_.ok() && !paths.empty()) status_ = files_.TakeIn(paths);
  return status_;
}

}  // namespace quorate::store
