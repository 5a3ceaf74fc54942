// Lists the seeded bugs in cross-space transactions, with the checkers that are expected to catch each bug.
#include "sim/bugs/bugs.h"

#ifdef QUORATE_BUGS
namespace quorate::sim {

std::vector<SeededBug> TransactionBugs() {
  const std::vector<std::string> halves{"serializability", "bank", "backup", "atomicity", "repeat"};
  const std::string rules = "docs/dev/design/009-transactions.md: ";
  return {
      {"cross_space_late_prepare", "a Prepare that comes after recovery has refused it votes yes",
       "coord/txn/participant_state.h: a stage never goes back", halves},
      {"cross_space_forgotten_attempt_restarts", "an attempt that was aborted and forgotten is mistaken for a new one",
       "coord/txn/intents.h", halves},
      {"cross_space_outcome_forgotten_early", "a commit is forgotten before all spaces have finished",
       "txn/cross_space/attempt.h, invariant 2", halves},
      {"cross_space_resolver_presumes_abort", "a resolver that lacks a vote aborts, while a slow coordinator commits",
       rules + "silence is no vote", halves},
      {"cross_space_coordinator_aborts_without_a_vote",
       "a coordinator that lacks a vote aborts, while a resolver commits", rules + "silence is no vote", halves},
      {"cross_space_sealed_vote_withdrawn", "the coordinator withdraws a vote that a resolver has counted",
       "txn/cross_space/attempt.h, invariant 1", halves},
      {"cross_space_classic_skips_its_decision", "classic two-phase commit replies before its decision is logged",
       "presumed abort: the commit record comes first", halves},
      {"cross_space_own_compares_choose", "each space takes the branch of its own compares",
       "txn/cross_space/transaction.h", halves},
      {"cross_space_reader_sees_half", "a read-only transaction does not validate its reads", "read skew, Adya's G2",
       halves},
      {"cross_space_read_lock_dropped", "a prepared part does not lock the keys that it only reads",
       "write skew, Adya's G2", halves},
      {"cross_space_read_ignores_intent_lock", "a linearizable read does not wait for a prepared write",
       rules + "it may be committed", halves},
      {"cross_space_write_ignores_intent_lock", "a plain write does not wait for a prepared transaction",
       "coord/txn/participant.h, invariant 1", halves},
      {"cross_space_locks_lost_on_restart",
       "after a restart or a snapshot, prepared parts lose their locks",
       "coord/txn/participant.h, invariant 1",
       {"state-hash", "model", "revision"}},
      {"cross_space_one_id_at_two_members",
       "a prepared part does not lock the client's transaction id",
       "coord/txn/required_locks.h",
       {"serializability", "repeat", "state-hash", "liveness"}},
      {"cross_space_outcomes_lost_on_restart",
       "after a restart, transaction ids are not looked up on disk",
       "coord/txn/outcomes.h, invariant 1",
       {"state-hash", "model", "revision", "repeat", "serializability"}},
      {"cross_space_open_record_taken_for_aborted", "a part is aborted while its record may still commit",
       "spaces/txn/ledger_participant.h", halves},
      {"cross_space_backup_gate_stays_open",
       "transactions continue while a backup pins its spaces",
       "spaces/txn/backup_gate.h",
       {"backup"}},
      {"cross_space_default_first",
       "Run acquires default first, and Decide last",
       "coord/txn/messages.h",
       {"deadlock"}},
      {"cross_space_quiesced_leader_does_not_resolve",
       "the leader of a quiesced space does not resolve old Prepares",
       "spaces/txn/intent_resolver.h",
       {"blocking", "liveness", "effort"}},
      {"cross_space_deleted_space_leaves_early",
       "a deleted space is dropped while other spaces still need its vote",
       "spaces/replicas/reconciler.h",
       {"liveness"}},
  };
}

}  // namespace quorate::sim
#endif
