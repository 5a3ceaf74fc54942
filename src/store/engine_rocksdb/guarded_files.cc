#include "store/engine_rocksdb/guarded_files.h"

#include <cerrno>
#include <chrono>
#include <string_view>
#include <system_error>
#include <utility>

#include "store/engine_rocksdb/patient_file.h"

namespace quorate::store {

using rocksdb::IOStatus;

namespace {

// NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables): one for each thread
thread_local IOStatus failed_read;
// NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables)
thread_local bool is_rocksdbs = true;  // this thread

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

// Not an answer about a file, but none.
bool IsFailure(const IOStatus& status) {
  return status.IsIOError() && !status.IsPathNotFound();
}

IOStatus Reading(IOStatus status) {
  if (IsFailure(status)) failed_read = status;
  return status;
}

}  // namespace

IOStatus TakeFailedRead() {
  is_rocksdbs = false;
  return std::exchange(failed_read, IOStatus::OK());
}

IOStatus GuardedFiles::TakeFailure() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return std::exchange(failure_, IOStatus::OK());
}

template <class Call>
IOStatus GuardedFiles::MakeOnce(const std::string& path, const Call& call) {
  errno = 0;
  return TranslateError(path, call());
}

template <class Call>
IOStatus GuardedFiles::Make(const std::string& path, const Call& call) {
  IOStatus status = MakeOnce(path, call);
  if (!is_rocksdbs || !IsFailure(status)) return status;
  while (IsFailure(status) && WaitAfter(status)) status = MakeOnce(path, call);
  if (status.ok()) ReportAttempt(status);
  return status;
}

IOStatus GuardedFiles::TranslateError(const std::string& path, IOStatus status) {
  const int error = errno;
  // Also said of what may not be looked at; RocksDB would make a new database there.
  const bool hidden = status.IsNotFound() && error == EACCES;
  if (!IsFailure(status) && !hidden) return status;
  std::string text = status.getState() != nullptr ? status.getState() : path;
  if (status.getState() == nullptr && error != 0) text += ": " + std::generic_category().message(error);
  // "No space" has a way of its own through RocksDB, with a thread that looks at the free space each five seconds.
  const bool full = status.IsNoSpace() || error == ENOSPC || error == EDQUOT;
  status = full ? rocksdb::status_to_io_status(rocksdb::Status::SpaceLimit(text)) : IOStatus::IOError(text);
  status.SetRetryable(true);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (failure_.ok()) failure_ = status;
  return status;
}

class GuardedSequential final : public rocksdb::FSSequentialFileOwnerWrapper {
 public:
  GuardedSequential(std::unique_ptr<rocksdb::FSSequentialFile> file, std::string path, GuardedFiles& files)
      : FSSequentialFileOwnerWrapper(std::move(file)), path_(std::move(path)), files_(files) {}

  IOStatus Read(std::size_t n, const rocksdb::IOOptions& options, rocksdb::Slice* result, char* scratch,
                rocksdb::IODebugContext* debug) override {
    return files_.Make(path_, [&] { return FSSequentialFileOwnerWrapper::Read(n, options, result, scratch, debug); });
  }

 private:
  const std::string path_;
  GuardedFiles& files_;
};

class GuardedReader final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  GuardedReader(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::string path, GuardedFiles& files)
      : FSRandomAccessFileOwnerWrapper(std::move(file)), path_(std::move(path)), files_(files) {}

  IOStatus Read(std::uint64_t offset, std::size_t n, const rocksdb::IOOptions& options, rocksdb::Slice* result,
                char* scratch, rocksdb::IODebugContext* debug) const override {
    return Reading(files_.Make(
        path_, [&] { return FSRandomAccessFileOwnerWrapper::Read(offset, n, options, result, scratch, debug); }));
  }
  IOStatus MultiRead(rocksdb::FSReadRequest* requests, std::size_t count, const rocksdb::IOOptions& options,
                     rocksdb::IODebugContext* debug) override {
    IOStatus status = Reading(
        files_.Make(path_, [&] { return FSRandomAccessFileOwnerWrapper::MultiRead(requests, count, options, debug); }));
    for (std::size_t i = 0; i < count; ++i) requests[i].status = Reading(files_.TranslateError(path_, requests[i].status));
    return status;
  }

 private:
  const std::string path_;
  GuardedFiles& files_;
};

class GuardedWritable final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  GuardedWritable(std::unique_ptr<rocksdb::FSWritableFile> file, std::string path, GuardedFiles& files)
      : FSWritableFileOwnerWrapper(std::move(file)), path_(std::move(path)), files_(files) {}

  IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                  rocksdb::IODebugContext* debug) override {
    return Make([&] { return FSWritableFileOwnerWrapper::Append(data, options, debug); });
  }
  IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                  const rocksdb::DataVerificationInfo& info, rocksdb::IODebugContext* debug) override {
    return Make([&] { return FSWritableFileOwnerWrapper::Append(data, options, info, debug); });
  }
  IOStatus Truncate(std::uint64_t size, const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    return Make([&] { return FSWritableFileOwnerWrapper::Truncate(size, options, debug); });
  }
  IOStatus Flush(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    return Make([&] { return FSWritableFileOwnerWrapper::Flush(options, debug); });
  }
  IOStatus Sync(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    return Make([&] { return FSWritableFileOwnerWrapper::Sync(options, debug); });
  }
  IOStatus Fsync(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    return Make([&] { return FSWritableFileOwnerWrapper::Fsync(options, debug); });
  }
  IOStatus RangeSync(std::uint64_t offset, std::uint64_t length, const rocksdb::IOOptions& options,
                     rocksdb::IODebugContext* debug) override {
    return Make([&] { return FSWritableFileOwnerWrapper::RangeSync(offset, length, options, debug); });
  }
  IOStatus Close(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    return Make([&] { return FSWritableFileOwnerWrapper::Close(options, debug); });
  }

 private:
  template <class Call>
  IOStatus Make(const Call& call) {
    return IsTextLog(path_) ? (call().PermitUncheckedError(), IOStatus::OK()) : files_.MakeOnce(path_, call);
  }

  const std::string path_;
  GuardedFiles& files_;
};

class GuardedDirectory final : public rocksdb::FSDirectoryWrapper {
 public:
  GuardedDirectory(std::unique_ptr<rocksdb::FSDirectory> directory, std::string path, GuardedFiles& files)
      : FSDirectoryWrapper(std::move(directory)), path_(std::move(path)), files_(files) {}

  IOStatus Fsync(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    return Sync([&] { return FSDirectoryWrapper::Fsync(options, debug); });
  }
  IOStatus FsyncWithDirOptions(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug,
                               const rocksdb::DirFsyncOptions& what) override {
    return Sync([&] { return FSDirectoryWrapper::FsyncWithDirOptions(options, debug, what); });
  }

 private:
  template <class Call>
  IOStatus Sync(const Call& call) {
    GuardedFiles::Manifest before = files_.manifest_;
    IOStatus status = files_.Make(path_, call);
    if (status.ok() && before == GuardedFiles::Manifest::kReplaced) {
      files_.manifest_.compare_exchange_strong(before, GuardedFiles::Manifest::kKnown);
    }
    return status;
  }

  const std::string path_;
  GuardedFiles& files_;
};

IOStatus GuardedFiles::NewSequentialFile(const std::string& path, const rocksdb::FileOptions& options,
                                         std::unique_ptr<rocksdb::FSSequentialFile>* out, Debug* debug) {
  std::unique_ptr<rocksdb::FSSequentialFile> file;
  IOStatus status = Make(path, [&] { return FileSystemWrapper::NewSequentialFile(path, options, &file, debug); });
  if (status.ok()) *out = std::make_unique<GuardedSequential>(std::move(file), path, *this);
  return status;
}

IOStatus GuardedFiles::NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                           std::unique_ptr<rocksdb::FSRandomAccessFile>* out, Debug* debug) {
  std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  IOStatus status =
      Reading(Make(path, [&] { return FileSystemWrapper::NewRandomAccessFile(path, options, &file, debug); }));
  if (status.ok()) *out = std::make_unique<GuardedReader>(std::move(file), path, *this);
  return status;
}

IOStatus GuardedFiles::NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                       std::unique_ptr<rocksdb::FSWritableFile>* out, Debug* debug) {
  std::unique_ptr<rocksdb::FSWritableFile> file;
  IOStatus status = Make(path, [&] { return FileSystemWrapper::NewWritableFile(path, options, &file, debug); });
  if (!status.ok()) return status;
  *out = std::make_unique<GuardedWritable>(std::move(file), path, *this);
  if (!IsManifest(path) && !(is_rocksdbs && IsTable(path))) return status;
  RetryingFile::Host host;
  host.reopen = [this, path, options](auto* again) { return ReopenWritableFile(path, options, again, nullptr); };
  host.wait = [this, is_manifest = IsManifest(path)](const IOStatus& failure) {
    const bool again = WaitAfter(failure);
    if (!again && is_manifest) manifest_ = Manifest::kDoubtful;
    return again;
  };
  host.succeeded = [this] { ReportAttempt(IOStatus::OK()); };
  *out = std::make_unique<RetryingFile>(std::move(*out), std::move(host));
  return status;
}

void GuardedFiles::Wait(std::function<void(const IOStatus&)> on_attempt) {
  const std::lock_guard<std::mutex> lock(mutex_);
  on_attempt_ = std::move(on_attempt);
}

void GuardedFiles::GiveUp() {
  const std::lock_guard<std::mutex> lock(mutex_);
  on_attempt_ = nullptr;
  given_up_.notify_all();
}

void GuardedFiles::ReportAttempt(const IOStatus& status) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (on_attempt_) on_attempt_(status);
}

bool GuardedFiles::WaitAfter(const IOStatus& failure) {
  constexpr auto kPause = std::chrono::milliseconds(100);
  ReportAttempt(failure);
  std::unique_lock<std::mutex> lock(mutex_);
  return on_attempt_ && !given_up_.wait_for(lock, kPause, [this] { return !on_attempt_; });
}

// The base class's writes through NewWritableFile; RocksDB's own file system would go past this one.
IOStatus GuardedFiles::NewLogger(const std::string& path, const Options& options, std::shared_ptr<rocksdb::Logger>* out,
                                 Debug* debug) {
  return rocksdb::FileSystem::NewLogger(path, options, out, debug);  // NOLINT(bugprone-parent-virtual-call)
}

IOStatus GuardedFiles::ReopenWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                          std::unique_ptr<rocksdb::FSWritableFile>* out, Debug* debug) {
  std::unique_ptr<rocksdb::FSWritableFile> file;
  IOStatus status = Make(path, [&] { return FileSystemWrapper::ReopenWritableFile(path, options, &file, debug); });
  if (status.ok()) *out = std::make_unique<GuardedWritable>(std::move(file), path, *this);
  return status;
}

IOStatus GuardedFiles::NewDirectory(const std::string& path, const Options& options,
                                    std::unique_ptr<rocksdb::FSDirectory>* out, Debug* debug) {
  std::unique_ptr<rocksdb::FSDirectory> directory;
  IOStatus status = Make(path, [&] { return FileSystemWrapper::NewDirectory(path, options, &directory, debug); });
  if (status.ok()) *out = std::make_unique<GuardedDirectory>(std::move(directory), path, *this);
  return status;
}

// RocksDB may ask these with its mutex held, where nobody must wait.
IOStatus GuardedFiles::FileExists(const std::string& path, const Options& options, Debug* debug) {
  return MakeOnce(path, [&] { return FileSystemWrapper::FileExists(path, options, debug); });
}

IOStatus GuardedFiles::GetChildren(const std::string& path, const Options& options, std::vector<std::string>* out,
                                   Debug* debug) {
  return MakeOnce(path, [&] { return FileSystemWrapper::GetChildren(path, options, out, debug); });
}

IOStatus GuardedFiles::GetFileSize(const std::string& path, const Options& options, std::uint64_t* out, Debug* debug) {
  return MakeOnce(path, [&] { return FileSystemWrapper::GetFileSize(path, options, out, debug); });
}

IOStatus GuardedFiles::CreateDirIfMissing(const std::string& path, const Options& options, Debug* debug) {
  return MakeOnce(path, [&] {
    IOStatus made = FileSystemWrapper::CreateDirIfMissing(path, options, debug);
    // It says "not a directory" of what it could not look at.
    return made.ok() || errno == 0 ? made : IOStatus::IOError(path, std::generic_category().message(errno));
  });
}

bool GuardedFiles::IsNeeded(const std::string& path) {
  if (IsTable(path)) return manifest_ != Manifest::kKnown;
  if (!IsManifest(path)) return false;
  std::string current;
  const std::string name(NameOf(path));
  const std::string directory = path.substr(0, path.size() - name.size());
  const rocksdb::Status read = rocksdb::ReadFileToString(target(), directory + "CURRENT", &current);
  if (read.IsPathNotFound()) return false;
  return !read.ok() || current == name + "\n";
}

// What stays goes when RocksDB looks for files that nobody names: after it has resumed, at a start, and every six
// hours.
IOStatus GuardedFiles::DeleteFile(const std::string& path, const Options& options, Debug* debug) {
  if (IsNeeded(path)) return IOStatus::OK();
  return MakeOnce(path, [&] { return FileSystemWrapper::DeleteFile(path, options, debug); });
}

IOStatus GuardedFiles::RenameFile(const std::string& from, const std::string& to, const Options& options,
                                  Debug* debug) {
  if (IsCurrent(to)) manifest_ = Manifest::kDoubtful;
  IOStatus status = Make(to, [&] { return FileSystemWrapper::RenameFile(from, to, options, debug); });
  if (IsCurrent(to) && status.ok()) manifest_ = Manifest::kReplaced;
  return status;
}

IOStatus GuardedFiles::LinkFile(const std::string& from, const std::string& to, const Options& options, Debug* debug) {
  return Make(to, [&] { return FileSystemWrapper::LinkFile(from, to, options, debug); });
}

IOStatus GuardedFiles::LockFile(const std::string& path, const Options& options, rocksdb::FileLock** out,
                                Debug* debug) {
  bool held_elsewhere = false;
  IOStatus status = MakeOnce(path, [&] {
    IOStatus locked = FileSystemWrapper::LockFile(path, options, out, debug);
    held_elsewhere = !locked.ok() && errno == EAGAIN;
    return locked;
  });
  if (held_elsewhere) status = IOStatus::Busy(path + ": another process holds it");
  return status;
}

}  // namespace quorate::store
