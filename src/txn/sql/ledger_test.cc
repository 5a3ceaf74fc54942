// Tests the ledger's calls and Recovery against ModelStore, and the encodings of reports and branch names.
#include "txn/sql/ledger.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <tuple>
#include <vector>

#include "txn/sql/limit_timers.h"
#include "txn/sql/names.h"
#include "txn/sql/recovery.h"
#include "txn/sql/report.h"
#include "txn/sql/testing/model_store.h"

namespace quorate::txn {
namespace {

const std::string kId = "1766327211123-a";

struct LedgerTest : testing::Test {
  LedgerIdentity identity() { return ::quorate::txn::Run(&store, IdentifyCall(1)).identity(); }
  BeginCall Start(const std::string& id, std::vector<std::string> databases = {"a", "b"}, bool retry = false) {
    return ::quorate::txn::Run(&store, BeginCall(identity(), {id, std::move(databases), 100, 1'000, retry}));
  }
  DecideCall Commit(const std::string& digest = "d1", bool compares_hold = true, std::uint32_t attempt = 1) {
    return ::quorate::txn::Run(&store, DecideCall(identity(), {kId, attempt, Outcome::kCommit, true, digest, "", 200}),
                               compares_hold);
  }
  DecideCall Abort(std::uint32_t attempt = 1) {
    return ::quorate::txn::Run(
        &store, DecideCall(identity(), {kId, attempt, Outcome::kAbort, false, "", "a statement failed", 200}));
  }
  Entry Read() {
    std::vector<StoredValue> found;
    store.Read(EntryRangeOf(kId), &found);
    const std::vector<Entry> entries = ParseEntries(found);
    return entries.empty() ? Entry() : entries.back();
  }
  ModelStore store;
};

TEST(LedgerEntries, UnknownKeyBelowAnEntryDoesNotChangeTheEntry) {
  const std::string key = "quorate/dtx/t/" + kId + "/01";
  const std::vector<Entry> entries = ParseEntries(
      {{key, "begun=1 limit=2 databases=a", 3, 3}, {key + "/ended", "at=4", 5, 5}, {key + "/note", "at=6", 7, 7}});
  ASSERT_EQ(entries.size(), 1U);
  EXPECT_EQ(entries[0].outcome, Outcome::kOpen);
  EXPECT_EQ(entries[0].ended_ms, 4U);
  EXPECT_EQ(entries[0].ended_revision, 5);
}

TEST_F(LedgerTest, CommitWritesOutcomeAndClientKeysTogether) {
  EXPECT_EQ(Start(kId).result()->outcome, Outcome::kOpen);
  EXPECT_FALSE(store.Has(kClientKey));
  const DecideCall decided = Commit();
  EXPECT_EQ(*decided.result(), Outcome::kCommit);
  EXPECT_FALSE(decided.repeated());
  EXPECT_TRUE(store.Has(kClientKey));
  const Entry entry = Read();
  EXPECT_EQ(entry.outcome, Outcome::kCommit);
  EXPECT_THAT(entry.databases, testing::ElementsAre("a", "b"));
  EXPECT_EQ(entry.deadline_ms, 1'000);
  EXPECT_EQ(entry.digest, "d1");
}

TEST_F(LedgerTest, DecisionCanBeginNextTransaction) {
  const std::string next = "1766327211124-b";
  const std::string another = "1766327211125-c";
  const auto decide = [&](const std::string& id, const std::string& next_id, bool compares_hold = true) {
    DecideArguments arguments{.id = id, .with_client_txn = true, .digest = "d1", .now_ms = 200};
    arguments.begin_next = BeginArguments{next_id, {"a", "b"}, 200, 1'200, false};
    return ::quorate::txn::Run(&store, DecideCall(identity(), arguments), compares_hold);
  };
  const auto open = [&] {
    std::vector<StoredValue> found;
    store.Read(OpenEntriesRange(""), &found);
    std::vector<std::string> ids;
    for (const auto& [id, attempt] : ParseOpenKeys(found)) ids.push_back(id);
    return ids;
  };
  ASSERT_TRUE(Start(kId).result().ok());
  EXPECT_TRUE(decide(kId, next).began_next());
  EXPECT_THAT(open(), testing::ElementsAre(next));
  EXPECT_FALSE(decide(kId, another).began_next()) << "it was decided before";
  EXPECT_FALSE(decide(next, another, false).began_next()) << "its compares did not hold";
  EXPECT_THAT(open(), testing::IsEmpty());
  // The decision succeeds even if the next id is already taken.
  ASSERT_TRUE(Start(another).result().ok());
  const DecideCall taken = decide(another, kId);
  EXPECT_EQ(*taken.result(), Outcome::kCommit);
  EXPECT_FALSE(taken.began_next());
  EXPECT_EQ(Read().begin_ms, 100);
}

TEST_F(LedgerTest, UnusedEntryIsDeletedUnlessDecided) {
  const std::string before = (identity(), store.Describe());
  ASSERT_TRUE(Start(kId).result().ok());
  store.Run(DeleteUnusedEntry(kId));
  EXPECT_EQ(store.Describe(), before);
  ASSERT_TRUE(Start(kId).result().ok());
  ASSERT_TRUE(Abort().result().ok());
  store.Run(DeleteUnusedEntry(kId));
  EXPECT_EQ(Read().outcome, Outcome::kAbort);
}

TEST_F(LedgerTest, RepeatingACallChangesNothing) {
  ASSERT_TRUE(Start(kId).result().ok());
  EXPECT_EQ(Start(kId).result()->begin_ms, 100);
  ASSERT_TRUE(Commit().result().ok());
  const std::string before = store.Describe();
  const DecideCall again = Commit("d1", false);  // The first commit has made its own compares false.
  EXPECT_EQ(*again.result(), Outcome::kCommit);
  EXPECT_TRUE(again.repeated());
  EXPECT_EQ(*Abort().result(), Outcome::kCommit);
  EXPECT_EQ(Start(kId).result()->outcome, Outcome::kCommit);
  EXPECT_EQ(store.Describe(), before);
}

TEST_F(LedgerTest, ReusingIdWithDifferentContentFails) {
  ASSERT_TRUE(Start(kId).result().ok());
  EXPECT_EQ(Start(kId, {"a"}).result().status().code(), StatusCode::kAlreadyExists);
  ASSERT_TRUE(Commit("d1").result().ok());
  EXPECT_EQ(Commit("d2").result().status().code(), StatusCode::kAlreadyExists);
}

TEST_F(LedgerTest, FailedCompareAbortsPermanently) {
  ASSERT_TRUE(Start(kId).result().ok());
  const DecideCall decided = Commit("d1", false);
  EXPECT_EQ(*decided.result(), Outcome::kAbort);
  EXPECT_TRUE(decided.compares_failed());
  EXPECT_EQ(*Commit("d1", true).result(), Outcome::kAbort);
  EXPECT_FALSE(store.Has(kClientKey));
}

TEST_F(LedgerTest, DecidingUnknownTransactionReturnsExpired) {
  EXPECT_EQ(*Commit().result(), Outcome::kExpired);
  EXPECT_EQ(*Abort().result(), Outcome::kExpired);
  EXPECT_FALSE(store.Has(kClientKey));
}

TEST_F(LedgerTest, OperatorCanDecideUnknownTransaction) {
  DecideArguments arguments{.id = kId, .requested = Outcome::kCommit, .reason = "ann: as the books say", .now_ms = 300};
  EXPECT_EQ(*::quorate::txn::Run(&store, DecideCall(identity(), arguments)).result(), Outcome::kExpired);
  arguments.by_operator = true;
  const DecideCall decided = ::quorate::txn::Run(&store, DecideCall(identity(), arguments));
  EXPECT_EQ(*decided.result(), Outcome::kCommit);
  EXPECT_TRUE(decided.adopted());
  EXPECT_EQ(Read().outcome, Outcome::kCommit);
  EXPECT_EQ(Read().reason, "ann: as the books say");
  EXPECT_LE(Read().deadline_ms, 300) << "recovery goes at it at once";
  arguments.requested = Outcome::kAbort;
  const DecideCall again = ::quorate::txn::Run(&store, DecideCall(identity(), arguments));
  EXPECT_EQ(*again.result(), Outcome::kCommit) << "an outcome is written once";
  EXPECT_FALSE(again.adopted());
}

TEST_F(LedgerTest, RetryAbortsOpenAttemptAndStartsNewOneUnlessCommitted) {
  EXPECT_EQ(Start(kId, {"a", "b"}, true).result()->attempt, 1);
  EXPECT_EQ(Start(kId, {"a", "b"}, true).result()->attempt, 2);
  EXPECT_EQ(*Commit("d1", true, 1).result(), Outcome::kAbort) << "whoever was at it before";
  EXPECT_FALSE(store.Has(kClientKey));
  EXPECT_EQ(*Commit("d1", true, 2).result(), Outcome::kCommit);
  EXPECT_EQ(Start(kId, {"a", "b"}, true).result()->outcome, Outcome::kCommit);
  // A transaction that is open in a restored store may have been committed after the backup was taken.
  const std::string other = "1766327211124-b";
  ASSERT_TRUE(Start(other).result().ok());
  store.cluster = 8;
  EXPECT_EQ(Start(other, {"a", "b"}, true).result().status().code(), StatusCode::kFailedPrecondition);
}

TEST_F(LedgerTest, BeginAfterAbortStartsNewAttemptOnlyWithRetry) {
  ASSERT_TRUE(Start(kId).result().ok());
  ASSERT_TRUE(Abort().result().ok());
  EXPECT_EQ(Start(kId).result()->outcome, Outcome::kAbort);
  EXPECT_EQ(Start(kId, {"a", "b"}, true).result()->attempt, 2);
  EXPECT_EQ(*Commit("d1", true, 2).result(), Outcome::kCommit);
  EXPECT_EQ(Start(kId, {"a", "b"}, true).result()->outcome, Outcome::kCommit);
  EXPECT_EQ(Read().attempt, 2);
}

TEST_F(LedgerTest, OpenTransactionIsListedUntilDecided) {
  const auto open = [this] {
    std::vector<StoredValue> found;
    store.Read(OpenEntriesRange(""), &found);
    return ParseOpenKeys(found);
  };
  ASSERT_TRUE(Start(kId).result().ok());
  EXPECT_THAT(open(), testing::ElementsAre(std::pair(kId, 1u)));
  ASSERT_TRUE(Commit().result().ok());
  EXPECT_THAT(open(), testing::IsEmpty());
}

TEST_F(LedgerTest, TransactionBegunBeforeRestoreIsNotDecidedUntilAccepted) {
  ASSERT_TRUE(Start(kId).result().ok());
  const LedgerIdentity before = identity();
  store.cluster = 8;
  EXPECT_EQ(identity().service, before.service) << "its branches are still its own";
  EXPECT_NE(identity().restore_revision, 0);
  EXPECT_EQ(Commit().result().status().code(), StatusCode::kFailedPrecondition);
  const std::string fresh = "1766327211124-b";
  ASSERT_TRUE(Start(fresh).result().ok());
  EXPECT_EQ(
      *::quorate::txn::Run(&store, DecideCall(identity(), {fresh, 1, Outcome::kCommit, true, "d", "", 300})).result(),
      Outcome::kCommit);
  // The old transaction can be decided once an operator accepts the restore.
  store.Run(AcceptRestored(identity()));
  EXPECT_EQ(identity().restore_revision, 0);
  EXPECT_EQ(*Commit().result(), Outcome::kCommit);
}

TEST_F(LedgerTest, CallWithOldIdentityReportsStale) {
  const LedgerIdentity old = identity();
  store.cluster = 8;
  identity();
  EXPECT_TRUE(::quorate::txn::Run(&store, BeginCall(old, {kId, {"a"}, 100, 1'000, false})).stale());
  EXPECT_TRUE(::quorate::txn::Run(&store, DecideCall(old, {kId, 1, Outcome::kCommit, true, "d", "", 1})).stale());
}

// ---- Recovery

struct RecoveryTest : LedgerTest {
  static constexpr std::size_t kPage = 3;
  std::vector<Entry> EntriesAfter(const std::string& id) {
    std::vector<StoredValue> found;
    store.Read(AllEntriesRange(id), &found);
    return ParseEntries(found);
  }
  PreparedBranch Branch(const std::string& id) {
    const BranchName name{identity().service, id, 1, "a"};
    return {PostgresName(name), "", name};
  }
  // Answers recovery's requests until it has none left, and returns the branches that it asked to end. Database "a"
  // lists `prepared`, and the other databases list nothing.
  std::vector<EndBranchRequest> RunRecovery(Recovery* recovery, const std::vector<PreparedBranch>& prepared,
                                            std::uint64_t now_ms) {
    std::vector<EndBranchRequest> ends;
    for (std::vector<RecoveryRequest> requests = recovery->TakeRequests(now_ms); !requests.empty();
         requests = recovery->TakeRequests(now_ms)) {
      for (const RecoveryRequest& request : requests) {
        RecoveryResponse answer = std::monostate();
        if (const auto* list = std::get_if<ListPreparedRequest>(&request.body))
          answer = list->database == "a" ? prepared : std::vector<PreparedBranch>();
        if (databases_down && std::holds_alternative<ListPreparedRequest>(request.body))
          answer = Status::Unavailable("connection refused");
        if (const auto* note = std::get_if<RecordEndedRequest>(&request.body))
          store.Run(RecordEnded(note->entry, now_ms));
        if (const auto* close = std::get_if<CloseEntryRequest>(&request.body)) store.Run(CloseEntry(close->entry));
        if (std::holds_alternative<ReadEntriesRequest>(request.body) ||
            std::holds_alternative<ListOpenRequest>(request.body)) {
          std::vector<StoredValue> found;
          store.Read(AllEntriesRange(""), &found);
          std::vector<Entry> entries = ParseEntries(found);
          if (std::holds_alternative<ListOpenRequest>(request.body))
            std::erase_if(entries, [](const Entry& candidate) {
              return candidate.outcome != Outcome::kOpen && !candidate.by_operator;
            });
          answer = entries;
        }
        if (const auto* oldest = std::get_if<ListOldestRequest>(&request.body)) {
          std::vector<Entry> page = EntriesAfter(oldest->after);
          if (page.size() > kPage) page.resize(kPage);
          answer = page;
        }
        if (const auto* forget = std::get_if<ForgetEntriesRequest>(&request.body)) {
          for (const Entry& entry : forget->entries) store.Run(ForgetEntry(entry));
        }
        if (const auto* expire = std::get_if<ExpireEntryRequest>(&request.body)) expired.push_back(expire->id);
        if (const auto* end = std::get_if<EndBranchRequest>(&request.body)) ends.push_back(*end);
        recovery->OnResponse(request.id, answer, now_ms, now_ms + wall_ahead_ms);
      }
    }
    return ends;
  }
  bool databases_down = false;
  std::uint64_t wall_ahead_ms = 0;   // How far the wall clock is ahead of the monotonic clock.
  std::vector<std::string> expired;  // The ids that recovery has asked to abort.
};

TEST_F(RecoveryTest, UnknownBranchIsReportedAndNotEnded) {
  Recovery recovery(identity().service, 0, {"a"}, {});
  EXPECT_THAT(RunRecovery(&recovery, {Branch(kId)}, 10'000), testing::IsEmpty());
  EXPECT_THAT(recovery.reports().at("a").unknown_branches, testing::ElementsAre(Branch(kId)));
}

TEST_F(RecoveryTest, AfterRestoreCommitsAreFinishedAndRollbacksAreDeferred) {
  const std::string aborted = "1766327211124-b";
  ASSERT_TRUE(Start(kId).result().ok());
  ASSERT_TRUE(Commit().result().ok());
  ASSERT_TRUE(Start(aborted).result().ok());
  store.cluster = 8;
  Recovery recovery(identity().service, identity().restore_revision, {"a"}, {});
  RunRecovery(&recovery, {Branch(kId), Branch(aborted)}, 5'000);  // Starts the limit timers.
  const std::vector<EndBranchRequest> ends = RunRecovery(&recovery, {Branch(kId), Branch(aborted)}, 10'000);
  ASSERT_EQ(ends.size(), 1);
  EXPECT_TRUE(ends[0].commit);
  EXPECT_EQ(ends[0].branch, Branch(kId));
  EXPECT_THAT(recovery.reports().at("a").awaiting_operator, testing::ElementsAre(Branch(aborted)));
}

TEST_F(RecoveryTest, MissingBranchOfOperatorDecisionIsReported) {
  const auto resolve = [this](const std::string& id) {
    return *::quorate::txn::Run(
                &store,
                DecideCall(
                    identity(),
                    {.id = id, .requested = Outcome::kAbort, .reason = "ann: x", .now_ms = 5'000, .by_operator = true}))
                .result();
  };
  const std::string single_database_id = "1766327211124-b";
  ASSERT_TRUE(Start(kId).result().ok());
  ASSERT_TRUE(Start(single_database_id, {"a"}).result().ok());
  ASSERT_EQ(resolve(kId), Outcome::kAbort);
  ASSERT_EQ(resolve(single_database_id), Outcome::kAbort);
  Recovery first(identity().service, 0, {"a", "b"}, {});
  RunRecovery(&first, {Branch(kId), Branch(single_database_id)}, 5'000);  // Starts the limit timers.
  // Recovery records that it found the branch before it ends the branch, so that a successor knows this too.
  EXPECT_THAT(RunRecovery(&first, {Branch(kId), Branch(single_database_id)}, 10'000), testing::IsEmpty());
  EXPECT_THAT(Read().found_in, testing::ElementsAre("a"));
  Recovery another(identity().service, 0, {"a", "b"}, {});
  RunRecovery(&another, {Branch(kId), Branch(single_database_id)}, 15'000);
  EXPECT_THAT(RunRecovery(&another, {Branch(kId), Branch(single_database_id)}, 20'000), testing::SizeIs(2));
  for (std::uint64_t now_ms = 30'000; now_ms <= 50'000; now_ms += 10'000) RunRecovery(&another, {}, now_ms);
  EXPECT_THAT(Read().missing_in, testing::ElementsAre("b"));
  EXPECT_THAT(another.reports().at("b").missing, testing::ElementsAre(kId));
  EXPECT_THAT(another.reports().at("a").missing, testing::IsEmpty());
  std::vector<StoredValue> open;
  store.Read(OpenEntriesRange(""), &open);
  EXPECT_EQ(ParseOpenKeys(open).size(), 1) << "the other one is carried out everywhere";
}

TEST_F(RecoveryTest, EachAttemptHasItsOwnOutcome) {
  ASSERT_TRUE(Start(kId).result().ok());
  ASSERT_TRUE(Abort().result().ok());
  ASSERT_TRUE(Start(kId, {"a", "b"}, true).result().ok());
  ASSERT_TRUE(Commit("d1", true, 2).result().ok());
  const BranchName name{identity().service, kId, 2, "a"};
  Recovery recovery(identity().service, 0, {"a"}, {});
  RunRecovery(&recovery, {{PostgresName(name), "", name}, Branch(kId)}, 5'000);  // Starts the limit timers.
  const std::vector<EndBranchRequest> ends =
      RunRecovery(&recovery, {{PostgresName(name), "", name}, Branch(kId)}, 10'000);
  ASSERT_EQ(ends.size(), 2);
  EXPECT_TRUE(ends[0].commit);
  EXPECT_FALSE(ends[1].commit);
}

TEST_F(RecoveryTest, BranchIsNotEndedBeforeTimeLimit) {
  ASSERT_TRUE(Start(kId).result().ok());
  ASSERT_TRUE(Commit().result().ok());
  Recovery recovery(identity().service, 0, {"a"}, {});
  EXPECT_THAT(RunRecovery(&recovery, {Branch(kId)}, 999), testing::IsEmpty());
  EXPECT_THAT(RunRecovery(&recovery, {Branch(kId)}, 999 + 5'000), testing::SizeIs(1));
}

TEST_F(RecoveryTest, LimitExpiresAfterItsDurationWhateverTheClockSkew) {
  constexpr std::uint64_t kBeginMs = 100'000'000;
  ASSERT_TRUE(
      ::quorate::txn::Run(&store, BeginCall(identity(), {kId, {"a"}, kBeginMs, kBeginMs + 2'000})).result().ok());
  for (const std::uint64_t wall_ms : {std::uint64_t{0}, kBeginMs - 30'000, kBeginMs + 30'000, 2 * kBeginMs}) {
    wall_ahead_ms = wall_ms;
    expired.clear();
    Recovery recovery(identity().service, 0, {"a"}, {});
    RunRecovery(&recovery, {Branch(kId)}, 0);
    EXPECT_EQ(recovery.due_ms(), 2'000);
    RunRecovery(&recovery, {Branch(kId)}, 1'999);
    EXPECT_THAT(expired, testing::IsEmpty());
    RunRecovery(&recovery, {Branch(kId)}, 2'000);
    EXPECT_THAT(expired, testing::Contains(kId));
  }
}

TEST(LimitTimers, TimersOfFinishedTransactionsAreDroppedAndOthersKeepRunning) {
  LimitTimers timers;
  Entry slow;
  slow.deadline_ms = 3'600'000;
  for (std::uint64_t now_ms = 0; now_ms <= slow.deadline_ms; now_ms += 1'000) {
    Entry brief;
    brief.id = std::to_string(now_ms);
    EXPECT_EQ(timers.RemainingMs(brief, now_ms), 0);
    ASSERT_EQ(timers.RemainingMs(slow, now_ms), slow.deadline_ms - now_ms);
    ASSERT_LE(timers.size(), 1'202);
  }
}

TEST_F(RecoveryTest, UnknownDatabaseIsReportedUntilNoTransactionNamesIt) {
  for (std::size_t i = 0; i < 2 * kPage; ++i)
    ASSERT_TRUE(Start("1766327211000-" + std::to_string(i), {"a"}).result().ok());
  ASSERT_TRUE(Start(kId, {"a", "typo"}).result().ok());
  ASSERT_TRUE(Commit().result().ok());
  Recovery recovery(identity().service, 0, {"a"}, {.page_size = kPage});
  std::uint64_t now_ms = 0;
  for (; now_ms < 15'000; now_ms += 5'000) RunRecovery(&recovery, {}, now_ms);
  for (; now_ms < 60'000; now_ms += 5'000) {
    ASSERT_THAT(recovery.reports().at("typo").problem, testing::HasSubstr(kId));
    RunRecovery(&recovery, {}, now_ms);
  }
  store.Run(ForgetEntry(Read()));
  for (; now_ms < 90'000; now_ms += 5'000) RunRecovery(&recovery, {}, now_ms);
  EXPECT_THAT(recovery.reports(), testing::ElementsAre(testing::Key("a")));
}

TEST_F(RecoveryTest, OperatorOutcomeOfUnknownIdIsKeptUntilEveryDatabaseAnswers) {
  ASSERT_TRUE(::quorate::txn::Run(&store, DecideCall(identity(), {.id = kId, .reason = "ann: x", .by_operator = true}))
                  .adopted());
  Recovery recovery(identity().service, 0, {"a"}, {});
  std::uint64_t now_ms = 0;
  for (databases_down = true; now_ms < 3 * RecoveryOptions().retention_ms; now_ms += 3'600'000)
    RunRecovery(&recovery, {}, now_ms);
  EXPECT_EQ(Read().outcome, Outcome::kCommit);
  databases_down = false;
  for (int round = 0; round < 3; ++round) RunRecovery(&recovery, {}, now_ms += 5'000);
  EXPECT_THAT(EntriesAfter(""), testing::IsEmpty());
}

TEST_F(RecoveryTest, ForgettingKeepsUpWithNewOutcomes) {
  constexpr std::size_t kDecisionsPerPoll = 5 * kPage;
  Recovery recovery(identity().service, 0, {"a"}, {.interval_ms = 1'000, .retention_ms = 4'000, .page_size = kPage});
  for (std::uint64_t poll = 0; poll < 20; ++poll) {
    const std::uint64_t now_ms = *IdTimeMs(kId) + poll * 1'000;
    for (std::size_t i = 0; i < kDecisionsPerPoll; ++i) {
      const std::string id = std::to_string(now_ms) + "-" + std::to_string(i);
      ASSERT_TRUE(Start(id, {"a"}).result().ok());
      ASSERT_TRUE(::quorate::txn::Run(&store, DecideCall(identity(), {.id = id, .now_ms = now_ms})).result().ok());
    }
    RunRecovery(&recovery, {}, now_ms);
  }
  EXPECT_GE(EntriesAfter("").size(), 4 * kDecisionsPerPoll);
  EXPECT_LE(EntriesAfter("").size(), 6 * kDecisionsPerPoll);
}

TEST_F(RecoveryTest, OutcomeIsKeptWhileDatabaseIsDownForDays) {
  ASSERT_TRUE(Start(kId, {"a"}).result().ok());
  ASSERT_TRUE(Commit().result().ok());
  Recovery recovery(identity().service, 0, {"a"}, {});
  std::uint64_t now_ms = 0;
  for (databases_down = true; now_ms < 3 * RecoveryOptions().retention_ms; now_ms += 3'600'000)
    RunRecovery(&recovery, {}, now_ms);
  databases_down = false;
  EXPECT_THAT(RunRecovery(&recovery, {Branch(kId)}, now_ms),
              testing::ElementsAre(testing::Field(&EndBranchRequest::commit, true)));
}

TEST_F(RecoveryTest, UnresponsiveDatabaseDoesNotBlockOthers) {
  Recovery recovery(identity().service, 0, {"a", "b"}, {});
  std::uint64_t request_id_of_a = 0;
  for (const RecoveryRequest& request : recovery.TakeRequests(0)) {
    const auto* list = std::get_if<ListPreparedRequest>(&request.body);
    if (list == nullptr) recovery.OnResponse(request.id, std::vector<Entry>(), 0, 0);
    if (list != nullptr && list->database == "a") request_id_of_a = request.id;
    if (list != nullptr && list->database == "b") recovery.OnResponse(request.id, std::vector<PreparedBranch>(), 0, 0);
  }
  int polls_of_b = 0;
  for (const RecoveryRequest& request : recovery.TakeRequests(60'000)) {
    const auto* list = std::get_if<ListPreparedRequest>(&request.body);
    polls_of_b += list != nullptr && list->database == "b";
  }
  EXPECT_EQ(polls_of_b, 1);
  recovery.OnResponse(request_id_of_a, Status::Unavailable("connection refused"), 60'000, 60'000);
  EXPECT_EQ(recovery.reports().at("a").problem, "connection refused");
}

// ---- Names

TEST(Report, EncodeAndParseRoundTrip) {
  const auto branch = [](const std::string& id) { return PreparedBranch{"x", "", BranchName{"s", id, 1, "orders"}}; };
  std::map<std::string, DatabaseReport> reports;
  reports["orders"].in_doubt = {branch("1766327211123-b"), branch("1766327211100-a")};
  reports["orders"].unknown_branches = {branch("1766327211200-c")};
  reports["orders"].refusal = "permission denied\nto set role";
  reports["stock"].problem = "no answer";
  reports["stock"].missing = {"1766327211200-c"};
  const RecoveryReport report = MakeReport("n1", reports);
  EXPECT_EQ(report.oldest_ms(), 1766327211100u);
  EXPECT_EQ(report.databases.at(0), (DatabaseSummary{"orders", 3, 1766327211100u, 1, "permission denied to set role"}));
  EXPECT_EQ(report.databases.at(1), (DatabaseSummary{"stock", 0, 0, 0, "no answer", 1}));
  EXPECT_EQ(ParseReport(EncodeReport(report)), report);
  EXPECT_EQ(ParseReport("\n=\ndatabase=\ndatabase=a b why="), ParseReport("database=a"));
  EXPECT_EQ(ParseReport(""), RecoveryReport());
}

TEST(Names, FormatAndParseRoundTrip) {
  const BranchName branch{"0123456789abcdef", kId, 12, "orders.eu"};
  EXPECT_EQ(ParseXaName(kXaFormat, XaGlobalId(branch), branch.database), branch);
  EXPECT_EQ(ParsePostgresName(PostgresName(branch)), branch);
  EXPECT_LE(XaGlobalId({"0123456789abcdef", std::string(kTransactionIdMax, '1'), kAttemptsMax, ""}).size(), 64);
  EXPECT_LT(PostgresName({"0123456789abcdef", std::string(kTransactionIdMax, '1'), kAttemptsMax,
                          std::string(kDatabaseNameMax, 'd')})
                .size(),
            200);
  EXPECT_EQ(IdTimeMs(MakeTransactionId(1'766'327'211'123, ~0ull)), 1'766'327'211'123);
  EXPECT_EQ(IdTimeMs(MakeTransactionId(5, 0)), 5);
}

TEST(Names, ForeignAndMalformedNamesAreRejected) {
  const std::string global = XaGlobalId({"0123456789abcdef", kId, 1, "a"});
  EXPECT_FALSE(ParseXaName(1, global, "a"));
  EXPECT_FALSE(ParseXaName(kXaFormat, global + "1234", "a"));
  EXPECT_FALSE(ParseXaName(kXaFormat, "0123456789abcdef:" + kId + ":01", "a"));
  EXPECT_FALSE(ParseXaName(kXaFormat, "", ""));
  for (const char* name : {"", "_", "__", "a_b_c", "20818_", "20818_!_!", "20818_QQ==_QQ==", "my-transaction"}) {
    EXPECT_FALSE(ParsePostgresName(name)) << name;
  }
  for (const char* id : {"", "1766327211123", "1766327211123-", "176632721112x-a", "1766327211123-a b", "-1"}) {
    EXPECT_FALSE(IdTimeMs(id)) << id;
  }
}

TEST(Report, HasOneBoundedLinePerDatabaseAndTheOldestTimeOfAll) {
  std::map<std::string, DatabaseReport> reports;
  for (const auto& [name, ms] : {std::pair("a", 7U), {"b", 5U}, {"c", 6U}})
    reports[name].awaiting_operator = {{"", "", BranchName{"s", MakeTransactionId(ms, 0), 1, name}}, {}};
  reports["c"].problem = std::string(301, 'p');
  EXPECT_EQ(MakeReport("n", reports).oldest_ms(), 5U);
  reports.erase("b");
  EXPECT_EQ(EncodeReport(MakeReport("n\r1", reports)),
            "by=n 1\ndatabase=a prepared=2 oldest=7 for-people=2\ndatabase=c prepared=2 oldest=6 for-people=2 why=" +
                std::string(300, 'p') + "\n");
}

// ---- Stored keys, races and limits

TEST(LedgerEntries, MalformedAndForeignKeysAreIgnored) {
  for (const std::string& tail :
       {kId, kId + "/1", kId + "/00", kId + "/1x", kId + "/01/outcome", std::string("id/01")}) {
    EXPECT_TRUE(ParseEntries({{"quorate/dtx/t/" + tail, "", 1, 1}}).empty()) << tail;
    EXPECT_TRUE(ParseOpenKeys({{"quorate/dtx/open/" + tail, "", 1, 1}}).empty()) << tail;
  }
  EXPECT_TRUE(ParseEntries({{"quorate/dtx/u/" + kId + "/01", "", 1, 1}}).empty());
  EXPECT_FALSE(ParseIdentity({{"quorate/dtx/other", "id=0123456789abcdef", 1, 1}}));
  EXPECT_EQ(OpenEntriesRange(kId).first, "quorate/dtx/open/" + kId + "0");
}

TEST_F(LedgerTest, BeginReturnsTheStoredEntryAndAllowsNinetyNineAttempts) {
  const auto fields = [](const Entry& entry) {
    return std::tuple(entry.id, entry.attempt, entry.databases, entry.begin_ms, entry.deadline_ms,
                      entry.create_revision);
  };
  Entry last;
  for (int attempt = 1; attempt <= 99; ++attempt) last = *Start(kId, {"a"}, true).result();
  EXPECT_EQ(fields(last), fields(Read()));
  EXPECT_FALSE(store.Has("quorate/dtx/open/" + kId + "/98"));
  EXPECT_EQ(Start(kId, {"a"}, true).result().status().code(), StatusCode::kFailedPrecondition);
}

TEST_F(LedgerTest, RetryDoesNotOverwriteACommitThatOvertakesIt) {
  Start(kId);
  BeginCall retry(identity(), {kId, {"a", "b"}, 100, 1'000, true});
  ASSERT_TRUE(retry.OnResponse(store.Run(retry.next_request())));
  Commit();
  EXPECT_EQ(::quorate::txn::Run(&store, retry).result()->outcome, Outcome::kCommit);
}

TEST_F(LedgerTest, RestoreHindersNeitherAnOperatorNorTheRetryOfAnAbortedOrNewAttempt) {
  Start(kId);
  store.cluster = 8;
  const DecideCall abort(identity(), {.id = kId, .requested = Outcome::kAbort, .by_operator = true});
  EXPECT_EQ(*::quorate::txn::Run(&store, abort).result(), Outcome::kAbort);
  for (const std::uint32_t attempt : {2U, 3U}) EXPECT_EQ(Start(kId, {"a", "b"}, true).result()->attempt, attempt);
  EXPECT_THAT(store.Describe(), testing::HasSubstr("/01/outcome=abort at=0 by=person;"));
}

TEST_F(LedgerTest, DigestsConflictOnlyBetweenTwoCommitsThatBothHaveOne) {
  for (const auto& [first, second] : {std::pair("d1", ""), {"", "d2"}}) {
    store = {};
    Start(kId);
    EXPECT_FALSE(Commit(first).began_next());
    EXPECT_TRUE(Commit(second).repeated());
    EXPECT_TRUE(::quorate::txn::Run(&store, DecideCall(identity(), {kId, 1, Outcome::kAbort, false, "d3"})).repeated());
  }
  for (const bool compares_fail : {true, false}) {
    store = {};
    Start(kId);
    compares_fail ? Commit("d1", false) : Abort();
    EXPECT_EQ(Commit("d2").compares_failed(), compares_fail);
  }
}

TEST_F(LedgerTest, RecoveryWritesNeedADecidedEntryAndForgettingLeavesNoKey) {
  identity();
  const std::string empty = store.Describe();
  const auto runs = [this](const StoreTransaction& write) {
    return store.Run(write).executed == StoreResponse::Executed::kWrites;
  };
  Start(kId);
  EXPECT_FALSE(runs(RecordEnded(Read(), 1)) || runs(CloseEntry(Read())) || runs(ForgetEntry(Read())));
  ::quorate::txn::Run(&store, DecideCall(identity(), {.id = kId, .by_operator = true}));
  const Entry stale = Read();
  EXPECT_TRUE(runs(RecordEnded(stale, 2)));
  EXPECT_FALSE(runs(RecordEnded(stale, 3)));
  EXPECT_TRUE(store.Describe().find("/ended=at=2;") != std::string::npos && runs(ForgetEntry(Read())));
  EXPECT_EQ(store.Describe(), empty);
}

TEST_F(LedgerTest, CallsNoticeThatTheIdentityWasDeleted) {
  const LedgerIdentity old = identity();
  store = {};
  EXPECT_TRUE(::quorate::txn::Run(&store, BeginCall(old, {kId, {"a"}})).stale());
  EXPECT_TRUE(::quorate::txn::Run(&store, DecideCall(old, {.id = kId})).stale());
  store.Run(AcceptRestored(old));
  EXPECT_EQ(store.Describe(), "");
}

TEST_F(LedgerTest, RetryStartsNoSecondAttemptIfTheFirstIsForgottenMeanwhile) {
  Start(kId);
  Abort();
  BeginCall retry(identity(), {kId, {"a", "b"}, 100, 1'000, true});
  ASSERT_TRUE(retry.OnResponse(store.Run(retry.next_request())));
  store.Run(ForgetEntry(Read()));
  EXPECT_FALSE(retry.OnResponse(store.Run(retry.next_request())));
  EXPECT_EQ(retry.result().status().code(), StatusCode::kFailedPrecondition);
  EXPECT_EQ(Read().id, "");
}

}  // namespace
}  // namespace quorate::txn
