// RetryingFile is a RocksDB writable file that hides transient disk errors from RocksDB. It retries a failed write
// until the write succeeds or Hooks::wait_to_retry gives up. After a failed sync, it rewrites the unsynced data and
// syncs again. To limit the memory for that data, it also syncs after every few megabytes.
//
// It is used for the manifest and for compaction output. RocksDB 7.8 never recovers from a failed manifest write:
// DB::Resume() does not clear ErrorHandler::is_db_stopped_, so later ingestions reserve no file numbers. A failed
// compaction may abort the process, because Debian's build enables assertions.
//
// Not thread-safe. A call may block for as long as the disk fails.
#pragma once

#include <rocksdb/file_system.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>

namespace quorate::store {

class RetryingFile final : public rocksdb::FSWritableFile {
 public:
  using IOStatus = rocksdb::IOStatus;
  using Options = rocksdb::IOOptions;
  using Debug = rocksdb::IODebugContext;
  struct Hooks {
    std::function<IOStatus(std::unique_ptr<rocksdb::FSWritableFile>*)> reopen;
    std::function<bool(const IOStatus&)> wait_to_retry;  // Pauses after a failure. False means give up.
    std::function<void()> on_recovered;                  // Called when a retry succeeds.
  };

  // `file` is new and empty.
  RetryingFile(std::unique_ptr<rocksdb::FSWritableFile> file, Hooks hooks)
      : file_(std::move(file)), hooks_(std::move(hooks)) {}

  IOStatus Append(const rocksdb::Slice& data, const Options& options, Debug* debug) override;
  IOStatus Append(const rocksdb::Slice& data, const Options& options, const rocksdb::DataVerificationInfo&,
                  Debug* debug) override {
    return Append(data, options, debug);
  }
  IOStatus Sync(const Options& options, Debug* debug) override;
  IOStatus Flush(const Options&, Debug*) override { return IOStatus::OK(); }
  // This only starts the writeback. If that fails, Sync reports it.
  IOStatus RangeSync(std::uint64_t offset, std::uint64_t length, const Options& options, Debug* debug) override {
    file_->RangeSync(offset, length, options, debug).PermitUncheckedError();
    return IOStatus::OK();
  }
  IOStatus Truncate(std::uint64_t size, const Options& options, Debug* debug) override {
    return file_->Truncate(size, options, debug);
  }
  IOStatus Close(const Options& options, Debug* debug) override { return file_->Close(options, debug); }
  std::uint64_t GetFileSize(const Options&, Debug*) override { return size_; }
  void SetPreallocationBlockSize(std::size_t size) override { file_->SetPreallocationBlockSize(size); }
  void PrepareWrite(std::size_t offset, std::size_t length, const Options& options, Debug* debug) override {
    file_->PrepareWrite(offset, length, options, debug);
  }

 private:
  static constexpr std::size_t kUnsyncedBytesMax = 4 << 20;

  // Reopens the file, truncates it to `size`, and appends `data`.
  IOStatus Rewrite(std::uint64_t size, const rocksdb::Slice& data, const Options& options, Debug* debug);

  std::unique_ptr<rocksdb::FSWritableFile> file_;
  const Hooks hooks_;
  std::uint64_t size_ = 0;
  std::string unsynced_;  // The data since the last sync.
};

}  // namespace quorate::store
