// TwoPhaseCommit is the client's state machine for one transaction over SQL databases and keys. It begins the
// transaction in the ledger (txn/sql/ledger.h), runs and prepares a branch in each database, records the decision in
// the ledger, and then ends the branches.
//
// The class does no I/O. Its caller performs the requested steps and reports their results. Steps on different
// databases may run concurrently. Not thread-safe.
//
// Invariants:
// 1. The commit decision is requested only after every database has voted yes. No database is told to commit before the
//    ledger has answered.
// 2. A prepared branch is rolled back only if the ledger says abort. After a failure, an unprepared branch is rolled
//    back at once, because nobody can commit it.
// 3. If the response to a decision is lost, the decision is requested again, and is never assumed to be an abort. If
//    the ledger refuses to commit, an abort is requested, and its response gives the recorded outcome.
// 4. No branch is prepared before the ledger has the transaction, because recovery could not resolve that branch.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "txn/sql/ledger.h"

namespace quorate::txn {

enum class Step : std::uint8_t {
  kBegin,     // Begin the transaction in the ledger, which determines the branch names.
  kWork,      // Start a database's branch and run its statements.
  kPrepare,   // Prepare a database's branch.
  kDecide,    // Record a commit in the ledger, together with the client's keys.
  kAbort,     // Record an abort in the ledger.
  kCommit,    // Commit a database's prepared branch.
  kRollBack,  // Roll back a database's branch, whether or not it is prepared.
};
enum class StepResult : std::uint8_t {
  kOk,
  kRefused,   // The step definitely failed. For kDecide and kAbort, a retry would be refused too.
  kReadOnly,  // For kPrepare: the branch needs no commit or rollback.
  kUnknown,   // No response arrived. The step may have taken effect.
};
struct StepRequest {
  Step step = Step::kBegin;
  std::string database;  // Empty for a step on the ledger.
  friend bool operator==(const StepRequest&, const StepRequest&) = default;
};

class TwoPhaseCommit {
 public:
  // Set `names_known` if the branch names do not depend on the response to kBegin. The databases then start their work
  // while kBegin is in flight.
  explicit TwoPhaseCommit(const std::vector<std::string>& databases, bool names_known = false);

  std::vector<StepRequest> TakeRequests();  // Returns the steps to start now. Report exactly one result for each.
  void OnResult(const StepRequest& request, StepResult result);
  // Reports the outcome that the ledger returned for kDecide or kAbort. Call it instead of OnResult.
  void OnOutcome(const StepRequest& request, Outcome outcome);
  // Stops retrying. If no decision has been requested yet, the transaction is aborted. If the response to a decision is
  // lost, the outcome stays unknown.
  void GiveUp();

  // Returns kOpen until the outcome is known. If it is still kOpen when done() is true, only the ledger can tell.
  Outcome outcome() const { return outcome_; }
  bool done() const { return in_flight_ == 0 && requests_.empty(); }
  std::string Describe() const;  // Serializes the state, for model checking.

 private:
  enum class BranchState : std::uint8_t { kNew, kWorking, kWorked, kPreparing, kPrepared, kFinished };
  void Enqueue(Step step, const std::string& database = {});
  void StartWork();
  void OnBeginResult(bool ok);
  void OnNoOutcome(Step step, StepResult result);
  void Fail();
  void Advance();
  void EndPreparedBranches(bool commit);

  std::map<std::string, BranchState> branches_;
  std::vector<StepRequest> requests_;
  std::size_t in_flight_ = 0;
  Outcome outcome_ = Outcome::kOpen;
  bool has_begun_ = false;
  bool failed_ = false;    // No commit may be requested any more.
  bool deciding_ = false;  // kDecide was requested, so only the ledger knows the outcome.
  bool aborting_ = false;
  bool given_up_ = false;
};

}  // namespace quorate::txn
