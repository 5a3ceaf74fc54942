// MemoryBrake pauses the local replicas that would make this node run out of memory.
//
// Problem: host::GrowthGuard admits growth while a majority of the voters has memory. A node with less memory than the
// others would apply that growth until it is killed, and would be killed again after each start.
//
// Rule: when the node begins to lack memory, the brake notes the size of each group. A group that has since grown by
// more than its share of an allowance is paused (replica::Group::PauseApplying), on one of two conditions:
//  - The group does not need this replica: a majority of the voters has memory and working disks, and is connected.
//  - Memory is critical, and some other reachable voter has memory. The group may then lose its quorum, but it would
//    also lose it if this node were killed.
// So a lone node never pauses, nor does a cluster whose nodes are all full, and a space that does not grow is served.
// The replica resumes as soon as the rule no longer holds.
//
// A paused replica would never reach a later deletion in the log. So the brake polls the size of the leader's state. If
// that size would not have paused the replica, and fits twice into the free memory, the replica skips its backlog by
// means of a snapshot.
//
// A snapshot is recorded in the log before it is loaded, so one that cannot fit would kill the node at every start. A
// replica therefore refuses a large snapshot until the brake has approved it. If the leader's state and the other
// groups together exceed the node's threshold, the brake pauses the replica instead. While no other voter has memory,
// the limit takes the place of the threshold, so that the full nodes of one cluster can restore each other. The size of
// a leader of version 0.9.0 is unknown, so its snapshots are approved, and no backlog is skipped.
//
// Why it is safe: a paused replica is only a slow one. It still votes, and acknowledges only what it has synced.
//
// Runs on the main thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/lifetime_guard.h"
#include "base/limits/capacity.h"
#include "spaces/replicas/replica_set.h"

namespace quorate::spaces {

// What the rule knows about one group. The sizes are ReplicaReport::resident_bytes.
struct BrakeFacts {
  MemoryUse memory;
  std::size_t groups = 1;  // On this node.
  std::uint64_t other_groups_bytes = 0;
  std::uint64_t local_bytes = 0;
  std::optional<std::uint64_t> baseline_bytes = {};  // Set while the node lacks memory: the size when that began.
  std::optional<std::uint64_t> leader_bytes = {};    // Unset until the leader has answered. Zero if it does not say.
  bool needs_snapshot_approval = false;
  std::size_t other_voters_with_memory = 0;  // Counts only those that are reachable.
  bool is_spare = false;                     // The other voters can commit without this replica.
};

struct BrakeDecision {
  bool pauses = false;
  bool skips_backlog = false;
  bool approves_snapshot = false;
  friend bool operator==(const BrakeDecision&, const BrakeDecision&) = default;
};

BrakeDecision DecideBrake(const BrakeFacts& facts);

class MemoryBrake {
 public:
  MemoryBrake(SpaceContext& context, ReplicaSet& replicas) : context_(context), replicas_(replicas) {}

  void Tick(const MemoryUse& memory, bool lacks_memory);  // Call about every 100 ms.
  std::size_t paused_groups() const;

 private:
  struct GroupState {
    ReplicaId replica;  // A group can get a new replica on the same node.
    std::optional<std::uint64_t> baseline_bytes = {};
    std::optional<std::uint64_t> leader_bytes = {};
    std::uint64_t next_poll_ns = 0;
    BrakeDecision decision = {};  // The last one that the replica was told.
  };
  struct LocalGroup {
    GroupId group;
    ReplicaId replica;
    std::uint64_t bytes = 0;
  };

  bool NeedsSnapshotApproval(GroupId group) const;
  bool AnyNeedsSnapshotApproval() const;
  std::vector<LocalGroup> LocalGroups() const;
  void CountVoters(GroupId group, BrakeFacts* facts) const;
  bool CanAcknowledge(coord::NodeTag peer) const;
  bool HasMemory(coord::NodeTag peer) const;  // False if the peer is not reachable.
  void Apply(GroupId group, const BrakeDecision& decision, GroupState* state);
  void PollLeader(GroupId group, GroupState* state);

  SpaceContext& context_;
  ReplicaSet& replicas_;
  std::map<GroupId, GroupState> groups_;  // Empty while the brake has nothing to do.
  std::uint64_t ticks_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces
