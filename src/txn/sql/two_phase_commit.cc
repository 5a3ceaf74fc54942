#include "txn/sql/two_phase_commit.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"

namespace quorate::txn {

TwoPhaseCommit::TwoPhaseCommit(const std::vector<std::string>& databases, bool names_known) {
  for (const std::string& database : databases) branches_[database] = BranchState::kNew;
  Enqueue(Step::kBegin);
  if (names_known) StartWork();
}

void TwoPhaseCommit::StartWork() {
  for (auto& [database, branch] : branches_) {
    if (branch != BranchState::kNew) continue;
    branch = BranchState::kWorking;
    Enqueue(Step::kWork, database);
  }
}

void TwoPhaseCommit::Enqueue(Step step, const std::string& database) {
  requests_.push_back({step, database});
}

std::vector<StepRequest> TwoPhaseCommit::TakeRequests() {
  in_flight_ += requests_.size();
  return std::exchange(requests_, {});
}

void TwoPhaseCommit::OnResult(const StepRequest& request, StepResult result) {
  --in_flight_;
  if (request.step == Step::kBegin) return OnBeginResult(result == StepResult::kOk);
  if (request.step == Step::kDecide || request.step == Step::kAbort) {
    if (QUORATE_BUG(txn_lost_decision_taken_for_abort)) {
      ++in_flight_;
      return OnOutcome(request, Outcome::kAbort);
    }
    return OnNoOutcome(request.step, result);
  }
  BranchState& branch = branches_.at(request.database);
  switch (request.step) {
    case Step::kWork:
      branch = result == StepResult::kOk ? BranchState::kWorked : BranchState::kFinished;
      if (result != StepResult::kOk) {
        Enqueue(Step::kRollBack, request.database);
        Fail();
      }
      break;
    case Step::kPrepare:
      // Without a response the branch may be prepared, now or later, so only the ledger's outcome may end it.
      branch =
          result == StepResult::kOk || result == StepResult::kUnknown ? BranchState::kPrepared : BranchState::kFinished;
      if (result == StepResult::kRefused)
        Enqueue(Step::kRollBack, request.database);  // The caller may keep using the database session.
      if (result == StepResult::kRefused ||
          (result == StepResult::kUnknown && !QUORATE_BUG(txn_no_answer_taken_for_a_yes)))
        Fail();
      break;
    default:
      return;  // If a commit or rollback fails, recovery ends the branch.
  }
  Advance();
}

void TwoPhaseCommit::OnBeginResult(bool ok) {
  has_begun_ = ok;
  if (ok) {
    StartWork();
  } else {
    outcome_ = Outcome::kAbort;  // No branch is prepared, and none will be.
    Fail();
  }
  Advance();
}

void TwoPhaseCommit::OnNoOutcome(Step step, StepResult result) {
  if (result == StepResult::kRefused) {
    if (step == Step::kDecide) Enqueue(Step::kAbort);
  } else if (!given_up_) {
    Enqueue(step);
  }
}

void TwoPhaseCommit::Fail() {
  failed_ = true;
}

void TwoPhaseCommit::GiveUp() {
  given_up_ = true;
  std::erase_if(requests_, [](const StepRequest& request) {
    return request.step == Step::kDecide || request.step == Step::kAbort;
  });
  Fail();
  if (QUORATE_BUG(txn_rolled_back_while_the_decision_is_open)) EndPreparedBranches(false);
  Advance();
}

void TwoPhaseCommit::Advance() {
  if (deciding_ || aborting_) return;
  const auto all = [this](auto predicate) {
    return std::all_of(branches_.begin(), branches_.end(),
                       [&predicate](const auto& entry) { return predicate(entry.second); });
  };
  if (failed_) {
    for (auto& [database, branch] : branches_) {
      if (branch != BranchState::kWorked) continue;
      branch = BranchState::kFinished;
      Enqueue(Step::kRollBack, database);
    }
    if (!has_begun_ ||
        !all([](BranchState branch) { return branch == BranchState::kPrepared || branch == BranchState::kFinished; }))
      return;
    aborting_ = true;
    return Enqueue(Step::kAbort);
  }
  if (!has_begun_) return;
  if (all([](BranchState branch) { return branch == BranchState::kWorked; })) {
    for (auto& [database, branch] : branches_) {
      branch = BranchState::kPreparing;
      Enqueue(Step::kPrepare, database);
    }
    if (!branches_.empty()) return;
  }
  if (!all([](BranchState branch) { return branch == BranchState::kPrepared || branch == BranchState::kFinished; }))
    return;
  deciding_ = true;
  Enqueue(Step::kDecide);
}

void TwoPhaseCommit::OnOutcome(const StepRequest& /*order*/, Outcome outcome) {
  --in_flight_;
  outcome_ = outcome;
  // kExpired means that the ledger no longer has the transaction. An operator must then resolve the branches.
  if (outcome == Outcome::kCommit || outcome == Outcome::kAbort) EndPreparedBranches(outcome == Outcome::kCommit);
}

void TwoPhaseCommit::EndPreparedBranches(bool commit) {
  for (auto& [database, branch] : branches_) {
    if (branch != BranchState::kPrepared) continue;
    branch = BranchState::kFinished;
    Enqueue(commit ? Step::kCommit : Step::kRollBack, database);
  }
}

std::string TwoPhaseCommit::Describe() const {
  std::string text = std::string(OutcomeName(outcome_)) + (has_begun_ ? "b" : "-") + (failed_ ? "f" : "-") +
                     (deciding_ ? "d" : "-") + (aborting_ ? "a" : "-") + (given_up_ ? "g" : "-");
  for (const auto& [database, branch] : branches_) text += " " + database + std::to_string(static_cast<int>(branch));
  return text;
}

}  // namespace quorate::txn
