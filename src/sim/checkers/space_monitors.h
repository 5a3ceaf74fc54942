// SpaceMonitors keeps a Monitor for every space that has existed in a run, so that all checkers run on each space. It
// also implements the `placement` checker:
// - A dropped replica never starts again under the same id.
// - No replica of a serving space is dropped while it is a voter, and a voter is never replaced by a replica that has
//   no state yet.
// - A space never has fewer voters than its initial number or the lowest count it has requested.
// - Generations never decrease, in the space table or in a desired config, and two placements never share a generation.
//
// The system group's Monitor owns this object and receives all violations. Not thread-safe.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>

#include "coord/space/types.h"
#include "sim/checkers/monitor.h"

namespace quorate::sim {

class SpaceMonitors {
 public:
  struct MonitoredSpace {
    coord::Space row;  // The latest row in the space table.
    std::unique_ptr<Monitor> monitor;
    bool listed = true;  // False once the space is removed from the table.
    std::size_t min_replicas = 0;
    std::uint64_t config_generation = 0;
    std::set<ReplicaId> dropped = {}, loaded = {};
    std::vector<ReplicaId> voters = {};  // As of the last applied entry.
    bool serving() const { return listed && row.phase == coord::Space::Phase::kServing; }
  };

  SpaceMonitors(TraceHash& trace, Monitor& system_group) : trace_(trace), system_group_(system_group) {}

  // If set, this runs for every entry that any replica applies, and Model checks only the system group.
  std::function<void(GroupId, ReplicaId replica, const consensus::Entry&, const coord::Machine&,
                     const coord::CommandOutcome&)>
      on_applied;

  const std::map<GroupId, MonitoredSpace>& all() const { return spaces_; }
  Monitor& MonitorFor(GroupId group) {
    return group == coord::kSystemGroup ? system_group_ : *spaces_.at(group).monitor;
  }

  void OnFirstApplied(GroupId group, const coord::Machine& machine);  // Called when the first replica applies an entry.
  // Passes a space's consensus message to that space's Monitor. Returns false if the frame belongs to the system group.
  bool OnSent(ReplicaId from, ReplicaId to, const Bytes& frame);
  void OnReplicaStarted(GroupId group, ReplicaId replica);
  // Records that the replica has state.
  void OnReplicaLoaded(GroupId group, ReplicaId replica) { spaces_.at(group).loaded.insert(replica); }
  void OnReplicaDropped(GroupId group, ReplicaId replica);

 private:
  void OnTable(const coord::SpaceTable& table);

  TraceHash& trace_;
  Monitor& system_group_;
  std::map<GroupId, MonitoredSpace> spaces_;
};

}  // namespace quorate::sim
