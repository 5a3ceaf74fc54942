// EtcdDirectory: the data directory of an etcd that does not run: which database its log goes on from, and how far.
//
// Used by restore_etcd. Thread rule: one thread; blocks on the disk. Nothing in the directory is ever written, and no
// etcd can start on it meanwhile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "backup/etcd/etcd_database_lock.h"
#include "backup/etcd/etcd_log.h"
#include "base/result.h"
#include "coord/cluster/types.h"

namespace quorate::server::etcd_file {

class EtcdDirectory {
 public:
  // Reads its log. `log_directory`: where that is, for an etcd with --wal-dir; empty: where it is without.
  static Result<std::unique_ptr<EtcdDirectory>> Open(const std::string& path, const std::string& log_directory);

  const std::string& path() const { return path_; }
  const std::string& database() const { return database_; }  // the file
  std::uint64_t applied() const { return applied_; }         // the last entry that the database has
  std::size_t voters() const { return voters_; }             // of that cluster; 0: not known
  const std::vector<coord::Alarm>& alarms() const { return alarms_; }
  LogEnd end() const;
  EtcdLog& log() { return *log_; }

 private:
  EtcdDirectory(std::string path, DatabaseLock lock) : path_(std::move(path)), lock_(std::move(lock)) {}
  Status ReadDatabase(const std::string& file);

  const std::string path_;
  const DatabaseLock lock_;
  std::unique_ptr<EtcdLog> log_;
  std::string database_;
  std::uint64_t applied_ = 0;
  std::size_t voters_ = 0;
  std::vector<coord::Alarm> alarms_;
};

}  // namespace quorate::server::etcd_file
