// PatientFile: a file that RocksDB writes, on a disk that fails for a while. A write that failed is made again until it
// succeeds or nobody wants to wait any more; RocksDB hears nothing of it. So is a sync, with all that it should have
// covered, as long as that is little enough to be kept: of a larger file the failure is passed on.
//
// Made by GuardedFiles, for the manifest and for what compactions write. Why: RocksDB 7.8 stops for good after a failed
// write of its manifest. DB::Resume() goes on, but forgets to take one mark back (ErrorHandler::is_db_stopped_), and
// from then on an ingestion reserves no file numbers. And a compaction that fails may end the process: Debian's build
// has its assertions on. Thread rule: RocksDB's, one thread at a time; a call may block for as long as the disk fails.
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
    std::function<bool(const IOStatus&)> wait_to_retry;  // after a failure: whether to try again
    std::function<void()> on_recovered;                  // after such waiting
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
  IOStatus RangeSync(std::uint64_t offset, std::uint64_t length, const Options& options, Debug* debug) override {
    return file_->RangeSync(offset, length, options, debug);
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
  static constexpr std::size_t kBufferedBytesMax = 4 << 20;

  // On a fresh handle: what stands from `size` on becomes `data`.
  IOStatus Rewrite(std::uint64_t size, const rocksdb::Slice& data, const Options& options, Debug* debug);

  std::unique_ptr<rocksdb::FSWritableFile> file_;
  const Hooks hooks_;
  std::uint64_t size_ = 0;
  std::uint64_t synced_ = 0;
  std::string unsynced_;  // empty if that is more than is kept
};

}  // namespace quorate::store
