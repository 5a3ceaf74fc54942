// Tests cross-space transactions and the backup gate. The coordinator is n5, which has no replica.
#include "spaces/txn/transaction_manager.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/errors.h"
#include "spaces/cluster_testing.h"
#include "spaces/txn/outbox.h"
#include "spaces/txn/scripted_spaces_testing.h"
#include "spaces/txn/transaction_context.h"
#include "txn/sql/names.h"

namespace quorate::spaces {
namespace {

class TransactionManagerTest : public ClusterTest {
 protected:
  using Answer = Result<txn::TransactionResult>;

  TransactionManager& manager() { return *node(5).transactions; }
  // Returns a transaction that puts `value` under "k" in each of `groups`.
  txn::Transaction Writing(const std::string& value, const std::vector<GroupId>& groups, std::string id = "") {
    txn::Transaction transaction{std::move(id), {}};
    for (const GroupId group : groups)
      transaction.parts.push_back({row(group)->name, group, {{}, {PutOf("k", value)}, {}}});
    return transaction;
  }
  Answer Commit(txn::Transaction transaction) {
    return Call<Answer>(manager(), &TransactionManager::Run, std::move(transaction));
  }
  Result<BackupGate> CloseGate() {
    return Call<Result<BackupGate>>(manager(), &TransactionManager::CloseGate, std::vector{a_, b_},
                                    BackupGateLimits{100, 60'000});
  }
  std::string Values() { return Get(5, a_, "k").append(" ").append(Get(5, b_, "k")); }
  // Starts a write in both spaces, and disconnects the coordinator after both have voted but before a vote arrives.
  Reply<Answer> RunAndLoseVotes() {
    EXPECT_EQ(Values(), "absent absent");
    RunFor(200 * kMillisecond);
    world_.stalled = {{1, 5}, {2, 5}, {3, 5}, {4, 5}};
    Reply<Answer> answer;
    manager().Run(Writing("v", {a_, b_}, id_), answer);
    RunFor(20 * kMillisecond);
    Disconnect(5, {1, 2, 3, 4});
    world_.stalled.clear();
    return answer;
  }
  // Opens the ledger's entry for `id_`, and prepares a write in both spaces.
  void PrepareWithLedger() {
    const std::string begun = std::to_string(NsToMs(world_.WallNs()));
    ASSERT_EQ(Put(5, coord::kSystemGroup, entry_key_, "begun=" + begun + " limit=" + begun + "0 databases=db"), "ok");
    const txn::LedgerEntryId record{id_};
    ASSERT_TRUE(Call<Answer>(manager(), &TransactionManager::Prepare, record, Writing("v", {a_, b_}))->succeeded);
  }
  txn::Outcome Finish(std::vector<GroupId> groups) {
    return *Call<Result<txn::Outcome>>(manager(), &TransactionManager::Finish, txn::LedgerEntryId{id_},
                                       std::move(groups));
  }

  const GroupId b_ = CreateSpace("b", {"n4"});
  const std::string id_ = txn::MakeTransactionId(NsToMs(world_.WallNs()), 1);
  const std::string entry_key_ = "quorate/dtx/t/" + id_ + "/01";
};

TEST_F(TransactionManagerTest, InvalidTransactionsAreRefusedAndCounted) {
  const std::vector<std::pair<txn::Transaction, std::string>> cases = {
      {Writing("v", {}), "a transaction has 1 to 32 spaces"},
      {Writing("v", std::vector(33, a_)), "a transaction has 1 to 32 spaces"},
      {Writing("v", {a_, b_, a_}), "two parts for space a"},
      {Writing("v", {a_}, "x"), "a transaction's id is the milliseconds since 1970"},
      {Writing("v", {a_}, "1600000000000-x"), "is expired"},
      {Writing("v", {a_}, "1800000000000-x"), "is of the future"}};
  for (const auto& [transaction, expected] : cases)
    EXPECT_THAT(TextOf(Commit(transaction).status()), testing::HasSubstr(expected));
  EXPECT_EQ(Call(manager(), &TransactionManager::Precheck, Writing("v", {})).code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(manager().counts().refused, cases.size() + 1);
}

TEST_F(TransactionManagerTest, RepeatReturnsTheStoredResultAndAReusedIdIsRefused) {
  ASSERT_EQ(Put(5, b_, "k", "0"), "ok");
  txn::Transaction transaction = Writing("1", {b_, a_}, id_);
  transaction.wait_for_revisions = true;
  for (const bool repeated : {false, true}) {
    const txn::TransactionResult result = *Commit(transaction);
    EXPECT_THAT((std::vector{result.succeeded, result.repeated}), testing::ElementsAre(true, repeated));
    EXPECT_THAT((std::vector{result.parts.at(0).revision, result.parts.at(1).revision}), testing::ElementsAre(3, 2));
  }
  EXPECT_EQ(Commit(Writing("2", {a_, b_}, id_)).status().code(), StatusCode::kAlreadyExists);
  EXPECT_EQ(Values(), "1 1");
  const std::uint64_t barriers = replica(4, b_)->host().group().status().read_barriers;
  EXPECT_TRUE(Commit(Writing("3", {a_, b_}))->succeeded);
  EXPECT_EQ(replica(4, b_)->host().group().status().read_barriers, barriers) << "a refusal is no reason to probe";
  const TransactionCounts& counts = manager().counts();
  EXPECT_THAT((std::vector{counts.committed, counts.repeated, counts.refused, counts.unknown, counts.retries}),
              testing::ElementsAre(2u, 1u, 1u, 0u, 0u));
}

// ResourceBudget does not resume the proposals, because the node applies no entry meanwhile.
TEST_F(TransactionManagerTest, TransactionInOneSlowSpaceMayUseItsWholeDeadline) {
  replica(4, b_)->PauseProposals(true);
  const Reply<Answer> answer;
  manager().Run(Writing("v", {b_}), answer);
  RunFor(3 * kSecond);
  EXPECT_FALSE(answer.ready());
  replica(4, b_)->PauseProposals(false);
  EXPECT_EQ(TextOf(Wait(answer).status()), "ok");
}

TEST_F(TransactionManagerTest, UnreachableSpaceIsNamedAndNothingIsWritten) {
  Disconnect(5, {4});
  txn::Transaction transaction = Writing("v", {a_, b_});
  transaction.deadline_ns = world_.now_ns + kSecond;
  EXPECT_EQ(TextOf(Commit(transaction).status()),
            "quorate: a space does not answer, and this try has changed nothing: etcdserver: request timed out "
            "(space b)");
  EXPECT_EQ(Get(5, a_, "k"), "absent");
}

TEST_F(TransactionManagerTest, CoordinatorThatLosesAllVotesReportsAnUnknownOutcome) {
  const Status error = Wait(RunAndLoseVotes()).status();
  EXPECT_TRUE(coord::MayHaveHappened(error));
  EXPECT_THAT(TextOf(error), testing::HasSubstr("what became of transaction " + id_ + " is not known yet"));
  EXPECT_THAT((std::vector{manager().counts().unknown, manager().counts().refused}), testing::ElementsAre(1u, 0u));
  EXPECT_EQ(Get(1, a_, "k") + Get(1, b_, "k"), "vv") << "the resolvers have committed it";
}

TEST_F(TransactionManagerTest, CommitThatTheCoordinatorLearnsLateIsAppliedOnceAndIsNoRepeat) {
  const Reply<Answer> answer = RunAndLoseVotes();
  RunFor(1'500 * kMillisecond);
  for (std::uint64_t peer = 1; peer <= 4; ++peer) Connect(5, peer);
  const Answer result = Wait(answer);
  ASSERT_EQ(TextOf(result.status()), "ok");
  EXPECT_THAT((std::vector{result->succeeded, result->repeated}), testing::ElementsAre(true, false));
  for (const GroupId group : {a_, b_}) EXPECT_EQ(Propose(5, group, PutOf("next", "v"))->revision, 3);
}

TEST_F(TransactionManagerTest, OutcomeIsUnknownIfASpaceWhoseVoteWasLostIsForceDeleted) {
  ASSERT_EQ(Values(), "absent absent");
  world_.stalled = {{4, 5}};
  const Reply<Answer> answer;
  manager().Run(Writing("v", {a_, b_}), answer);
  RunFor(20 * kMillisecond);
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::Delete, "b", true)), "ok");
  EXPECT_THAT(TextOf(Wait(answer).status()), testing::HasSubstr("is not known yet"));
  EXPECT_EQ(Get(5, a_, "k"), "absent");
}

TEST_F(TransactionManagerTest, RepeatIsRefusedAndWritesNothingIfOneSpaceWasCreatedAgain) {
  ASSERT_TRUE(Commit(Writing("v", {a_, b_}, id_))->succeeded);
  RunFor(kSecond);
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::Delete, "b", false)), "ok");
  ASSERT_TRUE(RunUntil([this] { return row(b_) == nullptr; }));
  const GroupId new_b = CreateSpace("b", {"n4"});
  const Status error = Commit(Writing("v", {a_, new_b}, id_)).status();
  EXPECT_EQ(error.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(TextOf(error), testing::HasSubstr(id_ + " has run before"));
  EXPECT_GT(manager().counts().retries, 0u) << "the mismatch could be temporary";
  EXPECT_EQ(Get(5, new_b, "k"), "absent");
}

TEST_F(TransactionManagerTest, PendingStepsForOneSpaceShareALogEntryAndEachGetsAReply) {
  ASSERT_EQ(Put(5, b_, "k", "v"), "ok");
  cross_space::TransactionContext context(node(5).manager->context(), *node(5).backends);
  cross_space::Outbox outbox(context);
  const LogIndex before = replica(4, b_)->stats().applied;
  int replies = 0;
  for (const bool urgent : {false, true, false}) {
    outbox.Send(b_, {context.NewAttempt(), {cross_space::Action::Type::kResolve}}, urgent,
                [&replies](const auto& result) { replies += result.ok() ? 1 : 0; });
  }
  RunFor(20 * kMillisecond);
  EXPECT_EQ(replies, 3);
  EXPECT_EQ(replica(4, b_)->stats().applied, before.Next());
}

TEST_F(TransactionManagerTest, PreparedPartsAreListedAndBlockBackupsUntilTheLedgerDecides) {
  PrepareWithLedger();
  const auto listed = Call<txn::PreparedParts>(manager(), &TransactionManager::List, std::optional(b_));
  ASSERT_EQ(listed.parts.size(), 1u);
  EXPECT_THAT(listed.parts[0],
              testing::FieldsAre("b", id_, 1u, false, NodeId(5), testing::_, testing::UnorderedElementsAre("a", "b"),
                                 testing::ElementsAre(testing::FieldsAre("k", "", true))));
  EXPECT_THAT(TextOf(CloseGate().status()), testing::HasSubstr("blocked by transaction " + id_));
  EXPECT_EQ(Finish({a_, b_}), txn::Outcome::kOpen);
  ASSERT_EQ(Put(5, coord::kSystemGroup, entry_key_ + "/outcome", "commit"), "ok");
  const std::uint64_t start_ns = world_.now_ns;
  EXPECT_EQ(Finish({a_, b_, GroupId(99)}), txn::Outcome::kCommit);
  EXPECT_LT(world_.now_ns - start_ns, 500 * kMillisecond) << "a deleted space is not retried";
  EXPECT_EQ(Values(), "v v");
}

TEST_F(TransactionManagerTest, ClosedGateDelaysOnlyCrossSpaceTransactions) {
  const BackupGate gate = *CloseGate();
  const Reply<Answer> answer;
  manager().Run(Writing("2", {a_, b_}), answer);
  EXPECT_TRUE(Commit(Writing("1", {a_}))->succeeded);
  RunFor(500 * kMillisecond);
  EXPECT_EQ(Values(), "1 absent");
  EXPECT_EQ(TextOf(Call(manager(), &TransactionManager::OpenGate, gate)), "ok");
  EXPECT_TRUE(Wait(answer)->succeeded);
  EXPECT_EQ(Values(), "2 2");
}

TEST_F(TransactionManagerTest, CloseGateFailsIfASpaceServesReadsButNoWrites) {
  replica(4, b_)->PauseProposals(true);
  EXPECT_THAT(TextOf(CloseGate().status()), testing::EndsWith("(space b)"));
}

TEST_F(TransactionManagerTest, ManySmallTransactionsMayBePendingAtOnce) {
  const std::vector<Reply<Answer>> answers(50);
  for (const Reply<Answer>& answer : answers) manager().Run(Writing("v", {a_}), answer);
  for (const Reply<Answer>& answer : answers) EXPECT_EQ(TextOf(Wait(answer).status()), "ok");
}

TEST_F(TransactionManagerTest, PrecheckOfAnUnreachableSpaceSaysThatNothingChanged) {
  Disconnect(5, {4});
  txn::Transaction transaction = Writing("v", {a_, b_});
  transaction.deadline_ns = world_.now_ns + kSecond;
  EXPECT_THAT(TextOf(Call(manager(), &TransactionManager::Precheck, transaction)),
              testing::AllOf(testing::HasSubstr("this try has changed nothing"), testing::EndsWith("(space b)")));
}

class ScriptedTransactionManagerTest : public cross_space::ScriptedSpacesTest {
 protected:
  // Starts `count` transactions that stay pending until Advance, and returns how many were admitted.
  std::uint64_t Admitted(std::uint64_t count, txn::Transaction transaction, std::uint64_t read_bytes) {
    const std::uint64_t refused = manager_.counts().refused;
    transaction.read_bytes = read_bytes;
    for (std::uint64_t i = 0; i < count; ++i) manager_.Run(transaction, [](const auto&) {});
    return count - (manager_.counts().refused - refused);
  }

  TransactionManager manager_{*node(5).manager, *this};
};

TEST_F(ScriptedTransactionManagerTest, OneSetOfSpacesGetsHalfOfTheMemoryUntilItsTransactionsAreAnswered) {
  EXPECT_EQ(Admitted(4, On({2}), std::uint64_t{1} << 40), 2u);
  EXPECT_EQ(Admitted(4, On({3}), 128 << 20), 2u);
  EXPECT_EQ(commands_.size(), 4u);
  // A transaction costs its reads, 64 KiB, and twice its own size.
  for (const std::size_t value_bytes : {900, 1'000}) {
    Advance(0);
    EXPECT_EQ(Admitted(6, On({2}, PutOf("k", std::string(value_bytes, 'v'))), (128 << 20) - (64 << 10) - 2'000),
              value_bytes == 900 ? 5u : 4u);
  }
}

TEST_F(ScriptedTransactionManagerTest, ListMergesAllSpacesOldestFirstAndNamesTheUnreachableOnes) {
  const auto listing = [](std::int64_t since_ms) {
    return cross_space::Encode(
        std::vector<cross_space::PreparedPartInfo>{{{{}, cross_space::CommitMode::kClassic}, since_ms}});
  };
  script_ = {{"list1", {listing(20)}}, {"list" + std::to_string(a_.value), {listing(10), down_, deleted_}}};
  for (const char* expected : {"a default ", "default a?", "default "}) {
    const auto listed = Call<txn::PreparedParts>(manager_, &TransactionManager::List, std::nullopt);
    std::string text;
    for (const txn::PreparedPart& part : listed.parts) {
      EXPECT_TRUE(part.classic && part.ledger_attempt == 0);
      text.append(part.space).append(" ");
    }
    for (const std::string& space : listed.unreachable_spaces) text.append(space).append("?");
    EXPECT_EQ(text, expected);
  }
}

TEST_F(ScriptedTransactionManagerTest, FinishedAttemptIsForgottenAtTheNextTick) {
  manager_.Run(On({2, 3}), [](const auto&) {});
  for (int ms = 0; ms < 249; ++ms, RunFor(kMillisecond)) Advance(0);
  EXPECT_EQ(Trace(), "prepare2 prepare3 success2 success3");
  RunFor(kMillisecond);
  EXPECT_EQ(Trace(), "forget2 forget3");
}

}  // namespace
}  // namespace quorate::spaces
