// Tests Recovery with scripted responses: when it polls, how far it pages, and what it reports after a failure.
#include "txn/sql/recovery.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "txn/sql/names.h"

namespace quorate::txn {
namespace {

// Runs a Recovery for database "a" whose clocks stand still. The poll interval is 5 seconds.
struct ScriptedRecovery {
  static constexpr std::uint64_t kWallMs = 1'000'000;

  static Entry MakeEntry(Outcome outcome, std::uint64_t limit_ms = 0) {
    Entry entry;
    entry.id = MakeTransactionId(kWallMs, 0);
    entry.databases = {"a"};
    entry.begin_ms = kWallMs;
    entry.deadline_ms = kWallMs + limit_ms;
    entry.outcome = outcome;
    return entry;
  }
  // Answers the newest unanswered request of the given type and returns it. Returns nullopt if there is none.
  template <class Request>
  std::optional<Request> Answer(const RecoveryResponse& response) {
    for (const RecoveryRequest& request : recovery.TakeRequests(0)) unanswered.insert(unanswered.begin(), request);
    const auto found = std::ranges::find_if(
        unanswered, [](const RecoveryRequest& request) { return std::holds_alternative<Request>(request.body); });
    if (found == unanswered.end()) return std::nullopt;
    const RecoveryRequest request = *found;
    unanswered.erase(found);
    recovery.OnResponse(request.id, response, 0, kWallMs);
    return std::get<Request>(request.body);
  }
  // Lists `branch` in the database, and answers the read of its ledger entry with `entries`.
  void ListBranch(const RecoveryResponse& entries) {
    EXPECT_TRUE(Answer<ListPreparedRequest>(std::vector{branch}));
    EXPECT_TRUE(Answer<ReadEntriesRequest>(entries));
  }

  PreparedBranch branch{"raw", "", BranchName{"service", MakeTransactionId(kWallMs, 0), 1, "a"}};
  Recovery recovery{"service", 0, {"a"}, {.retention_ms = 1'000, .page_size = 2}};
  std::vector<RecoveryRequest> unanswered;
};

TEST(RecoveryPolls, DatabaseIsPolledWhenLimitOfBranchExpiresButWithinATenthAndOneInterval) {
  for (const auto& [limit_ms, due_ms] : {std::pair(2'000U, 2'000U), {1U, 500U}, {9'000U, 5'000U}}) {
    ScriptedRecovery run;
    run.ListBranch(std::vector{ScriptedRecovery::MakeEntry(Outcome::kCommit, limit_ms)});
    EXPECT_THAT(run.recovery.reports().at("a").in_doubt, testing::ElementsAre(run.branch));
    EXPECT_EQ(run.recovery.due_ms(), due_ms);
    EXPECT_THAT(run.recovery.TakeRequests(due_ms - 1), testing::IsEmpty());
    EXPECT_TRUE(std::holds_alternative<ListPreparedRequest>(run.recovery.TakeRequests(due_ms).at(0).body));
  }
}

TEST(RecoveryPolls, ExpiredBranchEndsAsLedgerAnswersAndStaysInDoubtIfDatabaseRefuses) {
  for (const Outcome outcome : {Outcome::kCommit, Outcome::kAbort}) {
    ScriptedRecovery run;
    run.ListBranch(std::vector{ScriptedRecovery::MakeEntry(Outcome::kOpen)});
    EXPECT_TRUE(run.Answer<ExpireEntryRequest>(outcome));
    EXPECT_EQ(run.Answer<EndBranchRequest>(Status::Unavailable("denied")).value().commit, outcome == Outcome::kCommit);
    EXPECT_EQ(run.Answer<RecordEndedRequest>(std::monostate()).value().entry.id, run.branch.name->transaction);
    EXPECT_THAT(run.recovery.reports().at("a").in_doubt, testing::ElementsAre(run.branch));
    EXPECT_EQ(run.recovery.reports().at("a").refusal, "denied");
  }
}

TEST(RecoveryPolls, EndTimeThatTheLedgerHasIsNotRecordedAgain) {
  ScriptedRecovery run;
  Entry entry = ScriptedRecovery::MakeEntry(Outcome::kCommit);
  entry.ended_ms = ScriptedRecovery::kWallMs;
  run.ListBranch(std::vector{entry});
  EXPECT_TRUE(run.Answer<EndBranchRequest>(std::monostate()));
  EXPECT_FALSE(run.Answer<RecordEndedRequest>(std::monostate()));
}

TEST(RecoveryPolls, BranchStaysInDoubtIfLedgerGivesNoDecision) {
  ScriptedRecovery unread, unanswered, expired;
  unread.ListBranch(Status::Unavailable("no leader"));
  for (ScriptedRecovery* run : {&unanswered, &expired})
    run->ListBranch(std::vector{ScriptedRecovery::MakeEntry(Outcome::kOpen)});
  unanswered.Answer<ExpireEntryRequest>(Status::Unavailable("no leader"));
  expired.Answer<ExpireEntryRequest>(Outcome::kExpired);
  for (ScriptedRecovery* run : {&unread, &unanswered, &expired}) {
    EXPECT_FALSE(run->Answer<EndBranchRequest>(std::monostate()));
    EXPECT_THAT(run->recovery.reports().at("a").in_doubt, testing::ElementsAre(run->branch));
  }
}

TEST(RecoveryPolls, OnePollReadsAtMostFiftyPagesAndStopsAtRecentIdsOrEntriesThatMustStay) {
  const auto pages_read = [](std::uint64_t id_age_ms, Outcome outcome) {
    ScriptedRecovery run;
    run.Answer<ListOldestRequest>(std::vector<Entry>());  // The search for unknown databases.
    std::vector page(2, ScriptedRecovery::MakeEntry(outcome));
    std::uint64_t pages = 0;
    for (std::string after; pages < 100; after = page.back().id, ++pages) {
      for (const int i : {0, 1}) page[i].id = MakeTransactionId(ScriptedRecovery::kWallMs - id_age_ms, 2 * pages + i);
      const std::optional<ListOldestRequest> request = run.Answer<ListOldestRequest>(page);
      if (!request) break;
      EXPECT_EQ(request->after, after);
    }
    return pages;
  };
  EXPECT_EQ(pages_read(1'000, Outcome::kCommit), 50U);
  EXPECT_EQ(pages_read(999, Outcome::kCommit), 1U);
  EXPECT_EQ(pages_read(1'000, Outcome::kOpen), 1U);
}

}  // namespace
}  // namespace quorate::txn
