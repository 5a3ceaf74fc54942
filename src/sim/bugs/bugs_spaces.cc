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
      {"spaces_replica_id_reused",
       "after a restart, replicas follow old versions of the space table while the log is replayed",
       "Raft thesis 3.8: a server that has lost its state must not come back under its id",
       {"placement", "promise"}},
      {"spaces_wakes_without_its_vote",
       "a group that wakes from quiescence has forgotten its vote",
       "Raft paper, figure 2: votedFor is persistent state",
       {"promise", "invariant", "one-leader"}},
      {"replica_quiet_log_released",
       "a quiet group's log is released up to what is applied, not what is flushed",
       "replica/group.h, invariant 4",
       {"recovery"}},
      {"spaces_added_replica_bootstraps_a_group",
       "a replica that is added later treats the desired replicas as the initial voters",
       "Raft thesis 4.4: new servers begin with empty logs and no configuration",
       {"log-agreement", "one-leader", "durability", "invariant", "liveness"}},
      {"spaces_voter_dropped_early",
       "a node drops its replica as soon as the desired placement excludes it",
       "Raft thesis 4.1: removed servers may be shut down once the change is committed",
       {"placement", "liveness"}},
      {"spaces_reports_before_the_move",
       "a leader reports a move as complete when it has only logged the desired configuration",
       "spaces/replicas/reconciler.h",
       {"placement", "liveness"}},
      {"spaces_removal_before_promotion",
       "the old replica is removed while the new one is still catching up",
       "Raft thesis 4.4: add servers before removing them",
       {"placement"}},
      {"spaces_removal_before_snapshot_load",
       "the old replica is removed while the new one, which votes, is still loading its snapshot",
       "spaces/replicas/reconciler.h",
       {"placement"}},
      {"spaces_follows_older_generation",
       "a leader with an outdated space table moves its space back to an older placement",
       "coord/space/space_table.h, invariant 3",
       {"placement"}},
      {"spaces_row_of_any_version",
       "a row of the space table is overwritten by a writer that has not seen its latest version",
       "coord/space/space_table.h, invariant 1",
       {"placement"}},
      {"spaces_rows_outlive_their_replica",
       "a dropped replica's rows stay in the store",
       "spaces/replicas/replica_set.h, invariant 1",
       {"placement"}},
      {"spaces_deleted_space_takes_writes",
       "a space that has logged its deletion keeps accepting writes",
       "coord/admission.h",
       {"model"}},
      {"spaces_quiesced_leader_misses_a_move",
       "a quiesced leader is not woken when the space table changes",
       "spaces/replicas/reconciler.h",
       {"liveness", "sleep"}},
      {"spaces_quiesced_without_a_leader",
       "followers stay quiesced while their leader's node is silent",
       "replica/quiescer.h",
       {"sleep"}},
  };
}

std::vector<SeededBug> ForwardingBugs() {
  return {
      {"spaces_events_of_another_space", "forwarded events reach a watch of another space", "coord/watch.h", {"watch"}},
      {"spaces_watch_skips_when_moved",
       "a watch that moves to another replica loses its position",
       "coord/watch.h: each event once",
       {"watch"}},
      {"spaces_read_uses_another_replicas_barrier",
       "a read is answered by a replica that has not passed its barrier",
       "Raft thesis 6.4",
       {"linearizability", "revision"}},
      {"strand_leaves_its_timers",
       "a space's timers do not move with it to another thread",
       "worker/strand.h",
       {"answered", "liveness", "sleep"}},
  };
}

std::vector<SeededBug> SiteBugs() {
  return {
      {"freshness_counted_from_the_reply",
       "a replica counts its freshness from the reply to a barrier, not the request",
       "host/freshness.h",
       {"staleness"}},
      {"freshness_ended_by_a_timer",
       "a timer ends a replica's freshness, so a pause extends it",
       "host/freshness.h",
       {"staleness"}},
      {"promotion_token_falls",
       "a promoted standby continues from its own revision",
       "host/restore_rows.h",
       {"promotion"}},
      {"promotion_bump_is_constant",
       "a second promotion hands out the tokens of the first",
       "host/revision_bump.h",
       {"promotion"}},
      {"promotion_commits_at_used_revisions",
       "a promotion finishes transactions before it raises the revision",
       "spaces/standby/promotion.h",
       {"promotion"}},
      {"replicas_stay_in_one_site",
       "replicas do not spread out again when a site returns",
       "spaces/placement/placement.h",
       {"placement"}},
      {"promotion_hides_partial_transaction",
       "a promotion does not report a transaction that only some spaces have",
       "spaces/standby/promotion.h",
       {"promotion"}},
  };
}

std::vector<SeededBug> DegradedNodeBugs() {
  return {
      {"degraded_node_keeps_leading",
       "a leader whose disk hangs or is full does not transfer its leadership",
       "replica/step_aside.h",
       {"liveness", "lease"}},
      {"degraded_node_gets_leadership_back",
       "an orderly stop, a balancer or a leader zone transfers leadership to a degraded node",
       "replica/step_aside.h",
       {"placement", "liveness"}},
      {"degraded_node_keeps_clients",
       "a node whose disk hangs keeps its clients, and their watches fall silent",
       "replica/step_aside.h",
       {"watch", "liveness"}},
      {"degraded_node_keeps_forwarders",
       "nodes without a replica keep forwarding to a degraded one",
       "spaces/forwarding/space_backend.h",
       {"liveness", "watch", "lease"}},
  };
}

}  // namespace

std::vector<SeededBug> FleetBugs() {
  std::vector<SeededBug> bugs = ReplicaBugs();
  for (SeededBug& bug : ForwardingBugs()) bugs.push_back(std::move(bug));
  for (SeededBug& bug : SiteBugs()) bugs.push_back(std::move(bug));
  for (SeededBug& bug : DegradedNodeBugs()) bugs.push_back(std::move(bug));
  return bugs;
}

}  // namespace quorate::sim
#endif
