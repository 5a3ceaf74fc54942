// ReplayMachine is a host::OfflineMachine whose rows are in a RocksDB directory of its own. Not thread-safe.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "backup/restore/scratch_directory.h"
#include "base/result.h"
#include "env/posix/asio_executor.h"
#include "host/offline_machine.h"
#include "replica/snapshot_file.h"

namespace quorate::server {

class ReplayMachine final : public host::OfflineMachine {
 public:
  // `directory` is for what does not fit into memory; it is the caller's to remove.
  static Result<std::unique_ptr<ReplayMachine>> Open(const std::string& directory, GroupId group = GroupId(1));
  // Like Open, but a command may read any amount of data, as in etcd.
  static Result<std::unique_ptr<ReplayMachine>> OpenForEtcd(const std::string& directory);
  // Opens another group in the same directory.
  Result<std::unique_ptr<ReplayMachine>> Beside(GroupId group) const { return OpenIn(files_, group); }
  // Makes the state durable, closes the RocksDB, and returns its directory. REQUIRES that no other machine uses it.
  Result<std::string> Close();

 private:
  friend class ReplayStores;
  struct Files;
  ReplayMachine(host::OfflineMachine machine, std::shared_ptr<Files> files)
      : OfflineMachine(std::move(machine)), files_(std::move(files)) {}
  static Result<std::shared_ptr<Files>> OpenFiles(const std::string& directory);
  static Result<std::unique_ptr<ReplayMachine>> OpenIn(const std::shared_ptr<Files>& files, GroupId group);

  const std::shared_ptr<Files> files_;
};

// ReplayStores opens machines below one temporary directory, and lets different groups share a RocksDB. The directory
// is removed when this object and all its machines are gone. Not thread-safe.
class ReplayStores {
 public:
  explicit ReplayStores(std::string scratch) : scratch_(std::make_shared<ScratchDirectory>(std::move(scratch))) {}

  Result<std::unique_ptr<ReplayMachine>> OpenEmpty(GroupId group);
  // Opens `group` in a clone of the directory `keyspace`. All calls for one directory use the same clone.
  Result<std::unique_ptr<ReplayMachine>> OpenInClone(const std::string& keyspace, GroupId group);

 private:
  using Files = std::shared_ptr<ReplayMachine::Files>;

  Result<Files> CreateStore(const std::string& keyspace);  // An empty `keyspace` creates an empty store.

  const std::shared_ptr<const ScratchDirectory> scratch_;
  std::map<std::string, Result<Files>> clones_;
  std::vector<Files> stores_;
  std::map<GroupId, std::size_t> stores_used_;  // A store can hold each group only once.
};

}  // namespace quorate::server
