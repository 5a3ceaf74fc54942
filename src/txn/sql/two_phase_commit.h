// TwoPhase: one transaction over databases and keys, from the side of the program that wants it.
//
// Driven by the client library and by `quorate dtx run`, which carry out what it says and tell it what came of each
// step. Steps of different databases go side by side. Plain values; no thread rule.
//
// Invariants:
//  1. The decision is asked for only when every database has said yes, and no database is told anything about it before
//     the ledger has answered.
//  2. What is prepared is rolled back only when the ledger says abort. What is not prepared goes at once: nobody can
//     commit it.
//  3. A decision whose answer is lost is asked for again, and never taken for a no. One that the ledger refuses to
//  write
//     becomes an abort, which tells what holds.
//  4. Nothing is prepared before the ledger knows of the transaction: recovery would not know whose it is.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "txn/sql/ledger.h"

namespace quorate::txn {

enum class Step : std::uint8_t {
  kBegin,     // the ledger: the databases' branches get their names
  kWork,      // a database: its branch begins, and its statements run
  kPrepare,   // a database
  kDecide,    // the ledger: commit, with the program's keys
  kAbort,     // the ledger
  kCommit,    // a database: what is prepared
  kRollBack,  // a database: whatever there is
};
enum class StepResult : std::uint8_t {
  kOk,
  kRefused,   // of kDecide and kAbort: the ledger refuses, whoever asks
  kReadOnly,  // of kPrepare: there is nothing to end
  kUnknown,   // no answer: it may have happened
};
struct StepRequest {
  Step step = Step::kBegin;
  std::string database;  // empty: the ledger
  friend bool operator==(const StepRequest&, const StepRequest&) = default;
};

class TwoPhaseCommit {
 public:
  // `named`: the branches have their names without the ledger's answer, so that databases work while it is on its way.
  explicit TwoPhaseCommit(const std::vector<std::string>& databases, bool names_known = false);

  std::vector<StepRequest> TakeRequests();  // what to do now; each is answered once
  void OnResult(const StepRequest& request, StepResult result);
  // Of kDecide and kAbort: what the ledger holds.
  void OnOutcome(const StepRequest& request, Outcome outcome);
  // Nobody is to wait any longer: what is not decided is to be aborted, and a lost answer stays unknown.
  void GiveUp();

  // kOpen: not told yet, or (when over) nobody knows: the ledger will.
  Outcome outcome() const { return outcome_; }
  bool done() const { return in_flight_ == 0 && requests_.empty(); }
  std::string Describe() const;  // equal where the future is: for models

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
  bool failed_ = false;    // it is not to commit
  bool deciding_ = false;  // the ledger was asked to commit: only it knows now
  bool aborting_ = false;
  bool given_up_ = false;
};

}  // namespace quorate::txn
