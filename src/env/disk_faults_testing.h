// Disk fault injection for tests. DiskFaults specifies which calls fail, on which paths, with which errno and how
// often. FailingDisk applies the faults to an env::Disk, and store/engine_rocksdb/failing_files_testing.h applies them
// under RocksDB.
#pragma once

#include <cerrno>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "env/disk.h"
#include "env/posix/posix_disk.h"

namespace quorate::env {

enum class DiskCall : std::uint8_t {
  kOpen,
  kCreate,
  kRead,
  kWrite,
  kSync,
  kSyncDirectory,
  kRename,
  kRemove,
  kTruncate,
  kAllocate,
  kLock,
  kList,
  kStat,
  kLink,
};

inline constexpr std::pair<DiskCall, std::string_view> kDiskCalls[] = {
    {DiskCall::kOpen, "open"},         {DiskCall::kCreate, "create"},
    {DiskCall::kRead, "read"},         {DiskCall::kWrite, "write"},
    {DiskCall::kSync, "sync"},         {DiskCall::kSyncDirectory, "fsync of a directory"},
    {DiskCall::kRename, "rename"},     {DiskCall::kRemove, "delete"},
    {DiskCall::kTruncate, "truncate"}, {DiskCall::kAllocate, "allocate"},
    {DiskCall::kLock, "lock"},         {DiskCall::kList, "list"},
    {DiskCall::kStat, "stat"},         {DiskCall::kLink, "link"},
};

// The errors that a failing disk, a mount, a resource limit or a quota can cause.
inline constexpr int kDiskErrors[] = {EMFILE, ENFILE, EACCES, EPERM, EROFS, EIO, ENOSPC, EDQUOT, ENOMEM, ESTALE, EINTR};

// DiskFaults holds at most one active fault. It may be used from any thread.
class DiskFaults {
 public:
  static constexpr std::uint64_t kForever = ~std::uint64_t{0};

  // Among the calls of kind `call` whose path contains `path_substring`, lets the next `skip` succeed and fails the
  // following `times` with `error`. Replaces the previous fault.
  void Fail(DiskCall call, int error, std::uint64_t times = kForever, std::string path_substring = "",
            std::uint64_t skip = 0) {
    const std::lock_guard<std::mutex> lock(mutex_);
    fault_ = {call, error, times, std::move(path_substring), skip};
    hits_ = 0;
  }
  void Heal() {
    const std::lock_guard<std::mutex> lock(mutex_);
    fault_.reset();
  }
  // Returns how many calls have failed since the last Fail.
  std::uint64_t hits() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return hits_;
  }
  // Returns the errno with which this call should fail, or 0.
  int NextError(DiskCall call, std::string_view path) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!fault_ || fault_->call != call || path.find(fault_->path_substring) == std::string_view::npos) return 0;
    if (fault_->skip > 0) {
      --fault_->skip;
      return 0;
    }
    if (hits_ >= fault_->times) return 0;
    ++hits_;
    return fault_->error;
  }

 private:
  struct Fault {
    DiskCall call;
    int error = 0;
    std::uint64_t times = 0;
    std::string path_substring;
    std::uint64_t skip = 0;
  };
  mutable std::mutex mutex_;
  std::optional<Fault> fault_;
  std::uint64_t hits_ = 0;
};

// FailingDisk wraps `real`, which must outlive it. A failed write still writes the first half of its bytes.
class FailingDisk final : public Disk {
 public:
  FailingDisk(Disk& real, Executor& executor, DiskFaults& faults) : real_(real), executor_(executor), faults_(faults) {}

  Result<std::vector<std::string>> List(const std::string& directory) const override {
    RETURN_IF_ERROR(MaybeFail(DiskCall::kList, directory));
    return real_.List(directory);
  }
  Result<std::unique_ptr<File>> Open(const std::string& path) override {
    RETURN_IF_ERROR(MaybeFail(DiskCall::kOpen, path));
    return Wrap(path, real_.Open(path));
  }
  Result<std::unique_ptr<File>> Create(const std::string& path) override {
    RETURN_IF_ERROR(MaybeFail(DiskCall::kCreate, path));
    return Wrap(path, real_.Create(path));
  }
  bool Exists(const std::string& path) const override {
    return MaybeFail(DiskCall::kStat, path).ok() && real_.Exists(path);
  }
  Status Rename(const std::string& from, const std::string& to) override {
    RETURN_IF_ERROR(MaybeFail(DiskCall::kRename, to));
    return real_.Rename(from, to);
  }
  Status Remove(const std::string& path) override {
    RETURN_IF_ERROR(MaybeFail(DiskCall::kRemove, path));
    return real_.Remove(path);
  }
  Status CreateDirectory(const std::string& path) override {
    RETURN_IF_ERROR(MaybeFail(DiskCall::kCreate, path));
    return real_.CreateDirectory(path);
  }
  Status SyncDirectory(const std::string& path) override {
    RETURN_IF_ERROR(MaybeFail(DiskCall::kSyncDirectory, path));
    return real_.SyncDirectory(path);
  }
  void InBackground(std::function<Status()> work, std::function<void(Status)> done) override {
    real_.InBackground(std::move(work), std::move(done));
  }
  Status Lock(const std::string& path) override {
    RETURN_IF_ERROR(MaybeFail(DiskCall::kLock, path));
    return real_.Lock(path);
  }

 private:
  class FailingFile;

  Status MaybeFail(DiskCall call, const std::string& path) const {
    const int error = faults_.NextError(call, path);
    return error == 0 ? Status::Ok() : FileFailure(path, "cannot go on", error);
  }
  Result<std::unique_ptr<File>> Wrap(const std::string& path, Result<std::unique_ptr<File>> file);

  Disk& real_;
  Executor& executor_;
  DiskFaults& faults_;
};

class FailingDisk::FailingFile final : public File {
 public:
  FailingFile(FailingDisk& disk, std::string path, std::unique_ptr<File> real)
      : disk_(disk), path_(std::move(path)), real_(std::move(real)) {}

  Result<std::uint64_t> Size() const override {
    RETURN_IF_ERROR(disk_.MaybeFail(DiskCall::kStat, path_));
    return real_->Size();
  }
  Result<std::string> Read(std::uint64_t offset, std::uint64_t length) const override {
    RETURN_IF_ERROR(disk_.MaybeFail(DiskCall::kRead, path_));
    return real_->Read(offset, length);
  }
  Status Write(std::uint64_t offset, std::string_view data) override {
    if (Status status = disk_.MaybeFail(DiskCall::kWrite, path_); !status.ok()) {
      (void)real_->Write(offset, data.substr(0, data.size() / 2));
      return status;
    }
    return real_->Write(offset, data);
  }
  Status Sync() override {
    RETURN_IF_ERROR(disk_.MaybeFail(DiskCall::kSync, path_));
    return real_->Sync();
  }
  Status Truncate(std::uint64_t size) override {
    RETURN_IF_ERROR(disk_.MaybeFail(DiskCall::kTruncate, path_));
    return real_->Truncate(size);
  }
  Status Preallocate(std::uint64_t size) override {
    RETURN_IF_ERROR(disk_.MaybeFail(DiskCall::kAllocate, path_));
    return real_->Preallocate(size);
  }
  void PrepareWriteAndSync(std::uint64_t offset, Prepare prepare, Written done) override {
    Status status = disk_.MaybeFail(DiskCall::kWrite, path_);
    if (status.ok()) status = disk_.MaybeFail(DiskCall::kSync, path_);
    if (status.ok()) return real_->PrepareWriteAndSync(offset, std::move(prepare), std::move(done));
    std::string data = prepare();
    (void)real_->Write(offset, std::string_view(data).substr(0, data.size() / 2));
    disk_.executor_.Post(
        [done = std::move(done), status = std::move(status), data = std::move(data)] { done(status, data); });
  }

 private:
  FailingDisk& disk_;
  const std::string path_;
  std::unique_ptr<File> real_;
};

inline Result<std::unique_ptr<File>> FailingDisk::Wrap(const std::string& path, Result<std::unique_ptr<File>> file) {
  if (!file.ok()) return file;
  return std::unique_ptr<File>(std::make_unique<FailingFile>(*this, path, *std::move(file)));
}

}  // namespace quorate::env
