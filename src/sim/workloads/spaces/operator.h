// Operator: creates spaces of any protocol until there are enough, and at any node moves copies and leaders, changes
// their number, empties nodes and deletes spaces. One that has lost its majority for good it deletes by force.
// A voter counts as lost if its node was removed, or if its keyspace is damaged and no voter can send it a snapshot.
//
// Owned by Tenants. Thread rule: one thread.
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
    std::uint64_t spaces = 0;  // named s1, s2, ...
    bool deletes = true;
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
