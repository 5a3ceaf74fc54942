// LeaderPlacer moves the leadership of each group that this node leads to a node that ranks better (LeaderRank): one in
// a zone that the space prefers, or any other voter if this node is a tie-breaker. Elections know nothing of zones, so
// this works for every consensus protocol.
//
// A transfer delays writes for a round trip or two, and for an election timeout if its target fails. So it starts only
// when all of these hold:
//  - This node has led, and the target has been healthy on one link, for two seconds. That time doubles with each
//    recent transfer of the group, so a node that keeps failing gets the leadership ever more rarely. A tie-breaker
//    may be too small to lead, so it waits only until the target has been healthy for one second.
//  - The target reaches a majority, and every voter that this node reaches. A tie-breaker requires only the majority.
//  - The target has just reported that it serves the group, and has applied what this node had applied half a
//    second earlier.
//
// Runs on the main thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/lifetime_guard.h"
#include "spaces/placement/replica_repairer.h"
#include "spaces/replicas/replica_set.h"

namespace quorate::spaces {

class LeaderPlacer {
 public:
  LeaderPlacer(SpaceContext& context, ReplicaSet& replicas, const ReplicaRepairer& repairer)
      : context_(context), replicas_(replicas), repairer_(repairer) {}

  void Tick();  // Call about every 100 ms.
  // Counts the transfers that were started.
  std::uint64_t transfers() const { return transfers_; }
  // Counts the groups that this node leads although another node ranks better.
  std::size_t misplaced() const { return misplaced_; }

 private:
  struct GroupState {
    std::vector<NodeId> better_nodes;  // Best first.
    std::vector<ReplicaId> voters;
    std::optional<std::uint64_t> leading_since_ns;
    std::optional<LogIndex> applied_at_last_attempt;
    std::uint64_t next_attempt_ns = 0;
    std::uint64_t last_transfer_ns = 0;
    unsigned recent_transfers = 0;
  };
  struct Contact {
    LinkId link;
    std::uint64_t since_ns = 0;
  };

  void ReadTables();
  void RankNodes(GroupId group, const std::vector<ReplicaId>& voters, const std::vector<std::string>& leader_zones,
                 const Nodes& nodes);
  void TrackContacts();
  std::optional<LogIndex> AppliedIfLeading(GroupId group) const;
  bool IsWellConnected(NodeId node, const GroupState& state) const;
  std::vector<NodeId> StableTargets(GroupState& state) const;
  void TransferToFirstReady(GroupId group, const std::vector<NodeId>& targets, LogIndex applied,
                            const std::vector<ReplicaReport>& reports);

  SpaceContext& context_;
  ReplicaSet& replicas_;
  const ReplicaRepairer& repairer_;
  std::pair<std::uint64_t, std::uint64_t> tables_read_at_;  // The change counts of the space and member tables.
  bool is_tie_breaker_ = false;
  std::map<GroupId, GroupState> groups_;  // Those in which another voter ranks better than this node.
  std::map<NodeId, Contact> contacts_;    // The healthy peers.
  std::uint64_t transfers_ = 0;
  std::size_t misplaced_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces
