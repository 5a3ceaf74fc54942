// Tests how spaces are prepared and finished for a transaction that the ledger decides.
#include "spaces/txn/ledger_participant.h"

#include <gtest/gtest.h>

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "spaces/txn/scripted_spaces_testing.h"

namespace quorate::spaces::cross_space {
namespace {

class LedgerParticipantTest : public ScriptedSpacesTest {
 protected:
  std::string Prepare(Script script = {}, const txn::Transaction& transaction = On({3, 2})) {
    return Transact(transaction, std::move(script), std::bind_front(PrepareWithRecord, record_));
  }
  std::string Finish(Script script = {}) {
    script_ = std::move(script);
    const Reply<Result<txn::Outcome>> reply;
    FinishWithRecord(context_, outbox_, record_, {GroupId(2), GroupId(3)}, reply);
    const Result<txn::Outcome> outcome = Await(reply);
    return Trace() + ": " + (outcome.ok() ? std::string(txn::OutcomeName(*outcome)) : outcome.status().message());
  }

  txn::LedgerEntryId record_{id_, 2};
};

TEST_F(LedgerParticipantTest, SpacesArePreparedInOrderUntilOneVotesNo) {
  EXPECT_EQ(Prepare({{"ledger1", {down_, ok_}}, {"prepare3", {held_, ok_}}}),
            "ledger1 ledger1 prepare2(wait) prepare3(wait) +20 prepare3(wait) reply: success 0 0");
  EXPECT_EQ(SpecOf(0).id, id_ + "/2");
  EXPECT_EQ(SpecOf(0).id_time_ms, 100U);
  EXPECT_EQ(Prepare({{"prepare2", {Encode(Vote{{Stage::kPrepared}})}}}), "ledger1 prepare2(wait) reply: failure 0 0");
  EXPECT_FALSE(result_->parts[1].responses_lost);
  ledger_[entry_key_] = "begun=0";
  EXPECT_EQ(Prepare({{"prepare2", {VoteOf({Stage::kPrepared, true})}}}),
            "ledger1 prepare2(wait) reply: refused (space 2)");
  EXPECT_EQ(SpecOf(0).id_time_ms, 1U) << "zero would store no outcome";
  EXPECT_EQ(context_.counts.committed, 0U);
}

TEST_F(LedgerParticipantTest, PrepareNeedsAnOpenRecordNoFailureBranchAndNoPartInDefault) {
  EXPECT_EQ(Prepare({}, On({2, 1})), "reply: quorate: the keys of default go with Decide");
  txn::Transaction with_failure = On({2, 3});
  with_failure.parts[1].request.failure = {PutOf("k", "v")};
  EXPECT_TRUE(Prepare({}, with_failure).ends_with("there is no `failure`"));
  record_.attempt = 1;
  EXPECT_EQ(Prepare(), "ledger1 reply: quorate: transaction " + id_ + " is not open: expired");
  EXPECT_EQ(Finish(), "ledger1: expired");
}

TEST_F(LedgerParticipantTest, ParticipantsAreLoggedInDefaultFirstIfThereIsAStandby) {
  coord::PlacementPolicy policy = services_.table().policy();
  policy.roles = {{"n9", coord::NodeRole::kStandby}};
  const Reply<Status> stored;
  node(1).manager->context().Put(policy, stored);
  ASSERT_EQ(TextOf(Wait(stored)), "ok");
  EXPECT_EQ(Prepare({{"prepare1", {down_, ok_}}}),
            "ledger1 prepare1(wait) prepare1(wait) prepare2(wait) prepare3(wait) reply: success 0 0");
  EXPECT_EQ(SpecOf(0).id, id_ + "/2#" + std::to_string(SpecOf(2).digest));
  EXPECT_EQ(SpecOf(0).mode, CommitMode::kSingleSpace);
  EXPECT_EQ(SpecOf(0).groups, (std::vector{GroupId(2), GroupId(3)}));
  EXPECT_NE(std::get<coord::PreparePart>(commands_[0].body).request, nullptr);
}

TEST_F(LedgerParticipantTest, OpenRecordIsAbortedOnceItsLimitHasPassedSinceThePrepare) {
  ledger_["quorate/dtx/service"] = "id=0123456789abcdef";
  Prepare();  // Takes a millisecond.
  Advance(498);
  EXPECT_EQ(Finish(), "ledger1: open");
  Advance(1);
  EXPECT_EQ(Finish(), "ledger1 decide1 ledger1 abort2 abort3: abort");
  EXPECT_EQ(std::get<coord::TxnRequest>(commands_.at(2).body).compares.at(0).number, 7);
  EXPECT_EQ(Finish(), "ledger1 abort2 abort3: abort");
}

TEST_F(LedgerParticipantTest, FinishFailsIfTheLedgerOrAnExistingSpaceIsUnreachable) {
  ledger_[entry_key_ + "/outcome"] = "commit";
  EXPECT_EQ(Finish({{"ledger1", {down_}}}), "ledger1: down");
  EXPECT_EQ(last_context_.deadline_ns, time_.now_ns + kRequestTimeoutNs);
  EXPECT_EQ(Finish({{"success2", {deleted_}}}), "ledger1 success2 success3: commit");
  EXPECT_TRUE(Finish({{"success3", {down_}}}).ends_with("success3: down"));
}

TEST(LedgerRequestTest, ConditionsBecomeComparesAndWritesWithoutValueBecomeDeletes) {
  using enum txn::Condition::Type;
  txn::StoreTransaction transaction;
  transaction.conditions = {{kAbsent, "a"}, {kExists, "b"}, {kUnchanged, "c", 4}, {kCreatedAfter, "d", 5}};
  transaction.writes = {{"put", "v"}, {"deleted", std::nullopt}};
  const coord::TxnRequest request = ToTxnRequest(transaction);
  std::string text;
  for (const coord::Compare& compare : request.compares) {
    text.append(compare.key).append(compare.target == coord::Compare::Target::kMod ? ".mod" : ".create");
    text.append(1, "=><!"[static_cast<int>(compare.result)]).append(std::to_string(compare.number)).append(" ");
  }
  EXPECT_EQ(text, "a.create=0 b.create>0 c.mod=4 d.create>5 ");
  EXPECT_EQ(std::get<coord::PutRequest>(request.success.at(0)).value.view(), "v");
  EXPECT_EQ(std::get<coord::DeleteRangeRequest>(request.success.at(1)).key, "deleted");
}

}  // namespace
}  // namespace quorate::spaces::cross_space
