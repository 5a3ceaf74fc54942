#include "backup/etcd/etcd_database_lock.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>

namespace quorate::server::etcd_file {

Result<DatabaseLock> DatabaseLock::Acquire(const std::string& path) {
  DatabaseLock lock(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (lock.fd_ >= 0 && flock(lock.fd_, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return Status::FailedPrecondition("etcd is running on " + path +
                                      ": stop it first, or import from the running etcd: quorate import etcd "
                                      "ITS-ENDPOINT --to OURS (host:port each)");
  }
  return lock;
}

DatabaseLock::~DatabaseLock() {
  if (fd_ >= 0) close(fd_);
}

}  // namespace quorate::server::etcd_file
