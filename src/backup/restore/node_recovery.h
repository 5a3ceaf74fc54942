// NodeRecovery rebuilds the groups of a stopped member in temporary state machines, from its keyspace, its snapshots
// and its log. It only reads the member's files. The methods block. Not thread-safe.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "backup/restore/recover.h"
#include "env/disk.h"
#include "wal/archive.h"

namespace quorate::server {

using CommittedIndexes = std::map<GroupId, LogIndex>;

// Sets the position, revision and hash in the header of `state` to those of `machine`.
void DescribeState(const coord::Machine& machine, SourceState* state);

class NodeRecovery {
 public:
  struct Files {
    env::Disk& disk;
    std::string directory;
    std::optional<CommittedIndexes> committed;
    std::unique_ptr<wal::ArchiveReader> log = nullptr;
    std::map<GroupId, wal::ArchiveRange> ranges = {};
  };

  // The machines are built under `scratch`. If `committed` is set, no later log entry is applied.
  NodeRecovery(env::Disk& disk, std::string directory, std::string scratch,
               std::optional<CommittedIndexes> committed = std::nullopt)
      : files_{disk, std::move(directory), std::move(committed)}, scratch_(std::move(scratch)) {}

  // Loads the system group. Must be called before the other methods.
  Result<SourceState> LoadState(RecoverReport* report);
  host::OfflineMachine& system_group() { return *state_; }
  coord::Machine& machine() { return state_->machine(); }

  // Loads a space, and lets `visit` read or change it. Returns DATA_LOSS if the member has no usable replica.
  Result<SourceState> LoadSpace(GroupId group, const std::function<Status(host::OfflineMachine&)>& visit = nullptr);

 private:
  Files files_;
  const std::string scratch_;
  std::shared_ptr<ReplayMachine> state_;
};

}  // namespace quorate::server
