// PosixDisk: the real Disk, a directory of the file system.
//
// Sync is fdatasync, SyncDirectory an fsync of the directory; Preallocate is fallocate, or a larger size where the file
// system has none. WriteAndSync blocks the disk's own LogThread and posts `done` to the executor given here, which must
// outlive every completion. A sync that failed must not be tried again: Linux marks the pages clean, and the next sync
// returns ok without having written them (the PostgreSQL community's "fsyncgate", 2018).
//
// Bulk files and computations each have a further thread.
//
// Thread rule: as env/disk.h says. Lock holds an flock, so it ends with the process, however that ends.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "env/disk.h"
#include "env/executor.h"
#include "env/posix/log_thread.h"

namespace quorate::env {

class Descriptor;

// What a call that ended with `error` (an errno) is answered with.
Status FileFailure(const std::string& path, const char* action, int error);

class PosixDisk final : public Disk {
 public:
  // Makes the root directory, and its parents, if they are absent.
  static Result<std::unique_ptr<PosixDisk>> Open(const std::string& root, Executor& executor);
  // Opens an existing directory that must not change, and that may be on a read-only mount. Every call that would write
  // fails. Lock takes a shared lock, which excludes only a writer, and succeeds if the lock file does not exist.
  static Result<std::unique_ptr<PosixDisk>> OpenReadOnly(const std::string& root, Executor& executor);
  ~PosixDisk() override;

  Result<std::vector<std::string>> List(const std::string& directory) const override;
  Result<std::unique_ptr<File>> Open(const std::string& path) override;
  Result<std::unique_ptr<File>> Create(const std::string& path) override;
  Result<std::unique_ptr<File>> CreateBulk(const std::string& path) override;
  bool Exists(const std::string& path) const override;
  Status Rename(const std::string& from, const std::string& to) override;
  Status Remove(const std::string& path) override;
  Status RemoveBulk(const std::string& path) override;
  Status CreateDirectory(const std::string& path) override;
  Status SyncDirectory(const std::string& path) override;
  void InBackground(std::function<Status()> work, std::function<void(Status)> done) override;
  void Compute(std::function<Status()> work, std::function<void(Status)> done) override;
  Status Lock(const std::string& path) override;

 private:
  PosixDisk(std::string root, Executor& executor, bool is_read_only)
      : root_(std::move(root)), executor_(executor), is_read_only_(is_read_only) {}

  std::string FullPath(const std::string& path) const { return root_ + "/" + path; }
  Status CheckWritable(const std::string& path) const;
  Result<std::unique_ptr<File>> OpenFile(const std::string& path, int flags, bool is_bulk = false);
  void RunOn(LogThread& thread, std::function<Status()> work, std::function<void(Status)> done);

  std::string root_;
  Executor& executor_;
  const bool is_read_only_;
  std::atomic<std::uint64_t> mean_write_bytes_ = 0;  // A moving average over the calls of WriteAndSync.
  std::mutex locks_mutex_;
  std::map<std::string, std::shared_ptr<Descriptor>> locks_;
  // The threads come last, so that they finish their jobs first. Background jobs may use files, and so the log thread.
  LogThread log_thread_, bulk_thread_, compute_thread_, background_thread_;
};

}  // namespace quorate::env
