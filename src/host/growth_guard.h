// GrowthGuard refuses a command before it is proposed if the group lacks the quota, the memory or the disk space for
// it.
//
// Problem: all replicas hold the same data, so they would run out of memory or disk space together. A node without
// memory is killed again at each start, and a node without disk space cannot even record a deletion.
//
// Check asks in this order, and the first refusal counts. coord::KindRules says how each kind of command is refused.
//  1. Memory and disk. A node that is short of either is full for the spaces that use more than their share
//     (spaces/health/capacity_monitor.h). A command that adds data is refused while some voter is full for this space,
//     and no majority of the voters is both reachable and not full. Logins and the ledger of transactions with
//     databases are exempt, because clients need them to read and to delete. So are the first leases and sessions.
//  2. Working memory. Applying the command must not need more memory than this node has left.
//  3. The quota for the stored outcomes of transactions across spaces.
//  4. The quota for data. As in etcd, the member that reaches it raises the alarm NOSPACE.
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

  struct Verdict {
    Status refusal;
    bool raises_alarm = false;
    bool uses_quota = false;
  };

  // A `quota_bytes` of zero means no quota.
  Verdict Check(const coord::CommandBody& body, const consensus::Membership& members, coord::Machine& machine,
                std::uint64_t quota_bytes) const;
  // Fails while the space of `machine` may not grow.
  Status CheckVoters(const consensus::Membership& members, const coord::Machine& machine) const;

  static bool ReachesQuota(const coord::Machine& machine, std::uint64_t added_bytes, std::uint64_t quota_bytes);
  // Compacted history counts until it has been removed. An alarm raised meanwhile would outlast its cause.
  static bool IsShrinking(const coord::Machine& machine);

 private:
  Status CheckWorkingMemory(const coord::CommandBody& body, coord::Machine& machine) const;

  const std::shared_ptr<const std::atomic<std::uint64_t>> memory_left_bytes_;
  CapacityOf capacity_of_;
};

}  // namespace quorate::host
