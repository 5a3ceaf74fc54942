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

IncomingFiles::IncomingFiles(RocksFiles& files) : files_(files), stored_(files.StoredFiles()), cutter_(*stored_) {}

IncomingFiles::~IncomingFiles() {
  file_.reset();
  foreign_file_.reset();
  for (const std::string& path : paths_) {
    std::error_code ignored;
    std::filesystem::remove(path, ignored);
  }
}

void IncomingFiles::Open(FileWriter& file) {
  if (!status_.ok()) return;

  // Writing back in small steps keeps the final sync short, which the log's syncs may have to wait for.
  rocksdb::EnvOptions writing;
  writing.bytes_per_sync = files_.options().bytes_per_sync;
  file = std::make_unique<rocksdb::SstFileWriter>(writing, files_.options(), /*column_family=*/nullptr,
                                                  /*invalidate_page_cache=*/false);
  status_ = FromRocksStatus(file->Open(paths_.emplace_back(files_.NewPath())));
}

void IncomingFiles::Finish(FileWriter& file) {
  if (file != nullptr && status_.ok()) status_ = FromRocksStatus(file->Finish());
  file.reset();
}

void IncomingFiles::Write(const FileWriter& file, std::string_view row, const Bytes* value) {
  if (!status_.ok()) return;
  const rocksdb::Status status =
      value != nullptr ? file->Put(SliceOf(row), SliceOf(value->view())) : file->Delete(SliceOf(row));
  if (status.ok()) return;

  CHECK(!status.IsInvalidArgument()) << "writes of a batch out of order: " << status.ToString();
  status_ = FromRocksStatus(status);
}

void IncomingFiles::BeginFileIfDue(std::string_view row, bool is_deletion) {
  if (!status_.ok() || row <= last_range_end_) return;
  if (!cutter_.BeginsFile(row, is_deletion, file_bytes_)) return;

  CHECK(previous_row_ < row) << "writes of a batch out of order";  // Within a file, RocksDB checks this.
  Finish(file_);
  Open(file_);
  file_bytes_ = 0;
}

void IncomingFiles::WriteNextRange() {
  auto [begin, end] = std::move(ranges_.front());
  ranges_.pop_front();
  BeginFileIfDue(begin, /*is_deletion=*/true);
  if (status_.ok()) status_ = FromRocksStatus(file_->DeleteRange(SliceOf(begin), SliceOf(end)));
  last_range_end_ = std::move(end);
}

void IncomingFiles::Add(Table table, std::string_view key, const Bytes* value) {
  previous_row_.swap(row_);
  row_.assign(prefix_).push_back(static_cast<char>(table));
  row_.append(key);
  while (!ranges_.empty() && ranges_.front().first <= row_) WriteNextRange();

  BeginFileIfDue(row_, value == nullptr);
  Write(file_, row_, value);
  file_bytes_ += row_.size() + (value == nullptr ? 0 : value->size());
}

void IncomingFiles::Erase(const TableRange& range) {
  EraseWhole(RowKey(prefix_, range.table, range.begin), RowKey(prefix_, range.table, range.end));
}

void IncomingFiles::EraseWhole(std::string begin, std::string end) {
  ranges_.emplace_back(std::move(begin), std::move(end));
}

void IncomingFiles::AddForeign(std::string_view row, const Bytes* value) {
  if (foreign_file_ == nullptr) Open(foreign_file_);
  Write(foreign_file_, row, value);
}

Status IncomingFiles::TakeIn() {
  while (!ranges_.empty()) WriteNextRange();
  Finish(file_);
  Finish(foreign_file_);
  if (status_.ok() && !paths_.empty()) status_ = files_.TakeIn(paths_);
  return status_;
}

}  // namespace quorate::store
