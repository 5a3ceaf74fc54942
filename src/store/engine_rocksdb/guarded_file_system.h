// GuardedFiles: the file system under RocksDB. It puts right what RocksDB 7.8 makes of a disk that fails.
//
//  - On RocksDB's own threads, and for the manifest on any, a call does not fail from Wait on: it takes as long as the
//    disk fails (patient_file.h says why). What fails all the same is "retryable": a compaction then begins anew.
//  - Files that the manifest on the disk may name stay. After a manifest's write or sync has failed all the same,
//    RocksDB removes the tables of that edit, which may have reached the disk; and when it cannot write a new manifest
//    it may take the old one for obsolete.
//  - A read that failed is remembered for its thread. An iterator over ranges that were removed may pass over a table
//    that it could not read, and say nothing; other failures come back as corruption.
//  - Writes of RocksDB's own text log never fail: after a failed one, its next line would end the process.
//
// Made by RocksFiles. Thread rule: any thread.
#pragma once

#include <rocksdb/file_system.h>

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

namespace quorate::store {

// The last read of a GuardedFiles that failed on this thread since the last question. Who asks is told of failures from
// then on, and not kept waiting.
rocksdb::IOStatus TakeFailedRead();

class GuardedFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  explicit GuardedFileSystem(const std::shared_ptr<rocksdb::FileSystem>& disk) : FileSystemWrapper(disk) {}
  const char* Name() const override { return "GuardedFiles"; }

  // Once the database is open. `tell` hears of each attempt that failed and of the one that did not, on the thread that
  // waits; it must not call back.
  void EnableRetries(std::function<void(const rocksdb::IOStatus&)> on_attempt);
  // Nothing is waited for any more; for the end.
  void DisableRetries();

  // The first call that failed since the last question, but for files that were not there: RocksDB calls some of these
  // failures a corruption.
  rocksdb::IOStatus TakeFailure();

  using Options = rocksdb::IOOptions;
  using Debug = rocksdb::IODebugContext;
  rocksdb::IOStatus NewSequentialFile(const std::string& path, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSSequentialFile>* out, Debug* debug) override;
  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* out, Debug* debug) override;
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* out, Debug* debug) override;
  rocksdb::IOStatus ReopenWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                       std::unique_ptr<rocksdb::FSWritableFile>* out, Debug* debug) override;
  rocksdb::IOStatus NewLogger(const std::string& path, const Options& options, std::shared_ptr<rocksdb::Logger>* out,
                              Debug* debug) override;
  rocksdb::IOStatus NewDirectory(const std::string& path, const Options& options,
                                 std::unique_ptr<rocksdb::FSDirectory>* out, Debug* debug) override;
  rocksdb::IOStatus FileExists(const std::string& path, const Options& options, Debug* debug) override;
  rocksdb::IOStatus GetChildren(const std::string& path, const Options& options, std::vector<std::string>* out,
                                Debug* debug) override;
  rocksdb::IOStatus GetFileSize(const std::string& path, const Options& options, std::uint64_t* out,
                                Debug* debug) override;
  rocksdb::IOStatus CreateDirIfMissing(const std::string& path, const Options& options, Debug* debug) override;
  rocksdb::IOStatus DeleteFile(const std::string& path, const Options& options, Debug* debug) override;
  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to, const Options& options,
                               Debug* debug) override;
  rocksdb::IOStatus LinkFile(const std::string& from, const std::string& to, const Options& options,
                             Debug* debug) override;
  // Busy: another process holds it.
  rocksdb::IOStatus LockFile(const std::string& path, const Options& options, rocksdb::FileLock** out,
                             Debug* debug) override;

 private:
  friend class GuardedWritable;
  friend class GuardedDirectory;
  friend class GuardedReader;
  friend class GuardedSequential;

  // Which manifest a start would read, and what it names.
  enum class ManifestState : unsigned char {
    kKnown,
    kUncertain,  // a write failed, or CURRENT is being replaced
    kReplaced,   // CURRENT has its new content, but not durably
  };

  // Makes a call of `path` and returns what RocksDB is to hear of its end.
  template <class Call>
  rocksdb::IOStatus RunWithRetry(const std::string& path, const Call& call);
  template <class Call>
  rocksdb::IOStatus RunOnce(const std::string& path, const Call& call);
  rocksdb::IOStatus TranslateError(const std::string& path, rocksdb::IOStatus status);
  bool IsNeeded(const std::string& path);
  bool WaitToRetry(const rocksdb::IOStatus& failure);
  void ReportAttempt(const rocksdb::IOStatus& status);

  std::atomic<ManifestState> manifest_state_{ManifestState::kKnown};
  std::mutex mutex_;
  std::condition_variable retries_disabled_;
  rocksdb::IOStatus failure_;                                 // guarded by mutex_
  std::function<void(const rocksdb::IOStatus&)> on_attempt_;  // guarded by mutex_; empty: nothing is waited for
};

}  // namespace quorate::store
