// DatabaseLock: keeps an etcd off its database file while that is read, with the lock that etcd itself takes. Nothing
// is written for it.
//
// Used by EtcdDirectory and restore.cc. Thread rule: one thread; the lock lives as long as the object.
#pragma once

#include <string>
#include <utility>

#include "base/result.h"

namespace quorate::server::etcd_file {

class DatabaseLock {
 public:
  // FAILED_PRECONDITION: an etcd runs on it. A file that is not there, or that cannot be locked where it is, is fine.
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
