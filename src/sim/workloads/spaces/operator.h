// Operator simulates an administrator of spaces. It keeps the requested number of spaces in existence, each with a
// random consensus protocol. Through random nodes, it moves replicas and leaders, changes replica counts, drains nodes
// and deletes spaces.
//
// It force-deletes a space that has permanently lost its majority. A voter counts as lost if its node was removed, or
// if its keyspace is damaged and no voter can send it a snapshot. Not thread-safe.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "sim/checkers/space_monitors.h"
#include "sim/world/cluster.h"

namespace quorate::spaces {
class SpaceAdmin;
}

namespace quorate::sim {

class Operator {
 public:
  struct Options {
    std::uint64_t spaces = 0;  // The spaces are named s1, s2, ...
    bool deletes = true;       // Whether to delete spaces at random.
  };
  Operator(std::uint64_t seed, Options options, Cluster& cluster)
      : options_(options), cluster_(cluster), random_(SeededRandom::ForPurpose(seed, "operator")) {}

  void Start() { ScheduleNextStep(); }
  // Ends the random changes. The operator still deletes lost spaces, and moves replicas off the nodes in `leaving`,
  // because a running node cannot leave the cluster while a space has no majority without it.
  void Stop(std::vector<ReplicaId> leaving = {}) {
    stopped_ = true;
    leaving_ = std::move(leaving);
  }
  // Returns whether the space has permanently lost its majority.
  bool IsLost(const SpaceMonitors::MonitoredSpace& space) const;

 private:
  bool LacksMajority(const SpaceMonitors::MonitoredSpace& space, bool count_damaged) const;
  void ScheduleNextStep();
  void DoRandomAction(spaces::SpaceAdmin& admin);
  void ChangeSpace(spaces::SpaceAdmin& admin, const coord::Space& space);
  void MoveOffLeavingNodes(spaces::SpaceAdmin& admin, const coord::Space& space);
  std::uint32_t DrawReplicaCount();

  const Options options_;
  Cluster& cluster_;
  SeededRandom random_;
  bool stopped_ = false;
  std::vector<ReplicaId> leaving_;
  std::map<GroupId, std::uint64_t> stuck_since_ns_;  // Spaces that lack a majority if damaged voters count.
};

}  // namespace quorate::sim
