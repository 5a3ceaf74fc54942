#include "cli/common/incoming_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

namespace quorate::cli {
namespace {

bool StillHasName(int descriptor, const std::string& path) {
  struct stat opened {};
  struct stat named {};
  return ::fstat(descriptor, &opened) == 0 && ::lstat(path.c_str(), &named) == 0 && opened.st_ino == named.st_ino;
}

}  // namespace

void TemporaryFile::RemoveIfAbandoned(const std::string& path) {
  const int descriptor = ::open(path.c_str(), O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (descriptor < 0) return;
  if (::flock(descriptor, LOCK_EX | LOCK_NB) == 0 && StillHasName(descriptor, path)) ::unlink(path.c_str());
  ::close(descriptor);
}

Result<std::unique_ptr<TemporaryFile>> TemporaryFile::Create(const std::string& path) {
  RemoveIfAbandoned(path);
  const int descriptor = ::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
  if (descriptor < 0 && errno == EEXIST) return std::unique_ptr<TemporaryFile>();
  if (descriptor < 0) return Status::Internal(path + ": cannot create: " + std::strerror(errno));
  // Until it is locked, another process can take the file for abandoned. Without locks, no process does that.
  const bool is_taken = ::flock(descriptor, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
  if (!is_taken && StillHasName(descriptor, path))
    return std::unique_ptr<TemporaryFile>(new TemporaryFile(path, descriptor));
  ::close(descriptor);
  return std::unique_ptr<TemporaryFile>();
}

TemporaryFile::~TemporaryFile() {
  if (exists() && ::unlink(path_.c_str()) != 0)
    std::fprintf(stderr, "could not remove the temporary file %s\n", path_.c_str());
  ::close(descriptor_);
}

bool TemporaryFile::exists() const {
  return StillHasName(descriptor_, path_);
}

Status IncomingFile::Open() {
  constexpr int kOverlappingRunsMax = 100;
  ASSIGN_OR_RETURN(disk_, env::PosixDisk::Open(path_.has_parent_path() ? path_.parent_path() : ".", executor_));
  for (int number = 0; number < kOverlappingRunsMax; ++number) {
    const std::string path = path_.string() + (number == 0 ? "" : "." + std::to_string(number)) + ".part";
    if (temporary_ == nullptr) {
      ASSIGN_OR_RETURN(temporary_, TemporaryFile::Create(path));
    } else {
      TemporaryFile::RemoveIfAbandoned(path);
    }
  }
  if (temporary_ == nullptr) return Status::ResourceExhausted("too many processes are saving to " + path_.string());
  ASSIGN_OR_RETURN(file_, disk_->Open(temporary_->path().filename()));
  return Status::Ok();
}

Status IncomingFile::Append(std::string_view bytes) {
  return file_->Write(std::exchange(offset_, offset_ + bytes.size()), bytes);
}

Status IncomingFile::Commit() {
  RETURN_IF_ERROR(file_->Sync());
  if (!temporary_->exists())
    return {StatusCode::kAborted, "another process has removed or replaced " + temporary_path()};
  RETURN_IF_ERROR(disk_->Rename(temporary_->path().filename(), path_.filename()));
  return disk_->SyncDirectory("");
}

}  // namespace quorate::cli
