// Tests how Outbox batches, delays and resends steps.
#include "spaces/txn/outbox.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "spaces/txn/scripted_spaces_testing.h"

namespace quorate::spaces::cross_space {
namespace {

class TransactionOutboxTest : public ScriptedSpacesTest {
 protected:
  void Send(bool urgent) {
    outbox_.Send(GroupId(2), {}, urgent, [this](const auto& result) { Log(TextOf(result.status())); });
  }
  std::vector<std::uint64_t> LastBatch() const {  // The attempt numbers.
    const auto steps = Decode<std::vector<PartAction>>(
        std::get<coord::ApplyPartActions>(commands_.at(commands_.size() - 1).body).actions);
    std::vector<std::uint64_t> numbers;
    numbers.reserve(steps.value().size());
    for (const PartAction& step : steps.value()) numbers.push_back(step.attempt.number);
    return numbers;
  }
};

TEST_F(TransactionOutboxTest, StepsWait300MicrosecondsUnlessOneIsUrgentOrTheBatchIsFull) {
  for (int round = 0; round < 2; ++round) {
    Send(false);
    time_.executor.RunFor(299'999);
    Send(false);
    EXPECT_EQ(time_.executor.waiting(), 1U);
    time_.executor.RunFor(1);
    Send(true);
    Advance(0);
    EXPECT_EQ(Trace(), "resolve2 ok ok resolve2 ok");
  }
  for (int i = 0; i < 257; ++i) Send(false);
  EXPECT_EQ(LastBatch().size(), 256U);
}

TEST_F(TransactionOutboxTest, FailedBatchIsResentForTwoSeconds) {
  script_ = {{"resolve2", {down_, Encode(std::vector<PartActionResult>(2)), ok_, down_}}};
  Send(true);
  Advance(200);
  EXPECT_EQ(Trace(), "resolve2 +50 resolve2 +50 resolve2 ok");
  Send(true);
  Advance(1'950);
  EXPECT_TRUE(Trace().ends_with("resolve2 down"));
  EXPECT_EQ(commands_.size(), 3U + 40);
}

TEST_F(TransactionOutboxTest, AttemptIsForgottenOnlyAfterOlderAttemptsOfThisNodeAreDecided) {
  outbox_.Forget(GroupId(2), {NodeId(2), Incarnation(1), 9});
  outbox_.Forget(GroupId(2), context_.NewAttempt());
  context_.undecided_attempts = {context_.NewAttempt()};
  outbox_.Forget(GroupId(2), *context_.undecided_attempts.begin());
  for (int i = 0; i < 2'048; ++i) outbox_.Forget(GroupId(2), context_.NewAttempt());
  Send(true);
  Advance(0);
  outbox_.Tick();
  EXPECT_EQ(LastBatch(), (std::vector<std::uint64_t>{0, 1, 9}));
  context_.undecided_attempts.clear();
  for (int tick = 0; tick < 3; ++tick) outbox_.Tick();
  EXPECT_EQ(Trace(), "resolve2 ok forget2 forget2");
  EXPECT_EQ(LastBatch(), std::vector<std::uint64_t>{2'050});
}

}  // namespace
}  // namespace quorate::spaces::cross_space
