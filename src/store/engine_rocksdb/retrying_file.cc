#include "store/engine_rocksdb/retrying_file.h"

namespace quorate::store {

using rocksdb::IOStatus;

IOStatus RetryingFile::Append(const rocksdb::Slice& data, const Options& options, Debug* debug) {
  IOStatus status = file_->Append(data, options, debug);
  if (!status.ok()) {
    while (!status.ok() && hooks_.wait_to_retry(status)) status = Rewrite(size_, data, options, debug);
    if (!status.ok()) return status;
    hooks_.on_recovered();
  }
  size_ += data.size();
  unsynced_.append(data.data(), data.size());
  return unsynced_.size() < kUnsyncedBytesMax ? status : Sync(options, debug);
}

// A failed sync may discard the dirty data, and a second sync would then succeed without it. So the data is rewritten
// first.
IOStatus RetryingFile::Sync(const Options& options, Debug* debug) {
  IOStatus status = file_->Sync(options, debug);
  if (!status.ok()) {
    while (!status.ok() && hooks_.wait_to_retry(status)) {
      status = Rewrite(size_ - unsynced_.size(), unsynced_, options, debug);
      if (status.ok()) status = file_->Sync(options, debug);
    }
    if (!status.ok()) return status;
    hooks_.on_recovered();
  }
  unsynced_.clear();
  return status;
}

IOStatus RetryingFile::Rewrite(std::uint64_t size, const rocksdb::Slice& data, const Options& options, Debug* debug) {
  std::unique_ptr<rocksdb::FSWritableFile> file;
  IOStatus status = hooks_.reopen(&file);
  if (!status.ok()) return status;
  file_ = std::move(file);
  status = file_->Truncate(size, options, debug);
  return status.ok() ? file_->Append(data, options, debug) : status;
}

}  // namespace quorate::store
