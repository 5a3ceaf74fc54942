#ifdef QUORATE_BUGS
#include "sim/bugs/bugs.h"

namespace quorate::sim {
namespace {

constexpr const char* kEarlierVersion = "an earlier version of Quorate";

}  // namespace

std::vector<SeededBug> PastMemberBugs() {
  return {
      {"replica_only_leader_keeps_log",
       "only the leader keeps the entries that a lagging voter needs",
       kEarlierVersion,
       {"liveness"}},
      {"replica_transfer_ignores_lag",
       "a leader that hands over may choose a voter that is far behind",
       kEarlierVersion,
       {"liveness"}},
      {"replica_keeps_clients_during_snapshot",
       "a member keeps its clients while it loads a snapshot",
       kEarlierVersion,
       {"watch"}},
      {"replica_serves_ahead_of_leader",
       "a member that has applied entries which its leader lacks serves linearizable reads",
       kEarlierVersion,
       {"invariant"}},
      {"wal_truncation_tolerated",
       "a member starts and votes although its log is truncated",
       kEarlierVersion,
       {"promise", "recovery", "durability", "set-back"}},
      {"wal_zeroed_end_tolerated",
       "a member starts and votes although the end of its log is zeroed",
       kEarlierVersion,
       {"promise", "recovery", "durability", "set-back"}},
      {"lifecycle_empty_founder_founds_again",
       "a founder that has lost its disk founds the cluster again",
       kEarlierVersion,
       {"set-back"}},
      {"spaces_candidate_quiesces",
       "a replica without a leader quiesces although a peer needs its vote",
       kEarlierVersion,
       {"liveness"}},
      {"spaces_leader_moves_to_cut_off_node",
       "a leader keeps handing over to a preferred node that reaches no majority",
       kEarlierVersion,
       {"placement", "liveness"}},
      {"env_new_process_not_probed", "a fresh copy of a running member takes its place", kEarlierVersion, {"set-back"}},
      {"env_outdated_process_bans_id",
       "an outdated copy of a member gets the intact member refused",
       kEarlierVersion,
       {"set-back"}},
  };
}

std::vector<SeededBug> PastAdmissionBugs() {
  return {
      {"admission_release_overtakes",
       "a release overtakes the earlier writes of its connection",
       kEarlierVersion,
       {"admission"}},
      {"admission_frozen_client_fills_window",
       "writes that wait for their frozen client stay in the window of all connections",
       kEarlierVersion,
       {"admission"}},
      {"zk_backlog_keeps_frozen_session",
       "a backlog under a rate limit renews the session of a frozen client",
       kEarlierVersion,
       {"admission"}},
  };
}

std::vector<SeededBug> PastBugs() {
  return {
      {"paxos_phase1_interrupted",
       "candidates interrupt each other's phase 1 if it takes longer than an election timeout",
       kEarlierVersion,
       {"liveness"},
       consensus::Protocol::kPaxos},
      {"paxos_snapshot_lacks_change_slot",
       "a snapshot that is taken during a membership change lacks the slot of the change",
       kEarlierVersion,
       {"liveness"},
       consensus::Protocol::kPaxos},
      {"paxos_snapshot_reported_before_durable",
       "a heartbeat reply counts a snapshot that is still being written",
       kEarlierVersion,
       {"promise"},
       consensus::Protocol::kPaxos},
      {"raft_follower_awaits_append_to_quiesce",
       "after a failed campaign, a follower needs an append before it quiesces",
       kEarlierVersion,
       {"sleep"},
       consensus::Protocol::kRaft},
      {"replica_log_released_behind_snapshot",
       "the log after a snapshot is released while the snapshot is sent",
       kEarlierVersion,
       {"liveness"}},
      {"replica_follower_holds_proposals",
       "a follower delays its proposals while its own flushes are behind",
       kEarlierVersion,
       {"liveness"}},
      {"env_earlier_starts_ignored",
       "a rolled-back member is admitted once further starts have made its log long enough",
       kEarlierVersion,
       {"set-back"}},
      {"wal_full_disk_adds_segment",
       "if a start cannot extend its segment, it tries to create another one",
       kEarlierVersion,
       {"recovery"}},
      {"store_compaction_never_flushed",
       "a compaction that alone fills the write buffer waits for an entry to be flushed",
       kEarlierVersion,
       {"accounts", "liveness", "lease"}},
      {"coord_old_state_writes_after_install",
       "the old state may write while the last batch of a snapshot is in flight",
       kEarlierVersion,
       {"recovery"}},
      {"coord_clock_stops_after_snapshot",
       "cluster time stops if a snapshot replaces the leader's state",
       kEarlierVersion,
       {"lease"}},
      {"coord_late_command_runs",
       "a former leader's command runs although it follows its successor's",
       kEarlierVersion,
       {"model"}},
  };
}

}  // namespace quorate::sim
#endif
