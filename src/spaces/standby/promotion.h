// Promotion changes the replicas of a standby node into the first state of a new cluster. The result then goes through
// an ordinary restore (host/restore_rows.h), which raises the revisions and drops all lock holders. Recoveries and
// point-in-time restores have the same problem with transactions, and use this class without ending the sessions.
//
// Problem: each replica has some prefix of its space's log, and the prefixes end at different moments. The standby may
// therefore have a cross-space transaction in one space and not in another. It may also have a session whose holder has
// since taken a lock that the standby knows nothing of.
//
// Rule: every lease and session ends. Each transaction is treated by what the spaces know of it together:
//  - If a space has committed it, or the ledger says so, the spaces in which it is prepared commit it too. Their intent
//    locks guarantee that they can. If a participant has not even prepared it, it is reported as partial. The
//    participants are listed in each stored outcome, and for a transaction with databases also in a row that precedes
//    the ledger's decision (spaces/txn/ledger_participant.cc).
//  - If its votes decide it, and all its spaces have prepared it, the votes count, because the client is told the
//    outcome at that point. A withdrawal that none of the replicas has is lost like any other last write.
//  - If it is otherwise only prepared, it is rolled back. It is reported, because its client may have seen it commit.
//  - If it has databases, and the ledger has no decision, it is reported as undecided. Its parts in spaces are rolled
//    back. Its branches are left to the operator, as after any restore (txn/sql/recovery.h).
//    If a space has committed it all the same, the report says that the operator must record a commit.
//
// Limit: outcomes are stored for two hours. A partial transaction is missed if one space is that much behind another.
//
// The methods block. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "coord/txn/messages.h"
#include "host/offline_machine.h"
#include "txn/sql/ledger.h"

namespace quorate::spaces {

struct IncompleteTransaction {
  // With kUndecidedInSpace, the ledger is that of the one space in `missing_in`, and not that of `default`.
  enum class State : std::uint8_t { kPartial, kRolledBack, kUndecided, kDecisionLost, kUndecidedInSpace };
  std::string id;
  State state = State::kPartial;
  std::vector<GroupId> present_in = {}, missing_in = {};
  std::vector<std::string> databases = {};
};

// Returns false if `entry` certainly records no outcome in the ledger of SQL transactions.
bool MayDecideSqlTransaction(const consensus::Entry& entry);

class Promotion {
 public:
  // Reads what one group knows of transactions. Call it for every group before the other methods. Returns DATA_LOSS
  // for a space that was deleted, which a lagging table may still list. Leave that space out.
  Status Inspect(host::OfflineMachine& group);
  // Returns true if finishing the group's transactions writes keys. The revision must then be raised first
  // (host/revision_bump.h), because the old cluster may have used the next revisions for other values.
  bool CommitsIn(host::OfflineMachine& group) const;
  Status FinishTransactions(host::OfflineMachine& group) const;
  // Finishes the group's prepared transactions, and ends its leases and sessions. `wall_ns` dates the audit records.
  Status Prepare(host::OfflineMachine& group, std::int64_t wall_ns);

  std::vector<IncompleteTransaction> IncompleteTransactions() const;
  std::uint64_t sessions_ended() const { return sessions_ended_; }  // Includes leases.

 private:
  struct Transaction {
    std::uint64_t id_time_ms = 0;
    std::set<GroupId> participants, committed_in;
    std::map<GroupId, coord::cross_space::AttemptId> prepared;
    std::map<coord::cross_space::AttemptId, std::vector<coord::cross_space::ParticipantState>> votes;
    // These are set if some space has committed the transaction, or if its votes commit it.
    std::optional<coord::cross_space::Stage> outcome;
    coord::cross_space::AttemptId committed_attempt;
  };

  static void CountVotes(const coord::cross_space::AttemptSpec& spec, Transaction* transaction);
  Status ReadOutcomes(host::OfflineMachine& group);
  void AddOutcome(GroupId group, const replica::SnapshotRow& row);
  Status ReadLedger(host::OfflineMachine& group);
  const txn::Entry* FindLedgerEntry(const std::string& key) const;
  // Returns how `attempt` of the transaction `key` ends in a space that has prepared it.
  coord::cross_space::Stage OutcomeOf(const std::string& key, const coord::cross_space::AttemptId& attempt) const;
  bool IsPresent(const std::string& key, const Transaction& transaction, GroupId group) const;
  std::optional<IncompleteTransaction> Diagnose(const std::string& key, const Transaction& transaction) const;
  Status EndSessions(host::OfflineMachine& group, std::int64_t wall_ns);

  // The key is the client's id. If a ledger decides the transaction, "/" and the attempt's number follow.
  std::map<std::string, Transaction> transactions_;
  std::map<std::string, txn::Entry> ledger_;
  std::vector<IncompleteTransaction> open_in_spaces_;
  std::map<GroupId, std::string> last_forgotten_keys_;  // See coord::cross_space::OutcomeBounds.
  std::uint64_t sessions_ended_ = 0;
};

}  // namespace quorate::spaces
