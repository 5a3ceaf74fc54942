#include "node/directory/log_location.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <string>

#include "base/log.h"
#include "env/posix/posix_disk.h"
#include "node/directory/start_reserve.h"

namespace quorate::server {
namespace {

namespace fs = std::filesystem;

bool IsWithin(const fs::path& path, const fs::path& folder) {
  const fs::path relative = path.lexically_relative(folder);
  return !relative.empty() && *relative.begin() != "..";
}

Status SyncPath(const fs::path& path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  const int error = fd < 0 || ::fsync(fd) != 0 ? errno : 0;
  if (fd >= 0) ::close(fd);
  return error == 0 ? Status::Ok() : env::FileFailure(path, "cannot sync", error);
}

// Atomically replaces `link`, which may be absent or a folder, by a link to `target`.
Status ReplaceByLink(const fs::path& link, const fs::path& target) {
  const fs::path temporary = link.string() + ".link";
  fs::remove_all(temporary);
  fs::create_directory_symlink(target, temporary);
  const unsigned flags = fs::exists(fs::symlink_status(link)) ? RENAME_EXCHANGE : 0;
  if (::renameat2(AT_FDCWD, temporary.c_str(), AT_FDCWD, link.c_str(), flags) != 0)
    return env::FileFailure(link, "cannot replace", errno);
  RETURN_IF_ERROR(SyncPath(link.parent_path()));
  fs::remove_all(temporary);
  return Status::Ok();
}

Status MoveLog(const fs::path& log, const fs::path& wal_dir) {
  fs::create_directories(wal_dir);
  std::string folder = wal_dir / "quorate-XXXXXX";
  if (::mkdtemp(folder.data()) == nullptr) return env::FileFailure(wal_dir, "cannot make a folder", errno);
  const fs::path target = fs::path(folder) / "wal";
  fs::create_directory(target);
  if (fs::exists(log)) fs::copy(log, target, fs::copy_options::recursive);
  for (const fs::directory_entry& entry : fs::recursive_directory_iterator(folder)) RETURN_IF_ERROR(SyncPath(entry));
  for (const fs::path& parent : {fs::path(folder), wal_dir, wal_dir.parent_path()}) RETURN_IF_ERROR(SyncPath(parent));
  return ReplaceByLink(log, target);
}

// Throws fs::filesystem_error.
Status UpdateLogLink(const ServeConfig& config, bool was_started) {
  const fs::path data_dir = fs::canonical(config.data_dir);
  const fs::path log = data_dir / "wal";
  const fs::path wal_dir = config.wal_dir.empty() ? log : fs::weakly_canonical(fs::absolute(config.wal_dir));
  if (fs::is_symlink(log) && !fs::exists(log)) {
    const fs::path lost = fs::read_symlink(log);
    const fs::path moved = wal_dir / lost.parent_path().filename() / "wal";
    if (!config.wal_dir.empty() && fs::exists(moved)) return ReplaceByLink(log, moved);
    return Status::FailedPrecondition("the log " + lost.string() + " is missing: mount its disk. If you have moved " +
                                      lost.parent_path().string() + ", set --wal-dir to the folder that now holds it");
  }
  // Scripts often spell out the default location.
  if (config.wal_dir.empty() || IsWithin(wal_dir, data_dir / "member")) return Status::Ok();
  const fs::path present = fs::weakly_canonical(log);
  if (wal_dir != data_dir && !IsWithin(present, wal_dir)) {
    if (!was_started) return MoveLog(log, wal_dir);
    LogWarn("--wal-dir has no effect, because this member already has its log in " + present.string());
  }
  return Status::Ok();
}

}  // namespace

Status PlaceLog(env::Disk& disk, const ServeConfig& config) {
  try {
    RETURN_IF_ERROR(UpdateLogLink(config, disk.Exists("starts")));
  } catch (const fs::filesystem_error& error) {
    return Status::Unavailable(std::string("--wal-dir: ") + error.what());
  }
  std::error_code ignored;
  const fs::path target = fs::read_symlink(fs::path(config.data_dir) / "wal", ignored);
  if (!target.parent_path().filename().string().starts_with("quorate-")) return Status::Ok();
  RETURN_IF_ERROR(disk.Lock("wal/../lock"));
  ReleaseStartReserveOfLinkedLog(disk);
  return Status::Ok();
}

}  // namespace quorate::server
