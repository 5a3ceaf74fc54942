// ReplayMachine is a host::OfflineMachine whose rows are in a RocksDB directory of its own. Not thread-safe.
#pragma once

#include <memory>
#include <string>

#include "base/result.h"
#include "env/posix/asio_executor.h"
#include "host/offline_machine.h"
#include "replica/snapshot_file.h"

namespace quorate::server {

class ReplayMachine final : public host::OfflineMachine {
 public:
  // `directory` is for what does not fit into memory; it is the caller's to remove.
  static Result<std::unique_ptr<ReplayMachine>> Open(const std::string& directory, GroupId group = GroupId(1));
  // Opens another group in the same directory.
  Result<std::unique_ptr<ReplayMachine>> Beside(GroupId group) const { return OpenIn(files_, group); }

 private:
  struct Files;
  ReplayMachine(host::OfflineMachine machine, std::shared_ptr<Files> files)
      : OfflineMachine(std::move(machine)), files_(std::move(files)) {}
  static Result<std::unique_ptr<ReplayMachine>> OpenIn(const std::shared_ptr<Files>& files, GroupId group);

  const std::shared_ptr<Files> files_;
};

}  // namespace quorate::server
