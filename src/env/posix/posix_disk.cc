#include "env/posix/posix_disk.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <pthread.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <system_error>
#include <utility>

#include "env/posix/sync_times.h"

namespace quorate::env {

class Descriptor {
 public:
  explicit Descriptor(int fd) : fd_(fd) {}
  ~Descriptor() { ::close(fd_); }
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  int fd() const { return fd_; }

 private:
  int fd_;
};

namespace {

constexpr mode_t kFileMode = 0600;
constexpr mode_t kDirectoryMode = 0700;
// Filling a file with zeros saves one flush per sync, and doubles the bytes written. With writes of this size, the
// bytes cost more than the flush.
constexpr std::uint64_t kLargeWriteBytes = 128 << 10;

StatusCode CodeOf(int error) {
  switch (error) {
    case ENOENT:
      return StatusCode::kNotFound;
    case EEXIST:
      return StatusCode::kAlreadyExists;
    case EACCES:
    case EPERM:
    case EROFS:
      return StatusCode::kPermissionDenied;
    case ENOSPC:
    case EDQUOT:
      return StatusCode::kResourceExhausted;
    default:
      return StatusCode::kUnavailable;
  }
}

}  // namespace

Status FileFailure(const std::string& path, const char* action, int error) {
  return {CodeOf(error), path + ": " + action + ": " + std::generic_category().message(error)};
}

namespace {

template <class Call>
auto Retry(Call call) {
  auto result = call();
  while (result == -1 && errno == EINTR) result = call();
  return result;
}

Status WriteFully(int fd, const std::string& path, std::uint64_t offset, std::string_view data) {
  while (!data.empty()) {
    const ssize_t written = Retry([&] { return ::pwrite(fd, data.data(), data.size(), static_cast<off_t>(offset)); });
    if (written < 0) return FileFailure(path, "cannot write", errno);
    data.remove_prefix(static_cast<std::size_t>(written));
    offset += static_cast<std::uint64_t>(written);
  }
  return Status::Ok();
}

Status SyncData(int fd, const std::string& path) {
  if (Retry([&] { return ::fdatasync(fd); }) != 0) return FileFailure(path, "cannot sync", errno);
  return Status::Ok();
}

class PosixFile final : public File {
 public:
  PosixFile(std::string path, int fd, LogThread& log_thread, Executor& executor,
            std::atomic<std::uint64_t>& mean_write_bytes, bool is_bulk)
      : path_(std::move(path)),
        file_(std::make_shared<Descriptor>(fd)),
        log_thread_(log_thread),
        executor_(executor),
        mean_write_bytes_(mean_write_bytes),
        is_bulk_(is_bulk) {}

  Result<std::uint64_t> Size() const override {
    struct stat info {};
    if (::fstat(file_->fd(), &info) != 0) return FileFailure(path_, "cannot stat", errno);
    return static_cast<std::uint64_t>(info.st_size);
  }

  Result<std::string> Read(std::uint64_t offset, std::uint64_t length) const override {
    const Result<std::uint64_t> size = Size();
    if (!size.ok()) return size.status();
    std::string out;
    if (offset >= *size) return out;
    out.resize(std::min(length, *size - offset));
    std::size_t done = 0;
    while (done < out.size()) {
      const ssize_t got = Retry([&] {
        return ::pread(file_->fd(), out.data() + done, out.size() - done, static_cast<off_t>(offset + done));
      });
      if (got < 0) return FileFailure(path_, "cannot read", errno);
      if (got == 0) break;
      done += static_cast<std::size_t>(got);
    }
    out.resize(done);
    return out;
  }

  Status Write(std::uint64_t offset, std::string_view data) override {
    RETURN_IF_ERROR(WriteFully(file_->fd(), path_, offset, data));
    // This only starts the write-back, so that the next Sync has little left to do. That Sync reports any error.
    if (is_bulk_) ::sync_file_range(file_->fd(), static_cast<off_t>(offset), 0, SYNC_FILE_RANGE_WRITE);
    return Status::Ok();
  }
  Status Sync() override { return SyncData(file_->fd(), path_); }

  Status Truncate(std::uint64_t size) override {
    if (Retry([&] { return ::ftruncate(file_->fd(), static_cast<off_t>(size)); }) != 0) {
      return FileFailure(path_, "cannot truncate", errno);
    }
    return Status::Ok();
  }

  Status Preallocate(std::uint64_t size) override {
    const Result<std::uint64_t> now = Size();
    if (!now.ok()) return now.status();
    if (size <= *now) return Status::Ok();
    if (*now == 0) WriteInPlace();
    const bool allocated = Retry([&] { return ::fallocate(file_->fd(), 0, 0, static_cast<off_t>(size)); }) == 0;
    if (!allocated) {
      if (errno != EOPNOTSUPP && errno != ENOSYS) return FileFailure(path_, "cannot allocate", errno);
      RETURN_IF_ERROR(Truncate(size));
    }
    if (*now != 0) return Status::Ok();  // what is added to a file is about to be written
    return allocated && mean_write_bytes_ >= kLargeWriteBytes ? Status::Ok() : WriteZeros(size);
  }

  void PrepareWriteAndSync(std::uint64_t offset, Prepare prepare, Written done) override {
    log_thread_.Add([path = path_, file = file_, is_bulk = is_bulk_, &executor = executor_, offset,
                     &mean_bytes = mean_write_bytes_, prepare = std::move(prepare), done = std::move(done)]() mutable {
      constexpr std::uint64_t kAveragedWrites = 16;
      std::string data = prepare();
      if (!is_bulk) mean_bytes = (mean_bytes * (kAveragedWrites - 1) + data.size()) / kAveragedWrites;
      Status status = WriteFully(file->fd(), path, offset, data);
      if (status.ok()) {
        const auto began = std::chrono::steady_clock::now();
        status = SyncData(file->fd(), path);
        const std::chrono::nanoseconds duration = std::chrono::steady_clock::now() - began;
        if (!is_bulk) RecordSync(static_cast<std::uint64_t>(duration.count()));
      }
      executor.Post([done = std::move(done), status = std::move(status), data = std::move(data)]() mutable {
        done(std::move(status), std::move(data));
      });
    });
  }

 private:
  // btrfs puts every write after the first into a new block, so allocated space would be of no use on a full disk. Only
  // an empty file can opt out of that. It then has no checksums of btrfs, but the log has its own.
  void WriteInPlace() const {
    struct statfs volume {};
    if (::fstatfs(file_->fd(), &volume) != 0 || volume.f_type != BTRFS_SUPER_MAGIC) return;
    int flags = 0;
    if (::ioctl(file_->fd(), FS_IOC_GETFLAGS, &flags) != 0) return;
    flags = (flags & ~FS_COMPR_FL) | FS_NOCOW_FL;
    ::ioctl(file_->fd(), FS_IOC_SETFLAGS, &flags);
  }

  // Allocated blocks that were never written cost the sync that covers their first write a commit of the file system's
  // journal, one more flush of the disk. A disk too busy for this soon leaves the rest as it is. Each piece reaches the
  // disk before the next is begun, so that other syncs find short queues.
  Status WriteZeros(std::uint64_t size) {
    constexpr std::uint64_t kPieceBytes = 512 << 10;
    constexpr auto kTimeMax = std::chrono::milliseconds(200);
    const auto end = std::chrono::steady_clock::now() + kTimeMax;
    const std::string zeros(std::min(kPieceBytes, size), '\0');
    for (std::uint64_t at = 0; at < size && std::chrono::steady_clock::now() < end; at += kPieceBytes) {
      const std::string_view piece = std::string_view(zeros).substr(0, size - at);
      RETURN_IF_ERROR(WriteFully(file_->fd(), path_, at, piece));
      // For the pace only, a Sync makes them durable; but it takes an error away from that Sync.
      if (::sync_file_range(file_->fd(), static_cast<off_t>(at), static_cast<off_t>(piece.size()),
                            SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER) != 0 &&
          errno != ENOSYS) {
        return FileFailure(path_, "cannot write", errno);
      }
    }
    return Status::Ok();
  }

  std::string path_;
  std::shared_ptr<Descriptor> file_;  // shared with a job under way
  LogThread& log_thread_;
  Executor& executor_;
  std::atomic<std::uint64_t>& mean_write_bytes_;
  const bool is_bulk_;  // Its writes stay out of the log's statistics.
};

// Freeing many blocks at once stalls all syncs on the file system, especially if it discards them. So a removed file
// shrinks in steps. Closing the file frees the rest, also after an error or at shutdown.
void Shrink(LogThread& thread, const std::shared_ptr<Descriptor>& file, off_t size) {
  constexpr off_t kStepBytes = 8 << 20;
  if (size <= kStepBytes || thread.IsEnding()) return;
  thread.Add([&thread, file, rest = size - kStepBytes] {
    if (::ftruncate(file->fd(), rest) == 0 && ::fdatasync(file->fd()) == 0) Shrink(thread, file, rest);
  });
}

// This serves only HolderOf. The lock is the flock, so a stale number does no harm, nor does none on a full disk.
Status NoteHolder(int fd, const std::string& path) {
  if (::ftruncate(fd, 0) != 0) return FileFailure(path, "cannot truncate", errno);
  const Status noted = WriteFully(fd, path, 0, std::to_string(::getpid()) + "\n");
  return noted.code() == StatusCode::kResourceExhausted ? Status::Ok() : noted;
}

// Names the process that has locked the file. The caller must close `fd` afterwards.
std::string HolderOf(int fd) {
  // A reader does not write its number, so the file still has that of the last writer.
  if (::flock(fd, LOCK_SH | LOCK_NB) == 0) return "a restore or another reading command";
  char text[32] = {};
  const ssize_t got = Retry([&] { return ::pread(fd, text, sizeof text - 1, 0); });
  const std::string pid(text, got > 0 ? static_cast<std::size_t>(got) : 0);
  const bool is_number = !pid.empty() && pid.find_first_not_of("0123456789\n") == std::string::npos;
  return is_number ? "process " + pid.substr(0, pid.find('\n')) : "another process";
}

}  // namespace

Result<std::unique_ptr<PosixDisk>> PosixDisk::Open(const std::string& root, Executor& executor) {
  std::error_code error;
  const bool made = std::filesystem::create_directories(root, error);
  if (error) return FileFailure(root, "cannot make the directory", error.value());
  if (made) std::filesystem::permissions(root, std::filesystem::perms::owner_all, error);

  std::unique_ptr<PosixDisk> disk(new PosixDisk(root, executor, /*is_read_only=*/false));
  disk->log_thread_.Add([] { ::pthread_setname_np(::pthread_self(), "log"); });
  disk->background_thread_.Add([] { ::pthread_setname_np(::pthread_self(), "log-files"); });
  return disk;
}

Result<std::unique_ptr<PosixDisk>> PosixDisk::OpenReadOnly(const std::string& root, Executor& executor) {
  struct stat info {};
  if (::stat((root + "/.").c_str(), &info) != 0) return FileFailure(root, "cannot open the directory", errno);
  return std::unique_ptr<PosixDisk>(new PosixDisk(root, executor, /*is_read_only=*/true));
}

PosixDisk::~PosixDisk() = default;

Result<std::vector<std::string>> PosixDisk::List(const std::string& directory) const {
  std::error_code error;
  std::vector<std::string> names;
  std::filesystem::directory_iterator at(FullPath(directory), error);
  for (; !error && at != std::filesystem::directory_iterator(); at.increment(error)) {
    names.push_back(at->path().filename().string());
  }
  if (error) return FileFailure(FullPath(directory), "cannot list", error.value());
  std::sort(names.begin(), names.end());
  return names;
}

Status PosixDisk::CheckWritable(const std::string& path) const {
  if (!is_read_only_) return Status::Ok();
  return {StatusCode::kPermissionDenied, FullPath(path) + ": cannot be changed by a command that only reads"};
}

Result<std::unique_ptr<File>> PosixDisk::OpenFile(const std::string& path, int flags, bool is_bulk) {
  if ((flags & O_CREAT) != 0) RETURN_IF_ERROR(CheckWritable(path));
  const int access_mode = is_read_only_ ? O_RDONLY : O_RDWR;
  const std::string full = FullPath(path);
  const int fd = Retry([&] { return ::open(full.c_str(), flags | access_mode | O_CLOEXEC, kFileMode); });
  if (fd < 0) return FileFailure(full, (flags & O_CREAT) != 0 ? "cannot create" : "cannot open", errno);
  return std::unique_ptr<File>(std::make_unique<PosixFile>(full, fd, is_bulk ? bulk_thread_ : log_thread_, executor_,
                                                           mean_write_bytes_, is_bulk));
}

Result<std::unique_ptr<File>> PosixDisk::Open(const std::string& path) {
  return OpenFile(path, 0);
}
Result<std::unique_ptr<File>> PosixDisk::Create(const std::string& path) {
  return OpenFile(path, O_CREAT | O_EXCL);
}

Result<std::unique_ptr<File>> PosixDisk::CreateBulk(const std::string& path) {
  return OpenFile(path, O_CREAT | O_EXCL, /*is_bulk=*/true);
}

bool PosixDisk::Exists(const std::string& path) const {
  struct stat info {};
  return ::stat(FullPath(path).c_str(), &info) == 0;
}

Status PosixDisk::Rename(const std::string& from, const std::string& to) {
  RETURN_IF_ERROR(CheckWritable(from));
  if (std::rename(FullPath(from).c_str(), FullPath(to).c_str()) != 0) {
    return FileFailure(FullPath(from), ("cannot rename to " + FullPath(to)).c_str(), errno);
  }

  // A lock in a folder that was moved no longer guards its path, and would keep readers out of the moved folder.
  const std::lock_guard<std::mutex> guard(locks_mutex_);
  std::erase_if(locks_, [&from](const auto& lock) { return lock.first.starts_with(from + "/"); });
  return Status::Ok();
}

Status PosixDisk::Remove(const std::string& path) {
  RETURN_IF_ERROR(CheckWritable(path));
  if (::unlink(FullPath(path).c_str()) != 0) return FileFailure(FullPath(path), "cannot remove", errno);
  return Status::Ok();
}

Status PosixDisk::RemoveBulk(const std::string& path) {
  RETURN_IF_ERROR(CheckWritable(path));
  const int fd = Retry([&] { return ::open(FullPath(path).c_str(), O_WRONLY | O_CLOEXEC); });
  if (fd < 0) return Remove(path);
  const auto file = std::make_shared<Descriptor>(fd);
  RETURN_IF_ERROR(Remove(path));
  // The file may shrink only if no name leads to it, neither a hard link nor its old name after a crash.
  RETURN_IF_ERROR(SyncDirectory(std::filesystem::path(path).parent_path()));
  struct stat info {};
  if (::fstat(fd, &info) == 0 && info.st_nlink == 0) Shrink(bulk_thread_, file, info.st_size);
  return Status::Ok();
}

Status PosixDisk::CreateDirectory(const std::string& path) {
  RETURN_IF_ERROR(CheckWritable(path));
  const std::string full = FullPath(path);
  if (::mkdir(full.c_str(), kDirectoryMode) == 0) return Status::Ok();
  const int error = errno;
  if (error == EEXIST && std::filesystem::is_directory(full)) return Status::Ok();
  return FileFailure(full, "cannot make the directory", error);
}

Status PosixDisk::SyncDirectory(const std::string& path) {
  if (is_read_only_) return Status::Ok();  // Nothing has changed, and some read-only file systems cannot sync.
  const std::string full = FullPath(path);
  const int fd = Retry([&] { return ::open(full.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); });
  if (fd < 0) return FileFailure(full, "cannot open the directory", errno);
  const Descriptor directory(fd);
  if (Retry([&] { return ::fsync(fd); }) != 0) return FileFailure(full, "cannot sync the directory", errno);
  return Status::Ok();
}

void PosixDisk::InBackground(std::function<Status()> work, std::function<void(Status)> done) {
  RunOn(background_thread_, std::move(work), std::move(done));
}

void PosixDisk::Compute(std::function<Status()> work, std::function<void(Status)> done) {
  RunOn(compute_thread_, std::move(work), std::move(done));
}

void PosixDisk::RunOn(LogThread& thread, std::function<Status()> work, std::function<void(Status)> done) {
  thread.Add([&executor = executor_, work = std::move(work), done = std::move(done)]() mutable {
    executor.Post([done = std::move(done), status = work()] { done(status); });
  });
}

Status PosixDisk::Lock(const std::string& path) {
  const std::lock_guard<std::mutex> guard(locks_mutex_);
  if (locks_.contains(path)) return Status::Ok();
  const std::string full = FullPath(path);
  const int flags = is_read_only_ ? O_RDONLY : O_RDWR | O_CREAT;
  const int fd = Retry([&] { return ::open(full.c_str(), flags | O_CLOEXEC, kFileMode); });
  if (fd < 0 && is_read_only_ && errno == ENOENT) return Status::Ok();  // A writer would have created the file.
  if (fd < 0) return FileFailure(full, "cannot open", errno);
  auto file = std::make_shared<Descriptor>(fd);
  if (Retry([&] { return ::flock(fd, (is_read_only_ ? LOCK_SH : LOCK_EX) | LOCK_NB); }) != 0) {
    if (errno != EWOULDBLOCK) return FileFailure(full, "cannot lock", errno);
    return Status::FailedPrecondition(full + ": " + HolderOf(fd) +
                                      " uses this directory: stop it, or use another data directory");
  }
  if (!is_read_only_) RETURN_IF_ERROR(NoteHolder(fd, full));
  locks_[path] = std::move(file);
  return Status::Ok();
}

}  // namespace quorate::env
