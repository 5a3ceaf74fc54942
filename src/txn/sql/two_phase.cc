#include "txn/sql/two_phase.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"

namespace quorate::txn {

TwoPhase::TwoPhase(const std::vector<std::string>& databases, bool named) {
  for (const std::string& database : databases) branches_[database] = Branch::kNew;
  Put(Step::kBegin);
  if (named) Work();
}

void TwoPhase::Work() {
  for (auto& [database, branch] : branches_) {
    if (branch != Branch::kNew) continue;
    branch = Branch::kWorking;
    Put(Step::kWork, database);
  }
}

void TwoPhase::Put(Step step, const std::string& database) {
  orders_.push_back({step, database});
}

std::vector<StepRequest> TwoPhase::Next() {
  waiting_ += orders_.size();
  return std::exchange(orders_, {});
}

void TwoPhase::On(const StepRequest& request, StepResult result) {
  --waiting_;
  if (request.step == Step::kBegin) return OnBegun(result == StepResult::kYes);
  if (request.step == Step::kDecide || request.step == Step::kAbort) {
    if (QUORATE_BUG(txn_lost_decision_taken_for_abort)) {
      ++waiting_;
      return OnOutcome(request, Outcome::kAbort);
    }
    return OnNoOutcome(request.step, result);
  }
  Branch& branch = branches_.at(request.database);
  switch (request.step) {
    case Step::kWork:
      branch = result == StepResult::kYes ? Branch::kWorked : Branch::kGone;
      if (result != StepResult::kYes) {
        Put(Step::kRollBack, request.database);
        Fail();
      }
      break;
    case Step::kPrepare:
      // Without an answer it may be prepared, now or later: only the ledger's word ends it.
      branch = result == StepResult::kYes || result == StepResult::kUnknown ? Branch::kPrepared : Branch::kGone;
      if (result == StepResult::kNo) Put(Step::kRollBack, request.database);  // its session may be somebody's who goes on
      if (result == StepResult::kNo || (result == StepResult::kUnknown && !QUORATE_BUG(txn_no_answer_taken_for_a_yes))) Fail();
      break;
    default:
      return;  // an end that failed is recovery's
  }
  GoOn();
}

void TwoPhase::OnBegun(bool begun) {
  begun_ = begun;
  if (begun) {
    Work();
  } else {
    outcome_ = Outcome::kAbort;  // nothing is prepared, nor will be
    Fail();
  }
  GoOn();
}

void TwoPhase::OnNoOutcome(Step step, StepResult result) {
  if (result == StepResult::kNo) {
    if (step == Step::kDecide) Put(Step::kAbort);
  } else if (!given_up_) {
    Put(step);
  }
}

void TwoPhase::Fail() {
  failed_ = true;
}

void TwoPhase::GiveUp() {
  given_up_ = true;
  std::erase_if(orders_, [](const StepRequest& request) { return request.step == Step::kDecide || request.step == Step::kAbort; });
  Fail();
  if (QUORATE_BUG(txn_rolled_back_while_the_decision_is_open)) EndAll(false);
  GoOn();
}

void TwoPhase::GoOn() {
  if (deciding_ || aborting_) return;
  const auto all = [this](auto is) {
    return std::all_of(branches_.begin(), branches_.end(), [&is](const auto& one) { return is(one.second); });
  };
  if (failed_) {
    for (auto& [database, branch] : branches_) {
      if (branch != Branch::kWorked) continue;
      branch = Branch::kGone;
      Put(Step::kRollBack, database);
    }
    if (!begun_ || !all([](Branch branch) { return branch == Branch::kPrepared || branch == Branch::kGone; })) return;
    aborting_ = true;
    return Put(Step::kAbort);
  }
  if (!begun_) return;
  if (all([](Branch branch) { return branch == Branch::kWorked; })) {
    for (auto& [database, branch] : branches_) {
      branch = Branch::kPreparing;
      Put(Step::kPrepare, database);
    }
    if (!branches_.empty()) return;
  }
  if (!all([](Branch branch) { return branch == Branch::kPrepared || branch == Branch::kGone; })) return;
  deciding_ = true;
  Put(Step::kDecide);
}

void TwoPhase::OnOutcome(const StepRequest& /*order*/, Outcome outcome) {
  --waiting_;
  outcome_ = outcome;
  // "Expired" says that nobody knows it any more: a person will have to look.
  if (outcome == Outcome::kCommit || outcome == Outcome::kAbort) EndAll(outcome == Outcome::kCommit);
}

void TwoPhase::EndAll(bool commit) {
  for (auto& [database, branch] : branches_) {
    if (branch != Branch::kPrepared) continue;
    branch = Branch::kGone;
    Put(commit ? Step::kCommit : Step::kRollBack, database);
  }
}

std::string TwoPhase::Describe() const {
  std::string text = std::string(OutcomeName(outcome_)) + (begun_ ? "b" : "-") + (failed_ ? "f" : "-") +
                     (deciding_ ? "d" : "-") + (aborting_ ? "a" : "-") + (given_up_ ? "g" : "-");
  for (const auto& [database, branch] : branches_) text += " " + database + std::to_string(static_cast<int>(branch));
  return text;
}

}  // namespace quorate::txn
