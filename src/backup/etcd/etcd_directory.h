// EtcdDirectory reads the data directory of a stopped etcd. It opens the log, and finds the database file that the log
// continues from.
//
// It never writes to the directory, and it locks the database so that no etcd can start meanwhile. The methods block on
// disk I/O. Not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "backup/etcd/etcd_database_lock.h"
#include "backup/etcd/etcd_log.h"
#include "backup/etcd/etcd_membership.h"
#include "base/result.h"
#include "coord/cluster/types.h"
#include "store/record.h"

namespace quorate::server::etcd_file {

class EtcdDirectory {
 public:
  // Reads the whole log. `log_directory` is etcd's --wal-dir, or empty for the default location. Returns NOT_FOUND if
  // the log or the database is missing, and DATA_LOSS if there is a gap between them.
  static Result<std::unique_ptr<EtcdDirectory>> Open(const std::string& path, const std::string& log_directory);

  const std::string& path() const { return path_; }
  const std::string& database() const { return database_; }  // The path of the database file.
  std::uint64_t applied() const { return applied_; }         // The last entry applied to the database.
  const Result<EtcdMembership>& membership() const { return membership_; }
  const std::vector<coord::Alarm>& alarms() const { return alarms_; }
  LogEnd end() const;
  LogEnd committed() const;  // The last entry that is known to be committed. Its term is zero if unknown.
  // Returns text such as `revision 7, which wrote "key"`. Without a record in the database, it names no key.
  std::string DescribeRecord(store::RecordKey at) const;
  Status RequireNoVersion2Keys(const std::string& how_to_accept) const;  // See etcd_membership.h.
  EtcdLog& log() const { return *log_; }

 private:
  EtcdDirectory(std::string path, DatabaseLock lock) : path_(std::move(path)), lock_(std::move(lock)) {}
  Status ReadDatabase(const std::string& file);

  const std::string path_;
  const DatabaseLock lock_;
  std::unique_ptr<EtcdLog> log_;
  std::string database_;
  std::uint64_t applied_ = 0;
  Result<EtcdMembership> membership_ = EtcdMembership();
  std::vector<coord::Alarm> alarms_;
};

}  // namespace quorate::server::etcd_file
