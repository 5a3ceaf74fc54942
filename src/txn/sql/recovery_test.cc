// Tests Recovery with scripted responses: when it polls, how far it pages, and what it reports after a failure.
#include "txn/sql/recovery.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>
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
    run.ListBranch(std::vector{ScriptedRecovery::MakeEntry(Outcome::kOpen, limit_ms)});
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

// Runs Recovery in rounds of five seconds. The ledger and the databases change only when a test changes them.
struct RecoveryRoundsTest : testing::Test {
  Entry& AddEntry(const std::string& id, Outcome outcome, std::vector<std::string> databases = {"a"}) {
    Entry& entry = ledger[id];
    entry.id = id;
    entry.outcome = outcome;
    entry.databases = std::move(databases);
    entry.create_revision = 10;
    return entry;
  }
  void AddBranch(const std::string& database, const std::string& id, std::uint32_t attempt = 1) {
    branches[database].push_back({id, "", BranchName{"service", id, attempt, database}});
  }
  RecoveryResponse Respond(const RecoveryRequestBody& body) {
    const auto log = [this](const char* verb, const std::string& id) { writes.append(verb).append(id).append(" "); };
    if (const auto* list = std::get_if<ListPreparedRequest>(&body))
      return list->database == down ? RecoveryResponse(Status::Unavailable("down")) : branches[list->database];
    if (down == "ledger") return Status::Unavailable("down");
    if (const auto* expire = std::get_if<ExpireEntryRequest>(&body)) log("expire:", expire->id);
    if (const auto* end = std::get_if<EndBranchRequest>(&body)) log("end:", end->branch.raw_name);
    if (const auto* close = std::get_if<CloseEntryRequest>(&body)) log("close:", close->entry.id);
    if (const auto* record = std::get_if<RecordEndedRequest>(&body)) {
      for (const std::string& name : record->entry.found_in) log("found:", name);
      for (const std::string& name : record->entry.missing_in) log("missing:", name);
    }
    if (const auto* forget = std::get_if<ForgetEntriesRequest>(&body)) {
      EXPECT_FALSE(forget->entries.empty());
      for (const Entry& entry : forget->entries) log("forget:", entry.id);
    }
    std::vector<Entry> entries;
    entries.reserve(ledger.size());
    for (const auto& [id, entry] : ledger) entries.push_back(entry);
    return entries;
  }
  // Returns the changes that recovery requested, with "|" after each round.
  std::string Rounds(int count) {
    for (; count > 0; --count, now_ms += 5'000, writes += "|") {
      for (auto requests = recovery.TakeRequests(now_ms); !requests.empty(); requests = recovery.TakeRequests(now_ms)) {
        for (const RecoveryRequest& request : requests) {
          const RecoveryResponse response = Respond(request.body);
          for (int copy = 0; copy < 2; ++copy) recovery.OnResponse(request.id, response, now_ms, wall_ms);
        }
      }
      EXPECT_GT(recovery.due_ms(), now_ms);
    }
    return std::exchange(writes, {});
  }

  std::map<std::string, Entry> ledger;
  std::map<std::string, std::vector<PreparedBranch>> branches;
  std::string down, writes;
  std::uint64_t now_ms = 0, wall_ms = 0;
  Recovery recovery{"service", 0, {"a", "b"}, {.retention_ms = 10'000'000}};
};

TEST_F(RecoveryRoundsTest, OpenEntryExpiresAtItsLimitUnlessItPredatesARestore) {
  for (const auto& [id, begin_ms] : {std::pair("x", 30U), {"y", 20U}, {"z", 40U}})
    AddEntry(id, Outcome::kOpen).begin_ms = begin_ms;
  AddEntry("decided", Outcome::kAbort).begin_ms = 1;
  ledger["y"].deadline_ms = 5'020;
  ledger["z"].create_revision = 9;
  recovery.SetRestoreRevision(9);
  EXPECT_EQ(Rounds(2), "expire:x |expire:x expire:y |");
  down = "ledger";
  EXPECT_EQ(Rounds(1), "|");
  EXPECT_EQ(recovery.oldest_open_ms(), 20U);
  down.clear();
  ledger.clear();
  Rounds(1);
  EXPECT_EQ(recovery.oldest_open_ms(), 0U);
}

TEST_F(RecoveryRoundsTest, BranchThatOutlivesItsClientsDecisionForTwoPollsEndsBeforeItsLimit) {
  for (const auto& [id, outcome] :
       {std::pair("aborted", Outcome::kAbort), {"committed", Outcome::kCommit}, {"open", Outcome::kOpen}}) {
    AddEntry(id, outcome).deadline_ms = 60'000;
    AddBranch("a", id);
  }
  EXPECT_EQ(Rounds(2), "|end:aborted end:committed |");
}

TEST_F(RecoveryRoundsTest, OwnBranchEndsInTheFirstPollIfItsDeadlineIsMoreThanAnHourAgo) {
  AddEntry("x", Outcome::kAbort).deadline_ms = 60'000;
  branches["a"] = {{"foreign", "", std::nullopt}, {"other", "", BranchName{"other", "x", 1, "a"}}};
  AddBranch("a", "x");
  wall_ms = 3'660'001;
  EXPECT_EQ(Rounds(1), "end:x |");
  EXPECT_TRUE(recovery.reports().at("a").in_doubt.empty());
}

TEST_F(RecoveryRoundsTest, AfterARestoreOnlyALaterDecisionOfAnOperatorRollsBack) {
  recovery.SetRestoreRevision(20);
  for (const std::string id : {"client", "earlier", "later"}) {
    AddEntry(id, Outcome::kAbort, {"b"}).by_operator = id != "client";
    ledger[id].decision_revision = id == "earlier" ? 20 : 21;
    AddBranch("a", id);
  }
  EXPECT_EQ(Rounds(1), "end:later |");
}

TEST_F(RecoveryRoundsTest, AbsenceOfABranchCountsOnlyAfterALaterListingAndALaterReadOfTheEntry) {
  Entry& entry = AddEntry("x", Outcome::kCommit);
  entry.by_operator = true;
  EXPECT_EQ(Rounds(3), "||missing:a |");
  entry.missing_in = {"a"};
  EXPECT_EQ(Rounds(2), "||");
  EXPECT_EQ(recovery.reports().at("a").missing, std::vector<std::string>{"x"});
  AddBranch("a", "x");
  EXPECT_EQ(Rounds(2), "found:a |found:a |");
  EXPECT_EQ(recovery.reports().at("a").in_doubt, branches["a"]);
  entry.found_in = std::exchange(entry.missing_in, {});
  entry.ended_ms = 1;
  EXPECT_EQ(Rounds(1), "end:x |");
  branches.clear();
  EXPECT_EQ(Rounds(1), "close:x |");
}

TEST_F(RecoveryRoundsTest, OperatorDecisionWithinTheLimitIsClosedAfterTheLimitIfItsDatabasesAreConfigured) {
  AddEntry("unconfigured", Outcome::kCommit, {"c"}).by_operator = true;
  AddEntry("client", Outcome::kCommit);
  Entry& entry = AddEntry("x", Outcome::kCommit);
  entry.by_operator = true;
  entry.deadline_ms = 15'000;
  EXPECT_EQ(Rounds(5), "||||close:x |");
  for (const std::uint32_t attempt : {2U, 1U}) {  // An attempt that was not listed for a while is tracked from scratch.
    entry.attempt = attempt;
    EXPECT_EQ(Rounds(3), "||close:x |");
  }
}

TEST_F(RecoveryRoundsTest, EntryIsForgottenOnlyAfterItsRetentionAndWhenNoBranchCanBeLeft) {
  wall_ms = 10'000'000;
  recovery.SetRestoreRevision(9);
  AddEntry("old", Outcome::kAbort);
  AddBranch("a", "old", 2);
  AddEntry("decided", Outcome::kCommit).decided_ms = 1;
  AddEntry("ended", Outcome::kCommit).ended_ms = 1;
  AddEntry("restored", Outcome::kCommit).create_revision = 9;
  AddEntry("unconfigured", Outcome::kCommit, {"c"});
  AddEntry("in-b", Outcome::kCommit, {"b"});
  AddEntry("x", Outcome::kCommit);
  AddBranch("a", "x");
  down = "b";
  EXPECT_EQ(Rounds(4), "end:x |forget:old end:x |end:x |forget:old end:x |");
  branches.clear();
  down.clear();
  EXPECT_EQ(Rounds(4), "|forget:old forget:x forget:in-b ||forget:old forget:x forget:in-b |");
}

TEST_F(RecoveryRoundsTest, AtMost32UnknownDatabasesAreReportedEachWithItsFirstTransaction) {
  AddEntry("first", Outcome::kCommit, {"a", "not a name", "0"});
  Entry& second = AddEntry("second", Outcome::kCommit);
  for (int i = 0; i < 40; ++i) second.databases.push_back(std::to_string(i));
  Rounds(1);
  EXPECT_EQ(recovery.reports().size(), 34U);
  EXPECT_TRUE(recovery.reports().contains("31"));
  EXPECT_TRUE(recovery.reports().at("0").problem.starts_with("transaction first "));
}

TEST(RecoveryPolls, NothingMoreIsRequestedDuringAListingOrAfterAnEmptyListingOrAShortPage) {
  ScriptedRecovery run;
  Entry entry = ScriptedRecovery::MakeEntry(Outcome::kCommit);
  entry.id = MakeTransactionId(1, 0);
  entry.databases = {"typo"};
  run.Answer<ListOpenRequest>(std::vector{entry});
  EXPECT_TRUE(run.recovery.reports().contains("typo"));
  EXPECT_EQ(run.recovery.due_ms(), 5'000U);
  for (const bool requested : {true, true, false})
    EXPECT_EQ(run.Answer<ListOldestRequest>(std::vector{entry}).has_value(), requested);
  run.Answer<ListPreparedRequest>(std::vector<PreparedBranch>());
  EXPECT_FALSE(run.Answer<ReadEntriesRequest>(std::vector<Entry>()));
}

TEST(RecoveryPolls, ReportAppearsOnlyAfterTheLastResponseOfAPoll) {
  for (const bool by_operator : {false, true}) {
    ScriptedRecovery run;
    Entry entry = ScriptedRecovery::MakeEntry(by_operator ? Outcome::kAbort : Outcome::kOpen);
    entry.by_operator = by_operator;
    entry.attempt = run.branch.name->attempt = 2;
    run.ListBranch(std::vector{entry});
    run.Answer<ExpireEntryRequest>(Outcome::kAbort);
    run.Answer<EndBranchRequest>(std::monostate());
    EXPECT_TRUE(run.recovery.reports().empty());
    EXPECT_EQ(run.Answer<RecordEndedRequest>(std::monostate()).value().entry.attempt, 2U);
    EXPECT_TRUE(run.recovery.reports().contains("a"));
  }
}

TEST(RecoveryPolls, LedgerIsPolledAtTheEarliestLimitEvenIfADatabaseGivesAWrongResponse) {
  ScriptedRecovery run;
  run.Answer<ListPreparedRequest>(std::monostate());
  EXPECT_NE(run.recovery.reports().at("a").problem, "");
  run.Answer<ListOpenRequest>(std::vector{ScriptedRecovery::MakeEntry(Outcome::kOpen, 1'000),
                                          ScriptedRecovery::MakeEntry(Outcome::kOpen, 2'000)});
  EXPECT_EQ(run.recovery.due_ms(), 1'000U);
}

}  // namespace
}  // namespace quorate::txn
