#ifdef QUORATE_BUGS
#include "sim/bugs/bugs.h"

namespace quorate::sim {

std::vector<SeededBug> PastBugs() {
  constexpr const char* kReference = "an earlier version of Quorate";
  return {
      {"paxos_phase1_interrupted",
       "candidates interrupt each other's phase 1 if it takes longer than an election timeout",
       kReference,
       {"liveness"},
       consensus::Protocol::kPaxos},
      {"paxos_snapshot_lacks_change_slot",
       "a snapshot that is taken during a membership change lacks the slot of the change",
       kReference,
       {"liveness"},
       consensus::Protocol::kPaxos},
      {"paxos_snapshot_reported_before_durable",
       "a heartbeat reply counts a snapshot that is still being written",
       kReference,
       {"promise"},
       consensus::Protocol::kPaxos},
      {"raft_follower_awaits_append_to_quiesce",
       "after a failed campaign, a follower needs an append before it quiesces",
       kReference,
       {"sleep"},
       consensus::Protocol::kRaft},
      {"replica_log_released_behind_snapshot",
       "the log after a snapshot is released while the snapshot is sent",
       kReference,
       {"liveness"}},
      {"replica_follower_holds_proposals",
       "a follower delays its proposals while its own flushes are behind",
       kReference,
       {"liveness"}},
      {"env_earlier_starts_ignored",
       "a rolled-back member is admitted once further starts have made its log long enough",
       kReference,
       {"set-back"}},
      {"wal_full_disk_adds_segment",
       "if a start cannot extend its segment, it tries to create another one",
       kReference,
       {"recovery"}},
      {"store_compaction_never_flushed",
       "a compaction that alone fills the write buffer waits for an entry to be flushed",
       kReference,
       {"accounts", "liveness"}},
      {"coord_old_state_writes_after_install",
       "the old state may write while the last batch of a snapshot is in flight",
       kReference,
       {"recovery"}},
      {"coord_clock_stops_after_snapshot",
       "cluster time stops if a snapshot replaces the leader's state",
       kReference,
       {"lease"}},
      {"coord_late_command_runs",
       "a former leader's command runs although it follows its successor's",
       kReference,
       {"model"}},
  };
}

}  // namespace quorate::sim
#endif
