#include "cli/consul_compat/switching/hand_over.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <fstream>
#include <sstream>

#include "env/posix/posix_disk.h"
#include "node/directory/data_archive.h"
#include "node/directory/foreign_data.h"
#include "node/process/lock_out.h"

namespace quorate::cli::consul {
namespace {

constexpr char kCommittedFolder[] = "prepared.done";

struct flock WholeFileLock() {
  struct flock lock {};
  lock.l_type = F_WRLCK;
  lock.l_whence = SEEK_SET;
  return lock;
}

// A line of /proc/locks looks like "1: FLOCK ADVISORY WRITE 4711 08:01:1234 0 EOF". Some file systems show another
// device there than stat() does, so the program's name is compared instead.
std::optional<pid_t> FindConsulWithLock(const std::string& path) {
  struct stat file {};
  if (::stat(path.c_str(), &file) != 0) return std::nullopt;

  std::ifstream locks("/proc/locks");
  for (std::string line; std::getline(locks, line);) {
    std::string number, kind, mode, access, inode, program;
    pid_t holder = 0;
    std::istringstream(line) >> number >> kind >> mode >> access >> holder >> inode;
    if (kind != "FLOCK" || holder <= 0 || !inode.ends_with(":" + std::to_string(file.st_ino))) continue;
    std::ifstream("/proc/" + std::to_string(holder) + "/comm") >> program;
    if (program.starts_with("consul")) return holder;
  }
  return std::nullopt;
}

Status LockConsulOut(const std::string& data_dir) {
  RETURN_IF_ERROR(server::LockOut(data_dir + "/" + server::kConsulRaftFolder, "Consul"));
  return server::RecordLockOut(data_dir);
}

}  // namespace

Result<std::unique_ptr<PresenceLock>> PresenceLock::Acquire(const std::string& path) {
  const int descriptor = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, S_IRUSR | S_IWUSR);
  if (descriptor < 0) return env::FileFailure(path, "cannot open", errno);
  std::unique_ptr<PresenceLock> held(new PresenceLock(descriptor));
  struct flock lock = WholeFileLock();
  if (::fcntl(descriptor, F_OFD_SETLK, &lock) != 0)
    return Status::FailedPrecondition(path + " is held by another process");
  return held;
}

bool PresenceLock::IsHeld(const std::string& path) {
  const PresenceLock file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  struct flock lock = WholeFileLock();
  return ::fcntl(file.descriptor_, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

PresenceLock::~PresenceLock() {
  if (descriptor_ >= 0) ::close(descriptor_);
}

std::optional<pid_t> FindConsulServer(const std::string& data_dir) {
  const std::string folder = data_dir + "/" + server::kConsulRaftFolder;
  return FindConsulWithLock(folder + "/raft.db").or_else([&] {
    return FindConsulWithLock(folder + "/wal/wal-meta.db");
  });
}

Status CommitHandOver(env::Disk& disk) {
  RETURN_IF_ERROR(disk.Rename(kPreparedFolder, kCommittedFolder));
  return disk.SyncDirectory("");
}

bool IsHandOverPending(const env::Disk& disk) {
  return disk.Exists(kCommittedFolder) || disk.Exists(server::kRecoveryFolder);
}

// The recovery also moves the files of an earlier switch aside.
Status FinishHandOver(env::Disk& disk, const std::string& data_dir) {
  if (disk.Exists(kCommittedFolder)) {
    RETURN_IF_ERROR(LockConsulOut(data_dir));
    RETURN_IF_ERROR(disk.CreateDirectory(server::kRecoveryFolder));
    RETURN_IF_ERROR(disk.SyncDirectory(""));
    RETURN_IF_ERROR(disk.Rename(kCommittedFolder, server::kRecoveredDirectory));
  }
  return server::FinishRecovery(disk).status();
}

Status AbandonConsulsData(env::Disk& disk, const std::string& data_dir) {
  constexpr char kMemberFile[] = "cluster";
  RETURN_IF_ERROR(disk.Exists(kMemberFile) ? server::BeginArchive(disk, kMemberFile).status()
                                           : server::CreateEmptyArchive(disk));
  RETURN_IF_ERROR(server::FinishArchive(disk, kMemberFile).status());
  return LockConsulOut(data_dir);
}

}  // namespace quorate::cli::consul
