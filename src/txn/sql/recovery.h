// Recovery: who looks after transactions whose program has gone. It turns what is open past its limit into aborts, ends
// what databases still hold prepared as the ledger says, and forgets what has ended.
//
// Driven by quorate-drivers, one at a time in a cluster (two would do no harm). It says what to ask of the ledger and
// of the databases; each question gets one answer, late, in any order, or an error. The clocks are arguments, and
// decide only how soon something is asked. `now_ms` is monotonic. Plain values; no thread rule.
//
// Invariants:
//  1. A branch is ended only as an outcome in the ledger says, which was read after the branch was seen.
//  2. That a branch has ended is believed of a list that began later and lacks it, never of an error.
//  3. A database that does not answer holds up no other.
//  4. Until its limit a transaction is its program's: whoever ends its own branches finds them there.
//  5. Of what was begun before the store was restored nothing is rolled back, unless a person has decided it since: its
//     former life may have committed it.
//  6. Where a person has decided, a branch is noted in the ledger before it is ended, so that one that is missing is
//     known to have been ended by somebody else.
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

// What a database holds prepared, of any program.
struct PreparedBranch {
  std::string raw_name;            // as the database calls it
  std::string owner;               // who may end it; empty: anybody
  std::optional<BranchName> name;  // nothing: not ours
  friend bool operator==(const PreparedBranch&, const PreparedBranch&) = default;
};

struct RecoveryOptions {
  std::uint64_t interval_ms = 5'000;        // between looks at a database and at the ledger
  std::uint64_t retention_ms = 86'400'000;  // how long an outcome is kept after its last branch has ended
  std::size_t page_size = 1'000;            // entries that are looked at together
};

// What is asked. `ticket` comes back with the answer.
struct ListPreparedRequest {
  std::string database;
};
struct ReadEntriesRequest {  // all attempts of these
  std::vector<std::string> ids;
};
struct ListOpenRequest {};  // entries without an outcome, or with a person's that is not carried out everywhere
struct ListOldestRequest {  // the first `page` entries, of ids behind `after`
  std::string after;
};
struct ExpireEntryRequest {  // to be aborted, because its limit is over
  std::string id;
  std::uint32_t attempt = 1;
};
struct EndBranchRequest {  // COMMIT PREPARED, XA ROLLBACK and their like
  std::string database;
  PreparedBranch branch;
  bool commit = false;
};
struct RecordEndedRequest {
  Entry entry;
};
struct CloseEntryRequest {  // a person's outcome is carried out everywhere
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

using RecoveryResponse = std::variant<Status,          // it could not be asked, or nobody knows what came of it
                                      std::monostate,  // done
                                      std::vector<PreparedBranch>,  // of AskPrepared
                                      std::vector<Entry>,           // of AskEntries, AskOpen, AskOldest
                                      Outcome>;                     // of AskExpire: what holds

// What people are to see.
struct DatabaseReport {
  std::string problem;  // why it could not be asked; the branches are then those of the last list. Empty: all is well
  std::string refusal;  // what it said when a branch was to be ended
  std::vector<PreparedBranch> in_doubt;  // ours, without a final outcome yet
  std::vector<PreparedBranch>
      unknown_branches;  // ours, but the ledger does not know them: the database was restored, perhaps
  std::vector<PreparedBranch> awaiting_operator;  // to be rolled back once a person has looked at the restored store
  // Transactions that a person has decided, and of which it held no branch: it may not agree.
  std::vector<std::string> missing;
};

class Recovery {
 public:
  Recovery(std::string service, Revision restore_revision, std::vector<std::string> databases, RecoveryOptions options);

  // What to ask now. Call it after each answer, and when due() has come.
  std::vector<RecoveryRequest> TakeRequests(std::uint64_t now_ms);
  void OnResponse(std::uint64_t request_id, const RecoveryResponse& response, std::uint64_t now_ms,
                  std::uint64_t wall_ms);
  std::uint64_t due_ms() const;  // when Next has something to ask without an answer
  void SetRestoreRevision(Revision restore_revision) {
    restore_revision_ = restore_revision;
  }  // 0: a person has looked

  // Has the configured databases, and those that transactions name although they are not configured.
  const std::map<std::string, DatabaseReport>& reports() const { return reports_; }
  std::uint64_t oldest_open_ms() const { return oldest_open_ms_; }  // when it was begun; 0: none is open
  std::string Describe() const;                                     // equal where the future is: for models

 private:
  // One look at a database: list, read what the ledger has on them, end them.
  struct DatabasePoll {
    std::uint64_t due_ms = 0;
    bool in_flight = false;
    std::uint64_t listed_seq = 0;        // by count_, of the last whole list
    std::uint64_t requested_seq = 0;     // by count_, of the list that is under way
    std::vector<PreparedBranch> listed;  // ours, of the last whole list
    std::size_t outstanding = 0;         // branches that are being ended, and what they wait for
    std::uint64_t expiry_ms = 0;         // when the first limit of a listed branch expires
    DatabaseReport report;
  };
  struct ForgetCandidate {  // to be forgotten, once its databases lack it
    Entry entry;
    std::uint64_t read_seq = 0;  // by count_
  };
  struct Pending {
    RecoveryRequestBody body;
    std::string database;   // of a look; empty: of the ledger's own round
    PreparedBranch branch;  // that an AskExpire of a look is about
    bool audit = false;     // an AskOldest that looks for unknown databases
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
  std::uint64_t sequence_ = 0;  // orders what is asked and answered
  std::uint64_t last_request_id_ = 0;
  std::map<std::string, DatabasePoll> polls_;
  std::map<std::uint64_t, Pending> pending_;
  std::vector<RecoveryRequest> requests_;
  std::vector<ForgetCandidate> candidates_;
  std::uint64_t open_requested_seq_ = 0;  // by count_
  // What people have decided: by count_, when it was first read (under ""), and since when a list of each database
  // lacks it.
  std::map<std::pair<std::string, std::uint32_t>, std::map<std::string, std::uint64_t>> operator_decisions_;
  std::map<std::string, std::vector<std::string>> missing_;  // for the reports
  std::string oldest_after_;
  LimitTimers limit_timers_;
  std::uint64_t wall_ms_ = 0;  // at the last answer
  // The audit reads the whole ledger, one page per round, to find decided transactions that name unknown databases.
  std::string audit_after_;
  std::set<std::string> unknown_databases_;  // seen since the audit last started from the beginning
  std::uint64_t ledger_due_ms_ = 0;
  std::uint64_t oldest_open_ms_ = 0;
  std::map<std::string, DatabaseReport> reports_;
};

}  // namespace quorate::txn
