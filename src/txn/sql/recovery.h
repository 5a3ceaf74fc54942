// Recovery finishes transactions with SQL databases whose client has gone away. It aborts the transactions that are
// open past their time limit, commits or rolls back prepared branches as the ledger (txn/sql/ledger.h) says, and
// deletes old entries from the ledger.
//
// The class does no I/O. Its caller, quorate-drivers, sends each request to the ledger or a database and passes back
// one response or an error, with any delay and in any order. One instance runs per cluster, but a second one would be
// harmless. The clocks are arguments and affect only when a request is made. `now_ms` is monotonic. Not thread-safe.
//
// Invariants:
// 1. A branch is ended only according to an outcome that was read from the ledger after the branch was listed.
// 2. A branch counts as ended only if a later listing of its database lacks it. An error never proves that it has
//    ended.
// 3. A database that does not respond delays no other database.
// 4. Until its time limit expires, an undecided transaction belongs to its client. Once the client has decided it,
//    recovery ends a branch that two polls in a row have found. A working client has ended it between them.
// 5. A transaction that began before the store was restored is not rolled back, unless an operator has decided it
//    since. The store may have committed it after the backup was taken.
// 6. If an operator has decided a transaction, each branch is recorded in the ledger before it is ended. A branch that
//    is missing and not recorded is therefore known to have been ended by someone else.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/result.h"
#include "txn/sql/ledger.h"
#include "txn/sql/limit_timers.h"
#include "txn/sql/names.h"

namespace quorate::txn {

// A prepared transaction in a database. It may belong to any program.
struct PreparedBranch {
  std::string raw_name;            // The name in the database.
  std::string owner;               // The role needed to end it. Empty if no role change is needed.
  std::optional<BranchName> name;  // nullopt if it is not a Quorate branch.
  friend bool operator==(const PreparedBranch&, const PreparedBranch&) = default;
};

struct RecoveryOptions {
  std::uint64_t interval_ms = 5'000;        // The time between polls of each database and of the ledger.
  std::uint64_t retention_ms = 86'400'000;  // How long an outcome is kept after its last branch has ended.
  std::size_t page_size = 1'000;            // The number of ledger entries per read.
};

// ---- Requests. The caller passes RecoveryRequest::id back with the response.
struct ListPreparedRequest {
  std::string database;
};
struct ReadEntriesRequest {  // Reads all attempts of these transactions.
  std::vector<std::string> ids;
};
struct ListOpenRequest {};  // Reads the entries that are undecided, or whose operator decision is not yet complete.
struct ListOldestRequest {  // Reads the first `page_size` entries with ids after `after`.
  std::string after;
};
struct ExpireEntryRequest {  // Aborts an attempt whose time limit has expired.
  std::string id;
  std::uint32_t attempt = 1;
};
struct EndBranchRequest {  // Runs COMMIT PREPARED, XA ROLLBACK or the like.
  std::string database;
  PreparedBranch branch;
  bool commit = false;
};
struct RecordEndedRequest {
  Entry entry;
};
struct CloseEntryRequest {  // Marks an operator's decision as carried out in every database.
  Entry entry;
};
struct ForgetEntriesRequest {
  std::vector<Entry> entries;
};
using RecoveryRequestBody =
    std::variant<ListPreparedRequest, ReadEntriesRequest, ListOpenRequest, ListOldestRequest, ExpireEntryRequest,
                 EndBranchRequest, RecordEndedRequest, CloseEntryRequest, ForgetEntriesRequest>;
struct RecoveryRequest {
  std::uint64_t id = 0;
  RecoveryRequestBody body;
};

// The response to a RecoveryRequest is one of:
// - Status if the request failed or its result is unknown.
// - The prepared branches, for ListPreparedRequest.
// - The entries, for ReadEntriesRequest, ListOpenRequest and ListOldestRequest.
// - The recorded Outcome, for ExpireEntryRequest.
// - std::monostate for any other request that succeeded.
using RecoveryResponse = std::variant<Status, std::monostate, std::vector<PreparedBranch>, std::vector<Entry>, Outcome>;

// The state of one database, for operators.
struct DatabaseReport {
  std::string problem;  // Why the last listing failed, or empty. If set, the branches are from an earlier listing.
  std::string refusal;  // The database's error when recovery tried to end a branch.
  std::vector<PreparedBranch> in_doubt;  // Branches of this ledger that cannot be ended yet.
  // Branches that name this ledger but have no entry in it, for example because the database was restored.
  std::vector<PreparedBranch> unknown_branches;
  std::vector<PreparedBranch> awaiting_operator;  // Not rolled back until an operator accepts the restored store.
  // Transactions that an operator has decided, but that had no branch in this database. The database may disagree with
  // the decision.
  std::vector<std::string> missing;
};

class Recovery {
 public:
  Recovery(std::string service, Revision restore_revision, std::vector<std::string> databases, RecoveryOptions options);

  // Returns the requests to send now. Call it after each response, and when due_ms() is reached.
  std::vector<RecoveryRequest> TakeRequests(std::uint64_t now_ms);
  void OnResponse(std::uint64_t request_id, const RecoveryResponse& response, std::uint64_t now_ms,
                  std::uint64_t wall_ms);
  std::uint64_t due_ms() const;  // When TakeRequests will next have a request, if no response arrives before.
  // Pass 0 once an operator has accepted the restore.
  void SetRestoreRevision(Revision restore_revision) { restore_revision_ = restore_revision; }

  // Returns a report for each configured database, and for each unconfigured database that a transaction names.
  const std::map<std::string, DatabaseReport>& reports() const { return reports_; }
  std::uint64_t oldest_open_ms() const { return oldest_open_ms_; }  // The earliest begin time of an open entry, or 0.
  std::string Describe() const;                                     // Serializes the state, for model checking.

 private:
  // The state of one database. A poll lists its prepared branches, reads their ledger entries, and ends the branches.
  struct DatabasePoll {
    std::uint64_t due_ms = 0;
    bool in_flight = false;
    std::uint64_t listed_seq = 0;        // The requested_seq of the last successful listing.
    std::uint64_t requested_seq = 0;     // The value of sequence_ when the latest listing was requested.
    std::vector<PreparedBranch> listed;  // This ledger's branches in the last successful listing.
    std::size_t outstanding = 0;         // The responses that the current poll still needs.
    std::uint64_t expiry_ms = 0;         // When the first time limit of a listed branch expires.
    // The names of the branches whose clients had decided, in this poll and in the one before it.
    std::set<std::string> decided, decided_before;
    DatabaseReport report;
  };
  struct ForgetCandidate {  // An old entry that is deleted once later listings show no branch of it.
    Entry entry;
    std::uint64_t read_seq = 0;  // The value of sequence_ when the entry was read.
  };
  struct Pending {
    RecoveryRequestBody body;
    std::string database;   // The polled database. Empty for a request of the ledger poll.
    PreparedBranch branch;  // The branch that an ExpireEntryRequest of a database poll is for.
    bool audit = false;     // Marks a ListOldestRequest that searches for unknown databases.
  };

  void Enqueue(RecoveryRequestBody body, std::string database = {}, PreparedBranch branch = {});
  void OnBranchesListed(const std::string& database, DatabasePoll* poll, const RecoveryResponse& response);
  void OnEntriesRead(const std::string& database, DatabasePoll* poll, const std::vector<Entry>& entries,
                     std::uint64_t now_ms);
  void ResolveBranch(const std::string& database, DatabasePoll* poll, const PreparedBranch& branch, const Entry& entry,
                     std::uint64_t now_ms);
  void EndBranch(const std::string& database, DatabasePoll* poll, const PreparedBranch& branch, const Entry& entry,
                 bool commit);
  void FinishPoll(const std::string& database, DatabasePoll* poll, std::uint64_t now_ms);
  void OnOpenEntries(const std::vector<Entry>& entries, std::uint64_t now_ms);
  void TrackOperatorDecision(const Entry& entry, std::uint64_t now_ms);
  bool LimitExpired(const Entry& entry, std::uint64_t now_ms, std::uint64_t* next_poll_ms);
  void OnAuditEntries(const std::vector<Entry>& entries);
  void ReportUnknownDatabases(const Entry& entry);
  void OnOldestEntries(const std::vector<Entry>& entries);
  void ForgetEndedEntries();
  bool HasEnded(const ForgetCandidate& candidate) const;
  bool PredatesRestore(const Entry& entry) const {
    return restore_revision_ != 0 && entry.create_revision <= restore_revision_;
  }

  std::string service_;
  Revision restore_revision_;
  RecoveryOptions options_;
  std::uint64_t sequence_ = 0;  // A logical clock that orders requests and responses.
  std::uint64_t last_request_id_ = 0;
  std::map<std::string, DatabasePoll> polls_;
  std::map<std::uint64_t, Pending> pending_;
  std::vector<RecoveryRequest> requests_;
  std::vector<ForgetCandidate> candidates_;
  std::uint64_t open_requested_seq_ = 0;  // The value of sequence_ at the latest ListOpenRequest.
  // For each attempt that an operator has decided, maps "" to the sequence_ at which the decision was first read, and
  // each database to the sequence_ at which a listing was first seen to lack the branch.
  std::map<std::pair<std::string, std::uint32_t>, std::map<std::string, std::uint64_t>> operator_decisions_;
  std::map<std::string, std::vector<std::string>> missing_;  // DatabaseReport::missing, by database.
  std::string oldest_after_;
  LimitTimers limit_timers_;
  std::uint64_t wall_ms_ = 0;  // The wall time of the last response.
  // The audit reads the whole ledger, one page per round, to find decided transactions that name unknown databases.
  std::string audit_after_;
  std::set<std::string> unknown_databases_;  // Seen since the audit last started from the beginning.
  std::uint64_t ledger_due_ms_ = 0;
  std::uint64_t oldest_open_ms_ = 0;
  std::map<std::string, DatabaseReport> reports_;
};

}  // namespace quorate::txn
