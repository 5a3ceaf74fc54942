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
  struct Watched {
    coord::Space row;  // the newest
    std::unique_ptr<Monitor> monitor;
    bool listed = true;  // in the table
    std::size_t fewest = 0;
    std::uint64_t followed = 0;
    std::set<ReplicaId> ended = {}, loaded = {};
    std::vector<ReplicaId> voters = {};  // as of the last entry
    bool serves() const { return listed && row.phase == coord::Space::Phase::kServing; }
  };

  SpaceMonitors(TraceHash& trace, Monitor& first_group) : trace_(trace), first_group_(first_group) {}

  // Where there is one, it sees what all groups apply, and sim/model sees the system group only.
  std::function<void(GroupId, ReplicaId replica, const consensus::Entry&, const coord::Machine&,
                     const coord::CommandOutcome&)>
      on_applied;

  const std::map<GroupId, Watched>& all() const { return spaces_; }
  Monitor& Of(GroupId group) { return group == coord::kSystemGroup ? first_group_ : *spaces_.at(group).monitor; }

  void OnFirstExecuted(GroupId group, const coord::Machine& machine);  // an entry, by any member
  bool OnSent(ReplicaId from, ReplicaId to, const Bytes& frame);       // false: it is group 1's
  void OnBegins(GroupId group, ReplicaId replica);
  void OnLoaded(GroupId group, ReplicaId replica) { spaces_.at(group).loaded.insert(replica); }  // it has a state
  void OnEnded(GroupId group, ReplicaId replica);

 private:
  void OnTable(const coord::SpaceTable& table);

  TraceHash& trace_;
  Monitor& first_group_;
  std::map<GroupId, Watched> spaces_;
};

}  // namespace quorate::sim
