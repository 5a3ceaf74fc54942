#include "export/staging_directory.h"

#include <fcntl.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <system_error>

#include "toolkit/interrupt.h"

namespace quorate::cli {
namespace {

Status RefuseExisting(const std::filesystem::path& target) {
  std::error_code ignored;
  if (!std::filesystem::exists(std::filesystem::symlink_status(target, ignored))) return Status::Ok();
  return Status::FailedPrecondition(target.string() + " exists already, and an export overwrites nothing");
}

}  // namespace

Status StagedFile::Append(std::string_view bytes) {
  constexpr std::size_t kBufferBytes = 1 << 20;
  if (Interrupted() != 0) return {StatusCode::kCancelled, "interrupted"};
  buffer_ += bytes;
  return buffer_.size() < kBufferBytes ? Status::Ok() : Flush();
}

Status StagedFile::Flush() {
  RETURN_IF_ERROR(file_->Write(written_bytes_, buffer_));
  written_bytes_ += buffer_.size();
  buffer_.clear();
  return Status::Ok();
}

Status StagedFile::Close() {
  RETURN_IF_ERROR(Flush());
  return file_->Sync();
}

Result<std::unique_ptr<StagingDirectory>> StagingDirectory::Create(const std::string& target) {
  std::error_code error;
  std::filesystem::path absolute = std::filesystem::absolute(target, error);
  if (error) return Status::InvalidArgument("cannot write to \"" + target + "\": " + error.message());
  if (!absolute.has_filename()) absolute = absolute.parent_path();  // The name ends with a slash.
  RETURN_IF_ERROR(RefuseExisting(absolute));

  std::string path = absolute.string() + ".part-XXXXXX";
  if (::mkdtemp(path.data()) == nullptr)
    return Status::FailedPrecondition("cannot write in " + absolute.parent_path().string() + ": " +
                                      std::strerror(errno));
  std::unique_ptr<StagingDirectory> staging(new StagingDirectory(absolute, path));
  ASSIGN_OR_RETURN(staging->disk_, env::PosixDisk::Open(path, staging->executor_));
  return staging;
}

StagingDirectory::~StagingDirectory() {
  disk_.reset();
  std::error_code error;
  std::filesystem::remove_all(path_, error);
  if (error) std::fprintf(stderr, "warning: cannot remove %s: %s\n", path_.c_str(), error.message().c_str());
}

Result<StagedFile> StagingDirectory::CreateFile(const std::string& name) {
  ASSIGN_OR_RETURN(std::unique_ptr<env::File> file, disk_->Create(name));
  return StagedFile(std::move(file));
}

Status StagingDirectory::Publish() {
  const std::string result = PathOf(kResult);
  int renamed = ::renameat2(AT_FDCWD, result.c_str(), AT_FDCWD, target_.c_str(), RENAME_NOREPLACE);
  if (renamed != 0 && errno == EINVAL) {  // NFS does not have that flag.
    RETURN_IF_ERROR(RefuseExisting(target_));
    renamed = std::rename(result.c_str(), target_.c_str());
  }
  if (renamed != 0)
    return Status::FailedPrecondition("cannot create " + target_.string() + ": " + std::strerror(errno));

  ASSIGN_OR_RETURN(const std::unique_ptr<env::PosixDisk> parent,
                   env::PosixDisk::Open(target_.parent_path(), executor_));
  return parent->SyncDirectory("");
}

}  // namespace quorate::cli
