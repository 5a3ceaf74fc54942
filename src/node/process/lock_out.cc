#include "node/process/lock_out.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <system_error>

#include "base/log.h"

namespace quorate::server {
namespace {

constexpr char kLockOutRecord[] = "locked-out";

Status CannotChange(const std::filesystem::path& path) {
  return Status::Internal(path.string() + ": " + std::generic_category().message(errno));
}

// `flags` are those of open(). Writes `text` first, if there is any.
Status SyncPath(const std::filesystem::path& path, int flags, const std::string& text = {}) {
  constexpr mode_t kReadableByAll = 0644;
  const int descriptor = ::open(path.c_str(), flags | O_CLOEXEC, kReadableByAll);
  if (descriptor < 0) return CannotChange(path);
  errno = ENOSPC;  // A short write sets no error.
  const bool written = text.empty() || ::write(descriptor, text.data(), text.size()) == std::ssize(text);
  Status status = written && ::fsync(descriptor) == 0 ? Status::Ok() : CannotChange(path);
  ::close(descriptor);
  return status;
}

Status WriteLockOutFile(const std::filesystem::path& path, const std::string& server, const std::string& name) {
  const std::string text =
      "Quorate has replaced " + server + " here. This file keeps " + server +
      " from serving outdated or empty data.\n" +
      "To go back with all writes, use `quorate export`, stop Quorate on all servers, and remove this file.\n" +
      "To go back to the time of the switch instead, and lose all later writes, also rename " + name +
      kLockedOutSuffix + " to " + name + ".\n" +
      "Either way, Quorate's files here are then outdated, and it refuses to start with them.\n";
  return SyncPath(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW, text);
}

// After a way back and a second switch, the name `aside` is taken. It must go to the newest data, because the unlock
// instructions and the import use it.
Status RenameOlderFolder(const std::filesystem::path& aside) {
  std::error_code ignored;
  if (!std::filesystem::is_directory(aside, ignored)) return Status::Ok();

  int number = 1;
  const auto numbered = [&] { return aside.string() + "-" + std::to_string(number); };
  while (std::filesystem::exists(numbered(), ignored)) ++number;
  return std::rename(aside.c_str(), numbered().c_str()) == 0 ? Status::Ok() : CannotChange(aside);
}

}  // namespace

bool IsLockedOut(const std::filesystem::path& folder) {
  std::error_code ignored;
  return std::filesystem::is_regular_file(folder, ignored);
}

// The kernel refuses a read lease on such a file. It grants leases only to the file's owner and root.
bool IsOpenForWriting(const std::filesystem::path& file) {
  // These file systems may refuse a lease even if no process has the file open for writing.
  constexpr std::int64_t kNetworkFileSystems[] = {NFS_SUPER_MAGIC, CIFS_SUPER_MAGIC, SMB2_SUPER_MAGIC};
  const int descriptor = ::open(file.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  if (descriptor < 0) return false;

  struct statfs system {};
  const bool remote = ::fstatfs(descriptor, &system) == 0 && std::ranges::contains(kNetworkFileSystems, system.f_type);
  ::fcntl(descriptor, F_SETSIG, SIGURG);  // If a writer comes meanwhile, the default signal would end this process.
  const bool has_writer = !remote && ::fcntl(descriptor, F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN;
  ::close(descriptor);
  return has_writer;
}

bool IsBeingWritten(const std::filesystem::path& folder) {
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    if (IsOpenForWriting(at->path())) return true;
  }
  return false;
}

Status LockOut(const std::filesystem::path& folder, const std::string& server) {
  if (IsLockedOut(folder)) return Status::Ok();

  // The file is first written under the name that the folder will have.
  const std::filesystem::path aside = folder.string() + kLockedOutSuffix;
  RETURN_IF_ERROR(RenameOlderFolder(aside));
  RETURN_IF_ERROR(WriteLockOutFile(aside, server, folder.filename()));
  std::error_code ignored;
  const bool has_folder = std::filesystem::exists(std::filesystem::symlink_status(folder, ignored));
  int renamed = ::renameat2(AT_FDCWD, aside.c_str(), AT_FDCWD, folder.c_str(), has_folder ? RENAME_EXCHANGE : 0);
  if (renamed != 0 && errno == EINVAL) {  // NFS cannot exchange names.
    renamed = ::unlink(aside.c_str()) == 0 ? std::rename(folder.c_str(), aside.c_str()) : -1;
    if (renamed == 0) RETURN_IF_ERROR(WriteLockOutFile(folder, server, folder.filename()));
  }
  if (renamed != 0) {
    Status failure = CannotChange(folder);
    ::unlink(aside.c_str());
    return failure;
  }

  if (has_folder) LogInfo(server + " can no longer start here. Its files are now in " + aside.string());
  return SyncPath(std::filesystem::absolute(folder, ignored).parent_path(), O_RDONLY | O_DIRECTORY);
}

bool HasRecordedLockOut(const std::filesystem::path& data_dir) {
  std::error_code ignored;
  return std::filesystem::exists(data_dir / kLockOutRecord, ignored);
}

Status RecordLockOut(const std::filesystem::path& data_dir) {
  if (HasRecordedLockOut(data_dir)) return Status::Ok();
  RETURN_IF_ERROR(SyncPath(data_dir / kLockOutRecord, O_WRONLY | O_CREAT | O_NOFOLLOW));
  return SyncPath(data_dir, O_RDONLY | O_DIRECTORY);
}

Status RefuseAfterWayBack(const std::filesystem::path& data_dir, const std::filesystem::path& folder,
                          const std::string& server) {
  if (!HasRecordedLockOut(data_dir)) return Status::Ok();
  return Status::FailedPrecondition(folder.string() + " holds " + server + "'s data again, so this member's data in " +
                                    data_dir.string() +
                                    " may be outdated. To switch again, move the member's data away. If " + server +
                                    " has had no writes since, move " + folder.string() + " away instead");
}

}  // namespace quorate::server
