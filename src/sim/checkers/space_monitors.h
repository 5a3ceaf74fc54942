// SpaceMonitors: a Monitor for each space that there ever was, so that every checker runs for each; and the checker
// `placement`:
//  - a copy that has ended never begins again, and a new one begins empty;
//  - no copy is dropped while it votes, and a space never has fewer voters than it ever asked for;
//  - no generation falls, in the table or in a charter, and none is used for two placements.
//
// Owned by group 1's Monitor, to which all report. Thread rule: one thread.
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
    coord::Space row;  // the newest
    std::unique_ptr<Monitor> monitor;
    bool listed = true;  // in the table
    std::size_t min_replicas = 0;
    std::uint64_t config_generation = 0;
    std::set<ReplicaId> dropped = {}, loaded = {};
    std::vector<ReplicaId> voters = {};  // as of the last entry
    bool serving() const { return listed && row.phase == coord::Space::Phase::kServing; }
  };

  SpaceMonitors(TraceHash& trace, Monitor& system_group) : trace_(trace), system_group_(system_group) {}

  // Where there is one, it sees what all groups apply, and sim/model sees the system group only.
  std::function<void(GroupId, ReplicaId replica, const consensus::Entry&, const coord::Machine&,
                     const coord::CommandOutcome&)>
      on_applied;

  const std::map<GroupId, MonitoredSpace>& all() const { return spaces_; }
  Monitor& MonitorFor(GroupId group) {
    return group == coord::kSystemGroup ? system_group_ : *spaces_.at(group).monitor;
  }

  void OnFirstApplied(GroupId group, const coord::Machine& machine);  // an entry, by any member
  bool OnSent(ReplicaId from, ReplicaId to, const Bytes& frame);      // false: it is group 1's
  void OnReplicaStarted(GroupId group, ReplicaId replica);
  void OnReplicaLoaded(GroupId group, ReplicaId replica) {
    spaces_.at(group).loaded.insert(replica);
  }  // it has a state
  void OnReplicaDropped(GroupId group, ReplicaId replica);

 private:
  void OnTable(const coord::SpaceTable& table);

  TraceHash& trace_;
  Monitor& system_group_;
  std::map<GroupId, MonitoredSpace> spaces_;
};

}  // namespace quorate::sim
