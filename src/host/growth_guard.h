// GrowthGuard refuses a command before it is proposed if the group's voters lack the memory or the disk space for it.
//
// Problem: all replicas hold the same data, so they would run out of memory or disk space together. A node without
// memory is killed again at each start, and a node without disk space cannot even record a deletion.
//
// Rule: a command that adds data is refused while some voter is full, and no majority of the voters is both reachable
// and not full (spaces/health/capacity_monitor.h). Leases, sessions, logins and the ledger of transactions with
// databases are exempt, because clients need them to read and to delete. A single command is also refused if applying
// it would need more memory than this node has left.
//
// Only the proposer decides, so apply never depends on a node's resources. Runs on the group's executor.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "base/ids.h"
#include "base/result.h"
#include "consensus/core.h"
#include "coord/machine.h"
#include "host/peers/peer_status.h"

namespace quorate::host {

class GrowthGuard {
 public:
  using CapacityOf = std::function<NodeCapacity(ReplicaId)>;

  // See HostOptions::memory_left_bytes.
  explicit GrowthGuard(std::shared_ptr<const std::atomic<std::uint64_t>> memory_left_bytes)
      : memory_left_bytes_(std::move(memory_left_bytes)) {}

  void SetCapacities(CapacityOf capacity_of) { capacity_of_ = std::move(capacity_of); }  // Null if no node is full.

  Status Check(const coord::CommandBody& body, const consensus::Membership& members, coord::Machine& machine) const;
  Status CheckVoters(const consensus::Membership& members) const;  // Fails while growth is refused.

 private:
  const std::shared_ptr<const std::atomic<std::uint64_t>> memory_left_bytes_;
  CapacityOf capacity_of_;
};

}  // namespace quorate::host
