// Tests what the promotion of a standby changes, and what it reports about the entries of the ledger.
#include "spaces/standby/promotion.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/consul/change_feed.h"
#include "coord/consul/operations.h"
#include "coord/consul/store.h"
#include "coord/space/rows.h"
#include "coord/space/types.h"
#include "coord/txn/participant.h"
#include "env/disk_testing.h"
#include "store/engine_memory/memory_engine.h"

namespace quorate::spaces {
namespace {

class PromotionTest : public testing::Test {
 protected:
  host::OfflineMachine OpenGroup(GroupId group = coord::kSystemGroup) {
    coord::MachineOptions options;
    options.group = group;
    auto engine = std::make_unique<store::MemoryEngine>(storages_[group], executor_);
    std::unique_ptr<coord::Machine> machine = coord::Machine::Make(options, *engine);
    const auto run_until = [this](const std::function<bool()>& condition) {
      executor_.RunFor(kSecond);
      return condition();
    };
    return {group, run_until, std::move(engine), std::move(machine)};
  }

  env::ManualExecutor executor_;
  std::map<GroupId, store::MemoryStorage> storages_;
};

TEST_F(PromotionTest, OpenLedgerEntryIsUndecidedEvenIfNoSpaceHasPreparedIt) {
  host::OfflineMachine group = OpenGroup();
  for (const auto& [key, value] : {std::pair("open/01", "begun=1 limit=2 databases=x,y"),
                                   {"aborted/01", "begun=1 limit=2 databases=x"},
                                   {"aborted/01/outcome", "abort"},
                                   {"committed/01", "begun=1 limit=2 databases=x"},
                                   {"committed/01/outcome", "commit"}}) {
    const coord::PutRequest put{std::string("quorate/dtx/t/1700000000000-") + key, Bytes(std::string(value))};
    ASSERT_TRUE(group.Execute({{}, put}).ok());
  }
  Promotion promotion;
  ASSERT_TRUE(promotion.Inspect(group).ok());
  EXPECT_THAT(
      promotion.IncompleteTransactions(),
      testing::ElementsAre(testing::FieldsAre("1700000000000-open", IncompleteTransaction::State::kUndecided,
                                              testing::IsEmpty(), testing::IsEmpty(), testing::ElementsAre("x", "y"))));
}

TEST_F(PromotionTest, AlarmIsClearedSoThatLeasesCanEnd) {
  host::OfflineMachine group = OpenGroup();
  ASSERT_TRUE(group.Execute({{}, coord::RaiseFeatureLevel{coord::kFeatureLevelMax, {}}}).ok());
  ASSERT_TRUE(group.Execute({{}, coord::LeaseGrantRequest{1, 60}}).ok());
  ASSERT_TRUE(group.Execute({{}, coord::AlarmRequest{true, {ReplicaId(1), coord::AlarmType::kCorrupt}}}).ok());
  Promotion promotion;
  ASSERT_TRUE(promotion.Inspect(group).ok());
  ASSERT_TRUE(promotion.Prepare(group, /*wall_ns=*/1).ok());
  EXPECT_THAT(group.machine().alarms(), testing::IsEmpty());
  EXPECT_THAT(group.machine().Leases(), testing::IsEmpty());
  EXPECT_EQ(promotion.sessions_ended(), 1U);
}

// A standby with the system group and the spaces 2 and 3. Every transaction has a part in both spaces.
class PromotedSpacesTest : public PromotionTest {
 protected:
  using Action = coord::cross_space::Action;
  using Mode = coord::cross_space::CommitMode;
  using Stage = coord::cross_space::Stage;

  PromotedSpacesTest() {
    for (const int n : {1, 2, 3}) Apply(n, coord::RaiseFeatureLevel{coord::kFeatureLevelMax, {}});
  }
  void Apply(int n, coord::CommandBody body) {
    EXPECT_EQ(groups_.at(n - 1).Execute({{}, std::move(body)}).status().message(), "");
  }
  // Starts an attempt. Its success branch writes "+" to the key `name`, and its failure branch writes "-".
  void Prepare(const std::string& name, const std::vector<int>& spaces, Mode mode = Mode::kByVotes) {
    ++attempt_.number;
    const coord::cross_space::AttemptSpec spec{
        attempt_, mode, {GroupId(2), GroupId(3)}, id_prefix_ + name, attempt_.number};
    const coord::TxnRequest txn{
        {}, {coord::PutRequest{name, Bytes::Copy("+")}}, {coord::PutRequest{name, Bytes::Copy("-")}}};
    for (const int n : spaces) Apply(n, coord::PreparePart{Encode(spec), std::make_shared<coord::TxnRequest>(txn)});
  }
  void Act(int n, Action action) {
    Apply(n, coord::ApplyPartActions{Encode(std::vector<coord::cross_space::PartAction>{{attempt_, action}})});
  }
  void Finish(int n, Stage outcome = Stage::kCommittedSuccess) { Act(n, {Action::Type::kFinish, outcome}); }
  void PrepareInLedger(const std::string& name, const std::vector<int>& spaces, const std::string& outcome) {
    const std::string key = "quorate/dtx/t/" + id_prefix_ + name + "/01";
    Apply(1, coord::PutRequest{key, Bytes::Copy("begun=1 limit=2 databases=x")});
    if (outcome != "open") Apply(1, coord::PutRequest{key + "/outcome", Bytes(outcome)});
    Prepare(name + "/1", spaces, Mode::kByLedger);
  }
  // Returns the incomplete transactions, with "+" before each group that has one and "-" before each that lacks it.
  std::string Promote() {
    constexpr std::array kStates = {":partial", ":rolled-back", ":undecided", ":decision-lost", ":undecided-in-space"};
    for (host::OfflineMachine& group : groups_) EXPECT_EQ(promotion_.Inspect(group).message(), "");
    for (host::OfflineMachine& group : groups_) EXPECT_EQ(promotion_.Prepare(group, /*wall_ns=*/77).message(), "");
    std::string text;
    for (const IncompleteTransaction& found : promotion_.IncompleteTransactions()) {
      text.append(found.id, id_prefix_.size()).append(kStates.at(static_cast<std::size_t>(found.state)));
      for (const GroupId group : found.present_in) text.append("+").append(std::to_string(group.value));
      for (const GroupId group : found.missing_in) text.append("-").append(std::to_string(group.value));
      text += ' ';
    }
    return text;
  }
  std::string Keys(int n) {
    const coord::RangeResponse range = *groups_.at(n - 1).machine().Range({"a", "z"});
    Apply(n, coord::DeleteRangeRequest{"a", "z"});  // Fails if an intent lock is left.
    std::string text;
    for (const store::KeyValue& kv : range.kvs) text.append(kv.key.view()).append(kv.value.view());
    return text;
  }

  const std::string id_prefix_ = "1700000000000-";
  std::array<host::OfflineMachine, 3> groups_{OpenGroup(), OpenGroup(GroupId(2)), OpenGroup(GroupId(3))};
  coord::cross_space::AttemptId attempt_{NodeId(1), Incarnation(1), 0};
  Promotion promotion_;
};

TEST_F(PromotedSpacesTest, PreparedPartFollowsTheSpaceThatCommittedTheSameAttemptAndIsOtherwiseRolledBack) {
  Prepare("aborted", {2, 3});
  for (const int n : {2, 3}) Finish(n, Stage::kAborted);
  Prepare("failure", {2, 3});
  Finish(2, Stage::kCommittedFailure);
  Prepare("sealed", {2, 3});
  Finish(2);
  Act(3, {Action::Type::kSeal, {}, 1});
  Prepare("prepared", {3});
  Prepare("lagging", {2});
  Finish(2);
  Prepare("retried", {3});
  Prepare("retried", {2});
  Finish(2);
  EXPECT_EQ(Promote(), "lagging:partial+2-3 prepared:rolled-back-2-3 retried:partial+2-3 ");
  EXPECT_EQ(Keys(3), "failure-sealed+");
}

TEST_F(PromotedSpacesTest, TransactionThatAllSpacesHavePreparedCommitsOnlyIfItsVotesDecide) {
  Prepare("votes", {2, 3});
  Prepare("classic", {2, 3}, Mode::kClassic);
  Prepare("withdrawn", {2, 3});
  Act(2, {Action::Type::kWithdraw});
  Prepare("two-attempts", {2});
  Prepare("two-attempts", {3});
  EXPECT_EQ(Promote(), "classic:rolled-back-2-3 two-attempts:rolled-back-2-3 withdrawn:rolled-back-2-3 ");
  EXPECT_EQ(Keys(2), "votes+");
  EXPECT_EQ(Keys(3), "votes+");
}

TEST(MayDecideSqlTransactionTest, IsTrueOnlyForAnOutcomeInTheLedger) {
  const auto decides = [](const std::string& key) {
    consensus::Entry entry;
    entry.payload = Bytes(coord::EncodeCommand({{}, coord::PutRequest{key, {}}}));
    return MayDecideSqlTransaction(entry);
  };
  EXPECT_TRUE(decides("quorate/dtx/t/1700000000000-a/01/outcome"));
  EXPECT_FALSE(decides("quorate/dtx/t/1700000000000-a/01"));
  EXPECT_FALSE(decides("game/outcome"));
}

TEST_F(PromotedSpacesTest, SpaceThatHasForgottenAnOutcomeStillHasTheTransaction) {
  for (const char* name : {"older", "old"}) {
    Prepare(name, {2, 3});
    for (const int n : {2, 3}) Finish(n);
  }
  Apply(3, coord::ForgetOutcomes{100});
  Prepare("new", {2});
  Finish(2);
  EXPECT_EQ(Promote(), "new:partial+2-3 ");
}

TEST_F(PromotedSpacesTest, TransactionWithDatabasesFollowsTheLedgerOrElseASpaceThatCommittedIt) {
  PrepareInLedger("aborted", {2, 3}, "abort");
  PrepareInLedger("committed", {2, 3}, "commit");
  PrepareInLedger("lagging", {2}, "commit");
  PrepareInLedger("open", {2, 3}, "open");
  PrepareInLedger("lost", {3}, "open");
  Prepare("lost/1", {2}, Mode::kByLedger);
  Finish(2);
  PrepareInLedger("nowhere", {}, "commit");
  for (const char* name : {"nowhere/1#", "only-listed/1#"}) Prepare(name, {1}, Mode::kSingleSpace);
  Prepare("unknown/1", {3}, Mode::kByLedger);
  Apply(2, coord::PutRequest{"quorate/dtx/t/" + id_prefix_ + "not-in-default/01", {}});
  EXPECT_EQ(Promote(),
            "not-in-default:undecided-in-space-2 "
            "lagging:partial+1+2-3 lost:decision-lost+2+3-1 nowhere:partial+1-2-3 open:undecided-2-3 "
            "unknown:undecided-2-3 ");
  EXPECT_EQ(Keys(3), "committed/1+lost/1+");
}

TEST_F(PromotedSpacesTest, EveryKindOfSessionEndsEvenIfAGuardProtectsItsKeys) {
  namespace consul = coord::consul;
  for (const std::int64_t lease : {1, 2}) Apply(2, coord::LeaseGrantRequest{lease, 60});
  Apply(2, coord::PutRequest{"0/k", {}, 1});
  Apply(2, coord::AddGuard{"lock", "0/"});
  Apply(2, coord::OpenSessionRequest{SessionId(3), 60'000});
  Apply(2, consul::EncodeOperations({consul::Op(consul::Verb::kSet, consul::Node{"n"}),
                                     consul::Op(consul::Verb::kSet, consul::Session{.id = "s", .node = "n"})}));
  EXPECT_EQ(Promote(), "");
  EXPECT_EQ(promotion_.sessions_ended(), 4U);
  coord::Machine& machine = groups_[1].machine();
  EXPECT_TRUE(machine.Leases().empty() && machine.NativeSessions().empty());
  for (const auto& session : machine.consul().store().All<consul::Session>()) ADD_FAILURE() << session.id;
  const coord::LockList locks = *machine.locks().List({}, {"", "", "", 10, 10, true});
  ASSERT_EQ(locks.incidents.size(), 1U);
  EXPECT_EQ(locks.incidents[0].reason, "the standby was promoted");
  EXPECT_EQ(locks.incidents[0].wall_time_ns, 77);
}

TEST_F(PromotedSpacesTest, DeletedSpaceIsRefused) {
  Apply(2, coord::SetDesiredConfig{coord::EncodeRow(coord::DesiredConfig{2, {}, true})});
  EXPECT_EQ(promotion_.Inspect(groups_[1]).code(), StatusCode::kDataLoss);
}

}  // namespace
}  // namespace quorate::spaces
