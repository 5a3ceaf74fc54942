// DatabaseLock keeps etcd from opening its database file while we read it. It holds a shared flock(2), which conflicts
// with the lock that etcd takes, until the object is destroyed. It writes nothing. Not thread-safe.
#pragma once

#include <string>
#include <utility>

#include "base/result.h"

namespace quorate::server::etcd_file {

class DatabaseLock {
 public:
  // Returns FAILED_PRECONDITION if an etcd has the file open. Succeeds without a lock if the file cannot be opened, or
  // if its file system does not support locks.
  static Result<DatabaseLock> Acquire(const std::string& path);

  DatabaseLock(DatabaseLock&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  DatabaseLock& operator=(DatabaseLock&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~DatabaseLock();

 private:
  explicit DatabaseLock(int fd) : fd_(fd) {}

  int fd_ = -1;
};

}  // namespace quorate::server::etcd_file
