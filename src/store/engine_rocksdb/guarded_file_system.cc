#include "store/engine_rocksdb/guarded_file_system.h"

#include <cerrno>
#include <chrono>
#include <string_view>
#include <system_error>
#include <utility>

#include "store/engine_rocksdb/retrying_file.h"

namespace quorate::store {

using rocksdb::IOStatus;

namespace {

// NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables): one for each thread
thread_local IOStatus failed_read;
// NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables)
thread_local bool is_rocksdb_thread = true;  // False once this thread has called TakeFailedRead.

std::string_view NameOf(std::string_view path) {
  return path.substr(path.rfind('/') + 1);  // npos + 1 = 0
}
bool IsManifest(std::string_view path) {
  return NameOf(path).starts_with("MANIFEST-");
}
bool IsTable(std::string_view path) {
  return path.ends_with(".sst");
}
bool IsTextLog(std::string_view path) {
  return NameOf(path) == "LOG";
}
bool IsCurrent(std::string_view path) {
  return NameOf(path) == "CURRENT";
}
// RocksDB switches to a new manifest by writing the manifest's name to a temporary file, and renaming that to CURRENT.
bool IsPartOfManifestUpdate(std::string_view path) {
  return IsManifest(path) || path.ends_with(".dbtmp") || IsCurrent(path);
}

// A missing file is a valid result, not a disk failure.
bool IsFailure(const IOStatus& status) {
  return status.IsIOError() && !status.IsPathNotFound();
}

IOStatus RecordReadFailure(IOStatus status) {
  if (IsFailure(status)) failed_read = status;
  return status;
}

}  // namespace

IOStatus TakeFailedRead() {
  is_rocksdb_thread = false;
  return std::exchange(failed_read, IOStatus::OK());
}

IOStatus GuardedFileSystem::TakeFailure() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return std::exchange(failure_, IOStatus::OK());
}

template <class Call>
IOStatus GuardedFileSystem::RunOnce(const std::string& path, const Call& call) {
  errno = 0;
  return TranslateError(path, call());
}

template <class Call>
IOStatus GuardedFileSystem::RunWithRetry(const std::string& path, const Call& call) {
  IOStatus status = RunOnce(path, call);
  if (!IsFailure(status) || !(is_rocksdb_thread || IsPartOfManifestUpdate(path))) return status;
  while (IsFailure(status) && WaitToRetry(status)) status = RunOnce(path, call);
  if (status.ok()) ReportAttempt(status);
  return status;
}

IOStatus GuardedFileSystem::TranslateError(const std::string& path, IOStatus status) {
  const int error = errno;
  // RocksDB also reports EACCES as NotFound, and would then create a new database in that place.
  const bool access_denied = status.IsNotFound() && error == EACCES;
  if (!IsFailure(status) && !access_denied) return status;
  std::string message = status.getState() != nullptr ? status.getState() : path;
  if (status.getState() == nullptr && error != 0) message += ": " + std::generic_category().message(error);
  // Use SpaceLimit, because NoSpace starts RocksDB's own recovery thread, which polls the free space every five
  // seconds.
  const bool full = status.IsNoSpace() || error == ENOSPC || error == EDQUOT;
  status = full ? rocksdb::status_to_io_status(rocksdb::Status::SpaceLimit(message)) : IOStatus::IOError(message);
  status.SetRetryable(true);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (failure_.ok()) failure_ = status;
  return status;
}

class GuardedSequential final : public rocksdb::FSSequentialFileOwnerWrapper {
 public:
  GuardedSequential(std::unique_ptr<rocksdb::FSSequentialFile> file, std::string path, GuardedFileSystem& files)
      : FSSequentialFileOwnerWrapper(std::move(file)), path_(std::move(path)), files_(files) {}

  IOStatus Read(std::size_t n, const rocksdb::IOOptions& options, rocksdb::Slice* result, char* scratch,
                rocksdb::IODebugContext* debug) override {
    return files_.RunWithRetry(path_,
                               [&] { return FSSequentialFileOwnerWrapper::Read(n, options, result, scratch, debug); });
  }

 private:
  const std::string path_;
  GuardedFileSystem& files_;
};

class GuardedReader final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  GuardedReader(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::string path, GuardedFileSystem& files)
      : FSRandomAccessFileOwnerWrapper(std::move(file)), path_(std::move(path)), files_(files) {}

  IOStatus Read(std::uint64_t offset, std::size_t n, const rocksdb::IOOptions& options, rocksdb::Slice* result,
                char* scratch, rocksdb::IODebugContext* debug) const override {
    return RecordReadFailure(files_.RunWithRetry(
        path_, [&] { return FSRandomAccessFileOwnerWrapper::Read(offset, n, options, result, scratch, debug); }));
  }
  IOStatus MultiRead(rocksdb::FSReadRequest* requests, std::size_t count, const rocksdb::IOOptions& options,
                     rocksdb::IODebugContext* debug) override {
    IOStatus status = RecordReadFailure(files_.RunWithRetry(
        path_, [&] { return FSRandomAccessFileOwnerWrapper::MultiRead(requests, count, options, debug); }));
    for (std::size_t i = 0; i < count; ++i)
      requests[i].status = RecordReadFailure(files_.TranslateError(path_, requests[i].status));
    return status;
  }

 private:
  const std::string path_;
  GuardedFileSystem& files_;
};

class GuardedWritable final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  GuardedWritable(std::unique_ptr<rocksdb::FSWritableFile> file, std::string path, GuardedFileSystem& files)
      : FSWritableFileOwnerWrapper(std::move(file)), path_(std::move(path)), files_(files) {}

  IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                  rocksdb::IODebugContext* debug) override {
    return RunGuarded([&] { return FSWritableFileOwnerWrapper::Append(data, options, debug); });
  }
  IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                  const rocksdb::DataVerificationInfo& info, rocksdb::IODebugContext* debug) override {
    return RunGuarded([&] { return FSWritableFileOwnerWrapper::Append(data, options, info, debug); });
  }
  IOStatus Truncate(std::uint64_t size, const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    return RunGuarded([&] { return FSWritableFileOwnerWrapper::Truncate(size, options, debug); });
  }
  IOStatus Flush(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    return RunGuarded([&] { return FSWritableFileOwnerWrapper::Flush(options, debug); });
  }
  IOStatus Sync(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    return RunGuarded([&] { return FSWritableFileOwnerWrapper::Sync(options, debug); });
  }
  IOStatus Fsync(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    return RunGuarded([&] { return FSWritableFileOwnerWrapper::Fsync(options, debug); });
  }
  IOStatus RangeSync(std::uint64_t offset, std::uint64_t length, const rocksdb::IOOptions& options,
                     rocksdb::IODebugContext* debug) override {
    return RunGuarded([&] { return FSWritableFileOwnerWrapper::RangeSync(offset, length, options, debug); });
  }
  IOStatus Close(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    return RunGuarded([&] { return FSWritableFileOwnerWrapper::Close(options, debug); });
  }

 private:
  template <class Call>
  IOStatus RunGuarded(const Call& call) {
    return IsTextLog(path_) ? (call().PermitUncheckedError(), IOStatus::OK()) : files_.RunOnce(path_, call);
  }

  const std::string path_;
  GuardedFileSystem& files_;
};

class GuardedDirectory final : public rocksdb::FSDirectoryWrapper {
 public:
  GuardedDirectory(std::unique_ptr<rocksdb::FSDirectory> directory, std::string path, GuardedFileSystem& files)
      : FSDirectoryWrapper(std::move(directory)), path_(std::move(path)), files_(files) {}

  IOStatus Fsync(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    return Sync(path_, [&] { return FSDirectoryWrapper::Fsync(options, debug); });
  }
  IOStatus FsyncWithDirOptions(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug,
                               const rocksdb::DirFsyncOptions& what) override {
    // The sync that follows a rename counts as a call on the renamed file.
    const bool after_rename = what.reason == rocksdb::DirFsyncOptions::kFileRenamed;
    return Sync(after_rename ? what.renamed_new_name : path_,
                [&] { return FSDirectoryWrapper::FsyncWithDirOptions(options, debug, what); });
  }

 private:
  template <class Call>
  IOStatus Sync(const std::string& path, const Call& call) {
    IOStatus status = files_.RunWithRetry(path, call);
    if (status.ok() && IsCurrent(path)) files_.manifest_uncertain_ = false;
    return status;
  }

  const std::string path_;
  GuardedFileSystem& files_;
};

IOStatus GuardedFileSystem::NewSequentialFile(const std::string& path, const rocksdb::FileOptions& options,
                                              std::unique_ptr<rocksdb::FSSequentialFile>* out, Debug* debug) {
  std::unique_ptr<rocksdb::FSSequentialFile> file;
  IOStatus status =
      RunWithRetry(path, [&] { return FileSystemWrapper::NewSequentialFile(path, options, &file, debug); });
  if (status.ok()) *out = std::make_unique<GuardedSequential>(std::move(file), path, *this);
  return status;
}

IOStatus GuardedFileSystem::NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                                std::unique_ptr<rocksdb::FSRandomAccessFile>* out, Debug* debug) {
  std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  IOStatus status = RecordReadFailure(
      RunWithRetry(path, [&] { return FileSystemWrapper::NewRandomAccessFile(path, options, &file, debug); }));
  if (status.ok()) *out = std::make_unique<GuardedReader>(std::move(file), path, *this);
  return status;
}

IOStatus GuardedFileSystem::NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                            std::unique_ptr<rocksdb::FSWritableFile>* out, Debug* debug) {
  std::unique_ptr<rocksdb::FSWritableFile> file;
  IOStatus status = RunWithRetry(path, [&] { return FileSystemWrapper::NewWritableFile(path, options, &file, debug); });
  if (!status.ok()) return status;
  *out = std::make_unique<GuardedWritable>(std::move(file), path, *this);
  if (!IsPartOfManifestUpdate(path) && !(is_rocksdb_thread && IsTable(path))) return status;
  RetryingFile::Hooks hooks;
  hooks.reopen = [this, path, options](auto* retry) { return ReopenWritableFile(path, options, retry, nullptr); };
  hooks.wait_to_retry = [this, is_manifest = IsManifest(path)](const IOStatus& failure) {
    const bool retry = WaitToRetry(failure);
    if (!retry && is_manifest) manifest_uncertain_ = true;
    return retry;
  };
  hooks.on_recovered = [this] { ReportAttempt(IOStatus::OK()); };
  *out = std::make_unique<RetryingFile>(std::move(*out), std::move(hooks));
  return status;
}

void GuardedFileSystem::EnableRetries(std::function<void(const IOStatus&)> on_attempt) {
  const std::lock_guard<std::mutex> lock(mutex_);
  on_attempt_ = std::move(on_attempt);
}

void GuardedFileSystem::DisableRetries() {
  const std::lock_guard<std::mutex> lock(mutex_);
  on_attempt_ = nullptr;
  retries_disabled_.notify_all();
}

void GuardedFileSystem::ReportAttempt(const IOStatus& status) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (on_attempt_) on_attempt_(status);
}

bool GuardedFileSystem::WaitToRetry(const IOStatus& failure) {
  constexpr auto kPause = std::chrono::milliseconds(100);
  ReportAttempt(failure);
  std::unique_lock<std::mutex> lock(mutex_);
  return on_attempt_ && !retries_disabled_.wait_for(lock, kPause, [this] { return !on_attempt_; });
}

// FileSystem::NewLogger writes through NewWritableFile. The wrapped file system's logger would bypass this class.
IOStatus GuardedFileSystem::NewLogger(const std::string& path, const Options& options,
                                      std::shared_ptr<rocksdb::Logger>* out, Debug* debug) {
  return rocksdb::FileSystem::NewLogger(path, options, out, debug);  // NOLINT(bugprone-parent-virtual-call)
}

IOStatus GuardedFileSystem::ReopenWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                               std::unique_ptr<rocksdb::FSWritableFile>* out, Debug* debug) {
  std::unique_ptr<rocksdb::FSWritableFile> file;
  IOStatus status =
      RunWithRetry(path, [&] { return FileSystemWrapper::ReopenWritableFile(path, options, &file, debug); });
  if (status.ok()) *out = std::make_unique<GuardedWritable>(std::move(file), path, *this);
  return status;
}

IOStatus GuardedFileSystem::NewDirectory(const std::string& path, const Options& options,
                                         std::unique_ptr<rocksdb::FSDirectory>* out, Debug* debug) {
  std::unique_ptr<rocksdb::FSDirectory> directory;
  IOStatus status =
      RunWithRetry(path, [&] { return FileSystemWrapper::NewDirectory(path, options, &directory, debug); });
  if (status.ok()) *out = std::make_unique<GuardedDirectory>(std::move(directory), path, *this);
  return status;
}

// RocksDB may make the following calls with its mutex held, so they must not wait for retries.
IOStatus GuardedFileSystem::FileExists(const std::string& path, const Options& options, Debug* debug) {
  return RunOnce(path, [&] { return FileSystemWrapper::FileExists(path, options, debug); });
}

IOStatus GuardedFileSystem::GetChildren(const std::string& path, const Options& options, std::vector<std::string>* out,
                                        Debug* debug) {
  return RunOnce(path, [&] { return FileSystemWrapper::GetChildren(path, options, out, debug); });
}

IOStatus GuardedFileSystem::GetFileSize(const std::string& path, const Options& options, std::uint64_t* out,
                                        Debug* debug) {
  return RunOnce(path, [&] { return FileSystemWrapper::GetFileSize(path, options, out, debug); });
}

IOStatus GuardedFileSystem::CreateDirIfMissing(const std::string& path, const Options& options, Debug* debug) {
  return RunOnce(path, [&] {
    IOStatus status = FileSystemWrapper::CreateDirIfMissing(path, options, debug);
    // RocksDB reports "not a directory" if it cannot stat the path, so use errno instead.
    return status.ok() || errno == 0 ? status : IOStatus::IOError(path, std::generic_category().message(errno));
  });
}

bool GuardedFileSystem::IsNeeded(const std::string& path) {
  if (IsTable(path)) return manifest_uncertain_;
  if (!IsManifest(path)) return false;
  std::string current;
  const std::string name(NameOf(path));
  const std::string directory = path.substr(0, path.size() - name.size());
  const rocksdb::Status read = rocksdb::ReadFileToString(target(), directory + "CURRENT", &current);
  if (read.IsPathNotFound()) return false;
  return !read.ok() || current == name + "\n";
}

// A file that is kept here is deleted later, when RocksDB scans for unreferenced files: after a resume, at startup, and
// every six hours.
IOStatus GuardedFileSystem::DeleteFile(const std::string& path, const Options& options, Debug* debug) {
  if (IsNeeded(path)) return IOStatus::OK();
  return RunOnce(path, [&] { return FileSystemWrapper::DeleteFile(path, options, debug); });
}

IOStatus GuardedFileSystem::RenameFile(const std::string& from, const std::string& to, const Options& options,
                                       Debug* debug) {
  if (IsCurrent(to)) manifest_uncertain_ = true;
  return RunWithRetry(to, [&] { return FileSystemWrapper::RenameFile(from, to, options, debug); });
}

IOStatus GuardedFileSystem::LinkFile(const std::string& from, const std::string& to, const Options& options,
                                     Debug* debug) {
  return RunWithRetry(to, [&] { return FileSystemWrapper::LinkFile(from, to, options, debug); });
}

IOStatus GuardedFileSystem::LockFile(const std::string& path, const Options& options, rocksdb::FileLock** out,
                                     Debug* debug) {
  bool held_elsewhere = false;
  IOStatus status = RunOnce(path, [&] {
    IOStatus locked = FileSystemWrapper::LockFile(path, options, out, debug);
    held_elsewhere = !locked.ok() && errno == EAGAIN;
    return locked;
  });
  if (held_elsewhere) status = IOStatus::Busy(path + ": another process holds it");
  return status;
}

}  // namespace quorate::store
