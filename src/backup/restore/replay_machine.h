// ReplayMachine: a state machine of its own, that a tool fills from a snapshot and drives through a log. Blocking calls
// over the machine's asynchronous ones.
//
// Used by restore.cc and restore_etcd.cc. Thread rule: one thread, which runs the loop inside the calls.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "consensus/core.h"
#include "coord/machine.h"
#include "env/posix/asio_executor.h"
#include "replica/snapshot_file.h"

namespace quorate::server {

class ReplayMachine {
 public:
  // `directory` is for what does not fit into memory; it is the caller's to remove.
  static Result<std::unique_ptr<ReplayMachine>> Open(const std::string& directory, GroupId group = GroupId(1));
  virtual ~ReplayMachine() = default;

  // That of another group in the same directory.
  virtual Result<std::unique_ptr<ReplayMachine>> Beside(GroupId group) const = 0;

  using Visit = std::function<Status(std::vector<replica::SnapshotRow>)>;
  // From the rows of a snapshot, as `walk` gives them.
  virtual Status Install(LogIndex last, std::uint64_t state_hash, const std::function<Status(const Visit&)>& walk) = 0;
  virtual Status Apply(const consensus::Entry& entry) = 0;
  // All rows of the present state, in order, as often as it is called.
  virtual Status Walk(const Visit& visit) = 0;
  virtual coord::Machine& machine() = 0;
};

}  // namespace quorate::server
