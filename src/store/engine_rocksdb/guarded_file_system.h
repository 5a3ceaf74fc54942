// GuardedFileSystem wraps RocksDB's file system to work around the way RocksDB 7.8 handles disk errors. It may be
// called from any thread. The workarounds are:
// - Retries: After EnableRetries, failed calls on RocksDB's own threads are retried until the disk recovers
//   (retrying_file.h explains why). So are the calls of any thread that write the manifest or switch to a new one.
//   Errors that still reach RocksDB are marked retryable, so a failed compaction restarts.
// - Deletions: Files that the on-disk manifest may reference are kept. After a failed manifest write or sync, RocksDB
//   deletes the tables of that edit, although the edit may have reached the disk. If it cannot write a new manifest, it
//   may treat the old one as obsolete.
// - Reads: A failed read is recorded per thread, for TakeFailedRead. With range deletions present, an iterator may
//   silently skip an unreadable table, and other read errors surface as corruption.
// - Text log: Writes to RocksDB's LOG file always report success, because the next line after a failed write would
//   abort the process.
#pragma once

#include <rocksdb/file_system.h>

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

namespace quorate::store {

// Returns and clears the last read error that a GuardedFileSystem saw on this thread. It also marks the thread as not
// one of RocksDB's, so that its later calls return errors instead of retrying, except for manifest updates.
rocksdb::IOStatus TakeFailedRead();

class GuardedFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  explicit GuardedFileSystem(const std::shared_ptr<rocksdb::FileSystem>& disk) : FileSystemWrapper(disk) {}
  const char* Name() const override { return "GuardedFiles"; }

  // Starts retrying failed calls. Call it once the database is open. `on_attempt` receives each failure and the final
  // success, on the retrying thread. It must not call into this object.
  void EnableRetries(std::function<void(const rocksdb::IOStatus&)> on_attempt);
  // Stops retrying and wakes all waiting threads, for shutdown.
  void DisableRetries();

  // Returns and clears the first I/O error since the last call, ignoring missing files. RocksDB reports some of these
  // errors as corruption.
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
  // Returns Busy if another process holds the lock.
  rocksdb::IOStatus LockFile(const std::string& path, const Options& options, rocksdb::FileLock** out,
                             Debug* debug) override;

 private:
  friend class GuardedWritable;
  friend class GuardedDirectory;
  friend class GuardedReader;
  friend class GuardedSequential;

  // These run `call`, an operation on `path`, and return the status that RocksDB should see.
  template <class Call>
  rocksdb::IOStatus RunWithRetry(const std::string& path, const Call& call);
  template <class Call>
  rocksdb::IOStatus RunOnce(const std::string& path, const Call& call);
  rocksdb::IOStatus TranslateError(const std::string& path, rocksdb::IOStatus status);
  bool IsNeeded(const std::string& path);
  bool WaitToRetry(const rocksdb::IOStatus& failure);
  void ReportAttempt(const rocksdb::IOStatus& status);

  // True from a failed manifest write, or a rename to CURRENT, until such a rename is durable. No table is deleted
  // meanwhile, because it is unknown which tables a restart would need.
  std::atomic<bool> manifest_uncertain_{false};
  std::mutex mutex_;
  std::condition_variable retries_disabled_;
  rocksdb::IOStatus failure_;                                 // Guarded by mutex_.
  std::function<void(const rocksdb::IOStatus&)> on_attempt_;  // Guarded by mutex_. Empty disables retries.
};

}  // namespace quorate::store
