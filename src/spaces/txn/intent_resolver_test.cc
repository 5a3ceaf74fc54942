// Tests when IntentResolver acts. It sees the real replicas of n1, but its requests go to the scripted spaces.
#include "spaces/txn/intent_resolver.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/time_units.h"
#include "coord/txn/participant.h"
#include "spaces/txn/scripted_spaces_testing.h"

namespace quorate::spaces::cross_space {
namespace {

class IntentResolverTest : public ScriptedSpacesTest {
 protected:
  IntentResolverTest() {
    node(1).transactions.reset();
    Restart();
  }
  void Restart() { resolver_.emplace(live_, outbox_, node(1).manager->replicas()); }
  void Prepare(std::uint64_t coordinator, CommitMode mode = CommitMode::kByVotes, std::uint64_t id_time_ms = 0) {
    attempt_.node = NodeId(coordinator);
    const std::string id = id_ + "/" + std::to_string(++attempt_.number);
    const AttemptSpec spec{attempt_, mode, {GroupId(2), GroupId(3)}, id, id_time_ms};
    EXPECT_TRUE(
        Propose(1, group_, coord::PreparePart{Encode(spec), std::make_shared<coord::TxnRequest>()})->status.ok());
  }
  void Apply(Action action) {
    EXPECT_TRUE(Propose(1, group_, coord::ApplyPartActions{Encode(std::vector<PartAction>{{attempt_, action}})}).ok());
  }
  std::string Tick() {
    resolver_->Tick();
    Advance(0);
    world_.executor.RunDue();
    Advance(0);
    outbox_.Tick();
    return Trace();
  }
  // Returns the number of the first tick that sends requests, and those requests. Then it removes the intent.
  std::string FirstRequests() {
    std::string trace;
    int ticks = 0;
    for (; trace.empty() && ticks < 30; ++ticks) trace = Tick();
    Apply({Action::Type::kFinish});
    Apply({Action::Type::kForget});
    return trace.empty() ? "never" : std::to_string(ticks) + ": " + trace;
  }
  bool IsNeeded(std::uint64_t n) { return NeedsResolver(*node(n).system, world_); }

  const std::string commits_ = "resolve2 resolve3 seal2 seal3 success2 success3 forget2 forget3";
  GroupId group_ = a_;
  AttemptId attempt_{{}, node(1).log->incarnation(), 1};
  TransactionContext live_{node(1).manager->context(), *this};
  std::optional<IntentResolver> resolver_;
};

TEST_F(IntentResolverTest, IntentIsResolvedSoonerIfItsCoordinatorIsGoneOrHasRestarted) {
  Prepare(9);
  EXPECT_EQ(FirstRequests(), "4: " + commits_);
  for (const char* ticks : {"13: ", "4: "}) {
    for (const std::uint64_t coordinator : {1, 2}) {
      Prepare(coordinator);
      Restart();
      EXPECT_EQ(FirstRequests(), ticks + commits_);
    }
    attempt_.incarnation = attempt_.incarnation.Next();
  }
  EXPECT_EQ(live_.counts.resolved, 5U);
}

TEST_F(IntentResolverTest, ClassicIntentWaitsForItsCoordinatorUnlessThatWasRemoved) {
  Disconnect(5, {1, 2, 3, 4});
  Prepare(5, CommitMode::kClassic);
  EXPECT_EQ(FirstRequests(), "never");
  RunFor(5 * kSecond);  // A removal needs members that have been connected for a while.
  ASSERT_EQ(TextOf(Propose(1, coord::kSystemGroup, coord::RemoveMember{ReplicaId(5)}).status()), "ok");
  Prepare(5, CommitMode::kClassic);
  EXPECT_EQ(FirstRequests(), "4: abort2 abort2 abort3 forget2 forget3");
}

TEST_F(IntentResolverTest, FinishedIntentIsCleanedUpLateAndDoesNotCountAsResolved) {
  group_ = coord::kSystemGroup;
  Prepare(9);
  Apply({Action::Type::kWithdraw});
  EXPECT_TRUE(IsNeeded(1));
  EXPECT_EQ(FirstRequests(), "25: forget1");
  EXPECT_FALSE(IsNeeded(1));
  Prepare(9);
  Apply({Action::Type::kFinish, Stage::kCommittedSuccess});
  EXPECT_EQ(FirstRequests(), "25: " + commits_);
  EXPECT_EQ(live_.counts.resolved + live_.counts.lock_holders, 0U);
}

TEST_F(IntentResolverTest, LedgerIsPolledUntilItHasADecision) {
  Prepare(1, CommitMode::kByLedger);
  for (int tick = 1; tick <= 4; ++tick) EXPECT_EQ(Tick(), tick < 4 ? "" : "ledger1");
  script_ = {{"ledger1", {down_, ok_}}};
  EXPECT_EQ(Tick(), "ledger1");
  EXPECT_EQ(live_.counts.resolved, 0U);
  ledger_[entry_key_ + "/outcome"] = "commit";
  EXPECT_EQ(Tick(), "ledger1 success2 success3");
  ledger_[entry_key_ + "/outcome"] = "abort";
  EXPECT_EQ(Tick(), "ledger1 abort2 abort3");
  EXPECT_EQ(live_.counts.resolved, 2U);
}

TEST_F(IntentResolverTest, AttemptHasOneResolverAtATime) {
  Prepare(9);
  script_ = {{"resolve3", {down_}}};
  for (int tick = 1; tick <= 6; ++tick) EXPECT_EQ(Tick(), tick == 4 ? "resolve2 resolve3" : "");
  Advance(2'000);
  Trace();
  EXPECT_EQ(live_.counts.resolved, 0U);
  EXPECT_EQ(Tick(), "resolve2 resolve3");
}

TEST_F(IntentResolverTest, OnlyTheLeaderCountsLocksAndResolves) {
  const std::uint64_t start_ns = world_.now_ns;
  Prepare(9);
  RunFor(100 * kMillisecond);
  Prepare(9);
  Tick();
  EXPECT_EQ(live_.counts.lock_holders, 2U);
  EXPECT_GE(live_.counts.oldest_lock_ms, 100U);
  EXPECT_LE(live_.counts.oldest_lock_ms, (world_.now_ns - start_ns) / kMillisecond);
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::MoveLeader, "a", "n2")), "ok");
  ASSERT_TRUE(RunUntil([this] { return !replica(1, a_)->host().backend().IsLeader(); }));
  EXPECT_EQ(FirstRequests(), "never");
  EXPECT_EQ(live_.counts.lock_holders + live_.counts.oldest_lock_ms, 0U);
}

TEST_F(IntentResolverTest, FlushedOutcomesLeaveMemoryOnceTheirSpaceIsIdle) {
  const AttemptSpec spec{.id = id_ + "/2", .id_time_ms = live_.wall_ms()};
  Prepare(1, CommitMode::kSingleSpace, spec.id_time_ms);
  coord::Machine& machine = replica(1, a_)->host().machine();
  ASSERT_TRUE(Call(machine, &coord::Machine::FlushAll).ok());
  for (int tick = 1; tick <= 25; ++tick) {
    Tick();
    const Reply<bool> known;
    machine.participant().outcomes().CheckKnown(spec, known);
    EXPECT_EQ(known.ready(), tick < 25) << "only a row in memory is found at once";
  }
}

TEST_F(IntentResolverTest, OutcomesAreDeletedAMinuteAfterTheyExpireAndUntilNoneIsLeft) {
  group_ = coord::kSystemGroup;
  const std::uint64_t due_ms = live_.wall_ms() + 100;
  Prepare(1, CommitMode::kSingleSpace, due_ms - txn::kOutcomeRetentionMs - 60'000);
  RunFor((due_ms - live_.wall_ms()) * kMillisecond);
  EXPECT_EQ(Tick(), "");
  EXPECT_FALSE(IsNeeded(1));
  RunFor(kMillisecond);
  EXPECT_TRUE(IsNeeded(1));
  EXPECT_FALSE(IsNeeded(2));
  script_ = {{"expire1", {ok_, down_}}};
  resolver_->Tick();
  EXPECT_EQ(Tick(), "expire1 expire1");
  EXPECT_EQ(std::get<coord::ForgetOutcomes>(commands_.at(0).body).before_ms, due_ms + 1 - 7'200'000);
}

}  // namespace
}  // namespace quorate::spaces::cross_space
