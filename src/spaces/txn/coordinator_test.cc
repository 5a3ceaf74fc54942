// Tests which requests a coordinator sends, and what it tells the client, for each kind of reply from the spaces.
#include <gtest/gtest.h>

#include <cstdint>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "spaces/txn/precheck.h"
#include "spaces/txn/scripted_spaces_testing.h"
#include "txn/sql/names.h"

namespace quorate::spaces::cross_space {
namespace {

class CoordinatorTest : public ScriptedSpacesTest {
 protected:
  CoordinatorTest() { write_.id = id_; }
  txn::Transaction Limited(txn::Transaction transaction, std::uint64_t ms) const {
    transaction.deadline_ns = time_.now_ns + ms * kMillisecond;
    return transaction;
  }
  std::string Check(const txn::Transaction& transaction, Script script) {
    script_ = std::move(script);
    const Reply<Status> reply;
    PrecheckParts(context_, transaction, reply);
    const Status status = Await(reply);
    return Trace() + ": " + TextOf(status);
  }

  const coord::RangeRequest range_{"k", ""};
  txn::Transaction write_ = On({3, 2}), read_ = On({3, 2}, range_);
  const std::string repeat_ = VoteOf({Stage::kCommittedSuccess, true}, true),
                    changed_ = VoteOf({Stage::kPrepared, true, true, true}, false, 6),
                    sealed_ = Encode(std::vector<PartActionResult>{{{Stage::kPrepared, true, true, true, true}}}),
                    unknown_ = "quorate: what became of transaction " + id_ + " is not known yet: ",
                    silent_ = "quorate: a space does not answer, and this try has changed nothing: ";
};

TEST_F(CoordinatorTest, RepliesAfterTheVotesUnlessTheClientWantsRevisionsOrClassicCommit) {
  EXPECT_EQ(Transact(write_), "prepare2 prepare3 reply +1 success2 success3: success 0 0");
  EXPECT_EQ(result_->parts[0].responses.size(), 1U);
  EXPECT_FALSE(result_->parts[0].responses_lost);
  EXPECT_EQ(Transact(write_, {{"prepare2", {no_}}}), "prepare2 prepare3 reply failure2 failure3: failure 0 0");
  EXPECT_TRUE(result_->parts[0].compares_hold && !result_->parts[1].compares_hold);
  EXPECT_TRUE(result_->parts[0].responses.empty());
  write_.wait_for_revisions = true;
  EXPECT_EQ(Transact(write_), "prepare2 prepare3 success2 success3 reply: success 30 20");
  write_.classic = true;
  EXPECT_EQ(Transact(write_), "prepare2 prepare3 success2 success2 success3 reply: success 30 20");
  EXPECT_EQ(context_.counts.committed, 4U);
}

TEST_F(CoordinatorTest, PrepareCarriesThePartsCredentialFencesAndTimeout) {
  write_.parts[0].credential = coord::UserCredential{"ann"};
  write_.parts[0].fences = {{0, "lock", 9}};
  const std::uint64_t start_ns = time_.now_ns;
  Transact(write_, {{"prepare2", {denied_}}, {"prepare3", {denied_}}});
  EXPECT_EQ(std::get<coord::UserCredential>(last_context_.who).name, "ann");
  EXPECT_EQ(last_context_.deadline_ns, start_ns + 2 * kSecond);
  EXPECT_EQ(commands_.at(1).envelope.fences, write_.parts[0].fences);
  EXPECT_EQ(SpecOf(1).id, id_);
  EXPECT_EQ(SpecOf(1).attempt, (AttemptId{NodeId(1), node(1).log->incarnation(), 1}));
}

TEST_F(CoordinatorTest, DigestDependsOnWhichSpaceNameGetsWhichRequestButNotOnGroupsOrTokens) {
  const auto digest = [this] { return PendingTransaction::Create(context_, outbox_, write_, nullptr)->terms.digest; };
  write_.parts[0] = read_.parts[0];
  const std::uint64_t first = digest();
  write_.parts[0].group = GroupId(1);
  write_.parts[0].fences = {{0, "lock", 9}};
  EXPECT_EQ(digest(), first);
  std::swap(write_.parts[0].space, write_.parts[1].space);
  EXPECT_NE(digest(), first);
}

TEST_F(CoordinatorTest, RefusedBranchOrPermanentErrorAbortsWithoutRetry) {
  write_.wait_for_revisions = true;
  EXPECT_EQ(Transact(write_, {{"prepare3", {VoteOf({Stage::kPrepared, true, false, true})}}}),
            "prepare2 prepare3 abort2 abort3 reply: refused (space 3)");
  EXPECT_EQ(Transact(write_, {{"prepare2", {VoteOf({Stage::kPrepared, true, true, false})}}, {"prepare3", {no_}}}),
            "prepare2 prepare3 abort2 abort3 reply: refused (space 2)");
  EXPECT_EQ(Transact(On({2, 3, 4}), {{"prepare2", {held_}}, {"prepare3", {denied_}}, {"prepare4", {held_}}}),
            "prepare2 prepare3 prepare4 reply: denied (space 3)");
  EXPECT_EQ(Transact(write_, {{"prepare2", {deleted_}}, {"withdraw2", {deleted_}}}),
            "prepare2 prepare3 withdraw2 withdraw3 seal3 abort3 reply: quorate: the space was deleted (space 2)");
  EXPECT_EQ(context_.counts.retries, 0U);
}

TEST_F(CoordinatorTest, ConflictIsRetriedOneSpaceAtATimeWithWaiting) {
  EXPECT_EQ(Transact(write_, {{"prepare3", {held_, ok_}}, {"barrier3", {ok_}}}),
            "prepare2 prepare3 abort2 prepare2(wait) prepare3(wait) reply success2 success3: success 0 0");
  const txn::Transaction with_default = On({1, 2});
  EXPECT_EQ(Transact(with_default, {{"prepare1", {held_, no_}}}),
            "prepare1 prepare2 abort2 prepare2(wait) prepare1(wait) reply failure1 failure2: failure 0 0");
  EXPECT_EQ(
      Transact(Limited(with_default, 250), {{"prepare2", {held_}}}),
      "prepare1 prepare2 abort1 prepare2(wait) +20 prepare2(wait) +20 prepare2(wait) reply: quorate: held (space 2)");
  EXPECT_EQ(context_.counts.retries, 5U);
}

TEST_F(CoordinatorTest, SilentSpaceMustPassABarrierBeforeTheNextAttemptLocksAnything) {
  EXPECT_EQ(Transact(write_, {{"prepare3", {down_, ok_}}, {"barrier3", {down_, ok_}}}),
            "prepare2 prepare3 abort2 barrier3 +20 barrier3 prepare2 prepare3 reply +1 success2 success3: success 0 0");
  EXPECT_EQ(
      Transact(Limited(write_, 100), {{"prepare3", {lost_}}, {"barrier3", {down_}}}),
      "prepare2 prepare3 withdraw2 withdraw3 abort2 abort3 barrier3 reply: " + silent_ + "down (space (deleted))");
}

TEST_F(CoordinatorTest, CommitWithALostVoteIsInDoubtUntilARetryFetchesItsResult) {
  Script script = {{"prepare2", {ok_, repeat_}},
                   {"prepare3", {std::string("garbage"), repeat_}},
                   {"withdraw2", {sealed_}},
                   {"withdraw3", {sealed_}}};
  const std::string trace = "prepare2 prepare3 withdraw2 withdraw3 success2 success3 prepare2 prepare3 reply: ";
  EXPECT_EQ(Transact(write_, script), trace + "success 5 5");
  script["prepare3"] = {lost_, denied_};
  EXPECT_EQ(Transact(write_, script), trace + unknown_ + "denied (space 3)");
  EXPECT_EQ(
      Transact(write_, {{"prepare2", {lost_}}, {"withdraw2", {deleted_}}, {"barrier2", {denied_}}}),
      "prepare2 prepare3 withdraw2 withdraw3 seal3 abort3 barrier2 reply: " + unknown_ + "denied (space (deleted))");
  EXPECT_EQ(context_.counts.unknown, 2U);
}

TEST_F(CoordinatorTest, ClassicAttemptThatAResolverAbortedIsRetried) {
  write_.classic = true;
  EXPECT_EQ(
      Transact(write_, {{"success2", {Encode(std::vector<PartActionResult>{{{Stage::kAborted}}}), ok_}}}),
      "prepare2 prepare3 success2 abort2 abort3 prepare2 prepare3 success2 reply +1 success2 success3: success 0 0");
}

TEST_F(CoordinatorTest, RepeatWaitsForSpacesThatStillHoldItsIdButNotForSpacesThatLostIt) {
  const std::string without_responses = Encode(Vote{{Stage::kCommittedSuccess, true}, true, false, 8});
  std::vector<Scripted> replies(6, held_);
  replies.emplace_back(without_responses);
  EXPECT_TRUE(Transact(write_, {{"prepare2", {repeat_}}, {"prepare3", replies}}).ends_with("success 8 5 repeated"));
  EXPECT_TRUE(result_->parts[0].responses_lost);
  EXPECT_FALSE(SpecOf(2).may_wait) << "an in-order attempt would stop at the first repeat";
  replies.back() = ok_;
  EXPECT_TRUE(Transact(write_, {{"prepare3", replies}}).ends_with("success 0 0"));
  context_.counts = {};
  Transact(write_, {{"prepare2", {repeat_}}});
  EXPECT_EQ(result_.status().code(), StatusCode::kFailedPrecondition);
  EXPECT_EQ(context_.counts.retries, 4U);
}

TEST_F(CoordinatorTest, WriteToOneSpaceIsRetriedOnlyIfItHasAnId) {
  Transact(On({2}), {{"prepare2", {lost_, ok_}}});
  EXPECT_TRUE(coord::MayHaveHappened(result_.status()));
  EXPECT_EQ(SpecOf(0).id_time_ms, 0U);
  EXPECT_EQ(SpecOf(0).attempt.node, NodeId(1));
  write_.parts.pop_back();
  EXPECT_EQ(Transact(write_, {{"prepare3", {lost_, repeat_}}}), "prepare3 prepare3 reply: success 5");
  EXPECT_EQ(Transact(write_, {{"prepare3", {down_, held_}}}), "prepare3 prepare3 reply: quorate: held (space 3)");
  EXPECT_EQ(Transact(write_, {{"prepare3", {lost_, denied_}}}),
            "prepare3 prepare3 reply: " + unknown_ + "denied (space 3)");
  for (const Status& exact : {coord::errors::InvalidAuthToken(), coord::errors::AuthRevisionOld()})
    EXPECT_EQ(Transact(write_, {{"prepare3", {exact}}}), "prepare3 reply: " + exact.message());
}

TEST_F(CoordinatorTest, ReadIsRepeatedUntilNothingHasChanged) {
  EXPECT_EQ(Transact(read_), "read2 read3 reread2 reread3 reply: success 5 5");
  EXPECT_EQ(Transact(read_, {{"reread2", {changed_, ok_}}}),
            "read2 read3 reread2 reread3 reread2 reread3 reply: success 5 6");
  EXPECT_EQ(Transact(read_, {{"read3", {denied_}}}), "read2 read3 reply: denied (space 3)");
  EXPECT_EQ(Transact(On({2}, range_), {{"barrier2", {down_, ok_}}}), "barrier2 barrier2 read2 reply: success 5");
  EXPECT_EQ(Transact(On({2}, range_), {{"read2", {changed_}}}), "read2 reread2 reply: success 6");
  EXPECT_EQ(context_.counts.read_only, 4U);
  read_.parts[1] = write_.parts[1];
  EXPECT_EQ(Transact(read_), "prepare2 prepare3 reply +1 success2 success3: success 0 0");
  EXPECT_EQ(SpecOf(0).id_time_ms, txn::IdTimeMs(result_->id));
}

TEST_F(CoordinatorTest, ReadOfKeysThatKeepChangingUsesTheLogAndIsNeverInDoubt) {
  read_.classic = read_.wait_for_revisions = true;
  EXPECT_EQ(Transact(read_, {{"reread2", {changed_}}}),
            "read2 read3 reread2 reread3 reread2 reread3 reread2 reread3 prepare2(wait) prepare3(wait) reply success2 "
            "success3: success 5 5");
  EXPECT_EQ(Transact(On({2}, range_), {{"read2", {changed_}}, {"reread2", {changed_}}, {"prepare2", {lost_}}}),
            "read2 reread2 reread2 reread2 prepare2(wait) reply: " + silent_ + "lost (space 2)");
  for (const Scripted& withdrawn : std::vector<Scripted>{sealed_, deleted_}) {
    Transact(read_, {{"reread2", {changed_}},
                     {"prepare3", {lost_, denied_}},
                     {"withdraw2", {sealed_}},
                     {"withdraw3", {withdrawn}}});
    EXPECT_EQ(result_.status().message(), "denied (space 3)");
  }
}

TEST_F(CoordinatorTest, NextTransactionSendsTheDelayedFinishesFirst) {
  EXPECT_EQ(Transact(On({2}), {},
                     [](const PendingTransactionPtr& pending) {
                       pending->outbox.Send(GroupId(2), {{}, {Action::Type::kFinish}}, false, [](const auto&) {});
                       RunTransaction(pending);
                     }),
            "abort2 prepare2 reply: success 5");
}

TEST_F(CoordinatorTest, IdMayBeAnHourOffAndATransactionMayHave32Spaces) {
  for (const std::int64_t offset_ms : {-3'600'001, -3'600'000, 3'600'000, 3'600'001}) {
    write_.id = txn::MakeTransactionId(NsToMs(time_.WallNs()) + offset_ms, 1);
    Transact(write_);
    EXPECT_EQ(result_.ok(), offset_ms % 2 == 0) << offset_ms;
  }
  std::vector<int> groups(32);
  std::iota(groups.begin(), groups.end(), 1);
  EXPECT_TRUE(ValidateParts(On(groups).parts).ok());
}

TEST_F(CoordinatorTest, DeadlineIsAtMostAMinuteAwayAndLeavesTimeForTheReply) {
  const std::vector<std::pair<std::uint64_t, std::uint64_t>> cases = {
      {0, 7'800}, {1, 1'000}, {2'000, 1'900}, {99'000, 60'800}};
  for (const auto& [requested_ms, expected_ms] : cases) {
    write_.deadline_ns = requested_ms * kMillisecond;
    EXPECT_EQ(ComputeDeadlineNs(write_, kSecond), expected_ms * kMillisecond);
  }
  EXPECT_EQ(Transact(Limited(read_, 0), {{"read2", {held_}}}), "read2 read3 reply: quorate: held (space 2)");
  EXPECT_LE(last_context_.deadline_ns, time_.now_ns);
}

TEST_F(CoordinatorTest, PrecheckRefusesOnlyAfterABarrierAndSkipsSpacesWithoutAuth) {
  EXPECT_EQ(Check(On({1}), {}), ": ok");
  EXPECT_EQ(Check(On({2}), {{"precheck2", {denied_, ok_}}, {"barrier2", {ok_}}}), "precheck2 barrier2 precheck2: ok");
  EXPECT_EQ(Check(On({2}), {{"precheck2", {denied_}}, {"barrier2", {down_, ok_}}}),
            "precheck2 barrier2 +20 barrier2 precheck2: denied (space 2)");
  Check(Limited(On({2}), 200), {{"precheck2", {down_}}});
  EXPECT_EQ(waited_ms_, 160);
  EXPECT_EQ(context_.counts.refused, 2U);
}

}  // namespace
}  // namespace quorate::spaces::cross_space
