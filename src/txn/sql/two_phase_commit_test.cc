// Tests the exact steps that TwoPhaseCommit requests after each kind of result. model_test.cc checks atomicity.
#include "txn/sql/two_phase_commit.h"

#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <string>
#include <vector>

namespace quorate::txn {
namespace {

// Runs a transaction over databases "a" and "b", and returns its steps and its outcome. The first step named `special`
// gets `result`, and all other steps succeed. The ledger answers a request to commit with `decision`.
std::string TraceCommit(std::string special, StepResult result, Outcome decision = Outcome::kCommit) {
  constexpr std::array kNames = {"begin", "work", "prepare", "decide", "abort", "commit", "rollback"};
  TwoPhaseCommit client({"a", "b"});
  std::string trace;
  for (int round = 0; round < 10 && !client.done(); ++round) {
    for (const StepRequest& request : client.TakeRequests()) {
      std::string name = kNames.at(static_cast<std::size_t>(request.step));
      if (!request.database.empty()) name.append(":").append(request.database);
      trace.append(name).append(" ");
      if (name == special) {
        special.clear();
        client.OnResult(request, result);
      } else if (request.step == Step::kDecide || request.step == Step::kAbort) {
        client.OnOutcome(request, request.step == Step::kDecide ? decision : Outcome::kAbort);
      } else {
        client.OnResult(request, StepResult::kOk);
      }
    }
  }
  return trace.append(client.done() ? "= " : "unfinished ").append(OutcomeName(client.outcome()));
}

const std::string kStepsToPrepare = "begin work:a work:b prepare:a prepare:b ";

TEST(TwoPhase, FailedStepRollsBackUnpreparedBranchesAtOnceAndPreparedOnesAfterTheAbort) {
  for (const StepResult result : {StepResult::kRefused, StepResult::kUnknown}) {
    EXPECT_EQ(TraceCommit("begin", result), "begin = abort");
    EXPECT_EQ(TraceCommit("work:a", result), "begin work:a work:b rollback:a rollback:b abort = abort");
  }
  EXPECT_EQ(TraceCommit("prepare:a", StepResult::kRefused), kStepsToPrepare + "rollback:a abort rollback:b = abort");
  EXPECT_EQ(TraceCommit("prepare:a", StepResult::kUnknown), kStepsToPrepare + "abort rollback:a rollback:b = abort");
}

TEST(TwoPhase, ReadOnlyBranchLostDecisionOrFailedCommitStillCommits) {
  EXPECT_EQ(TraceCommit("prepare:a", StepResult::kReadOnly), kStepsToPrepare + "decide commit:b = commit");
  EXPECT_EQ(TraceCommit("decide", StepResult::kUnknown), kStepsToPrepare + "decide decide commit:a commit:b = commit");
  EXPECT_EQ(TraceCommit("commit:a", StepResult::kRefused), kStepsToPrepare + "decide commit:a commit:b = commit");
}

TEST(TwoPhase, BranchesStayPreparedIfLedgerNoLongerHasTheTransaction) {
  EXPECT_EQ(TraceCommit("", StepResult::kOk, Outcome::kExpired), kStepsToPrepare + "decide = expired");
}

// Runs a transaction whose database "a" starts to work while kBegin is in flight.
struct TwoPhaseStepsTest : testing::Test {
  using enum Step;
  using enum StepResult;
  using Steps = std::vector<Step>;

  TwoPhaseStepsTest() { EXPECT_EQ(Take(), (Steps{kBegin, kWork})); }
  Steps Take() {
    Steps steps;
    for (const StepRequest& request : client.TakeRequests()) steps.push_back(request.step);
    return steps;
  }
  Steps Finish(Step step, StepResult result = kOk) {
    client.OnResult({step, step == kWork || step == kPrepare ? "a" : ""}, result);
    return Take();
  }
  Steps GiveUp() {
    client.GiveUp();
    return Take();
  }

  TwoPhaseCommit client{{"a"}, /*names_known=*/true};
};

TEST_F(TwoPhaseStepsTest, BranchIsPreparedOnlyAfterTheBeginAndRolledBackIfTheBeginFails) {
  EXPECT_EQ(Finish(kWork), Steps());
  const TwoPhaseCommit worked = client;
  EXPECT_EQ(Finish(kBegin), Steps{kPrepare});
  client = worked;
  EXPECT_EQ(Finish(kBegin, kRefused), Steps{kRollBack});
}

TEST_F(TwoPhaseStepsTest, GivingUpBeforeTheDecisionAbortsOnceAfterTheVote) {
  EXPECT_EQ(Finish(kBegin), Steps());
  EXPECT_EQ(Finish(kWork), Steps{kPrepare});
  EXPECT_EQ(GiveUp(), Steps());
  EXPECT_EQ(Finish(kPrepare), Steps{kAbort});
  EXPECT_EQ(GiveUp(), Steps());
  EXPECT_EQ(Finish(kAbort, kUnknown), Steps());
}

TEST_F(TwoPhaseStepsTest, GivingUpAfterTheDecisionWasRequestedDropsOnlyRequestsToTheLedger) {
  for (const Step step : {kBegin, kWork, kPrepare}) Finish(step);
  const TwoPhaseCommit deciding = client;
  for (const StepResult result : {kUnknown, kRefused}) {
    client.OnResult({kDecide, ""}, result);
    EXPECT_EQ(GiveUp(), Steps());
    EXPECT_TRUE(client.done() && client.outcome() == Outcome::kOpen);
    client = deciding;
  }
  client.OnOutcome({kDecide, ""}, Outcome::kCommit);
  EXPECT_EQ(GiveUp(), Steps{kCommit});
}

TEST_F(TwoPhaseStepsTest, TransactionWithoutDatabasesIsDecidedRightAfterItsBegin) {
  client = TwoPhaseCommit(std::vector<std::string>());
  EXPECT_EQ(Take(), Steps{kBegin});
  EXPECT_EQ(Finish(kBegin), Steps{kDecide});
}

TEST_F(TwoPhaseStepsTest, GivingUpRollsBackFinishedWorkAtOnce) {
  Finish(kWork);
  EXPECT_EQ(GiveUp(), Steps{kRollBack});
}

}  // namespace
}  // namespace quorate::txn
