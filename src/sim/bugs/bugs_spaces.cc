// Lists the seeded bugs in replica placement and request forwarding, with the checkers that are expected to catch each
// bug.
#include <utility>
#include <vector>

#include "sim/bugs/bugs.h"

#ifdef QUORATE_BUGS
namespace quorate::sim {
namespace {

std::vector<SeededBug> ReplicaBugs() {
  return {
      {"fleet_copy_returns_under_its_id",
       "after a start, copies follow the table as it is executed again",
       "Raft thesis 3.8: a server that has lost its state must not come back under its id",
       {"placement", "promise"}},
      {"fleet_wakes_without_its_vote",
       "a group that wakes has forgotten for whom it voted",
       "Raft paper, figure 2: votedFor is persistent state",
       {"promise", "invariant", "one-leader"}},
      {"replica_quiet_log_released",
       "a quiet group's log is released up to what is applied, not what is flushed",
       "replica/group.h, invariant 4",
       {"recovery"}},
      {"fleet_newcomer_founds_a_group",
       "a later copy takes the wanted ones for the first voters",
       "Raft thesis 4.4: new servers begin with empty logs and no configuration",
       {"log-agreement", "one-leader", "durability", "invariant", "liveness"}},
      {"fleet_drops_a_copy_that_still_votes",
       "a node drops its copy as soon as another is wanted",
       "Raft thesis 4.1: removed servers may be shut down once the change is committed",
       {"placement", "liveness"}},
      {"fleet_reports_before_the_move",
       "a leader says that the move is over when it has logged the wish",
       "spaces/replicas/reconciler.h",
       {"placement", "liveness"}},
      {"fleet_leaves_before_the_newcomer_votes",
       "the old copy leaves while the new one is still taught",
       "Raft thesis 4.4: add servers before removing them",
       {"placement"}},
      {"fleet_leaves_before_the_newcomer_has_loaded",
       "the old copy leaves while the new one, which votes, is still loading its snapshot",
       "spaces/replicas/reconciler.h",
       {"placement"}},
      {"fleet_follows_older_generation",
       "a leader whose table is behind leads its space back",
       "coord/space/space_table.h, invariant 3",
       {"placement"}},
      {"fleet_row_of_any_version",
       "a row of the table is replaced by who has not seen it",
       "coord/space/space_table.h, invariant 1",
       {"placement"}},
      {"fleet_rows_outlive_their_copy",
       "a dropped copy's rows stay in the store",
       "spaces/replicas/replica_set.h, invariant 1",
       {"placement"}},
      {"fleet_deleted_space_takes_writes",
       "a space that has logged its deletion goes on writing",
       "coord/admission.h",
       {"model"}},
      {"fleet_sleeps_through_a_move",
       "a sleeping leader is not woken when the table changes",
       "spaces/replicas/reconciler.h",
       {"liveness", "sleep"}},
      {"fleet_sleeps_without_its_leader",
       "followers sleep on while their leader's node is silent",
       "replica/quiescer.h",
       {"sleep"}},
  };
}

std::vector<SeededBug> ForwardingBugs() {
  return {
      {"fleet_events_of_another_space",
       "events that are passed on reach a watch of another space",
       "coord/watch.h",
       {"watch"}},
      {"fleet_watch_skips_when_moved",
       "a watch that goes to another copy begins there anew",
       "coord/watch.h: each event once",
       {"watch"}},
      {"fleet_read_behind_another_copys_barrier",
       "a read is answered by a copy that has not passed its barrier",
       "Raft thesis 6.4",
       {"linearizability", "revision"}},
      {"strand_leaves_its_timers",
       "a space's timers do not go with it to another reactor",
       "worker/strand.h",
       {"answered", "liveness", "sleep"}},
  };
}

}  // namespace

std::vector<SeededBug> FleetBugs() {
  std::vector<SeededBug> bugs = ReplicaBugs();
  for (SeededBug& bug : ForwardingBugs()) bugs.push_back(std::move(bug));
  return bugs;
}

}  // namespace quorate::sim
#endif
