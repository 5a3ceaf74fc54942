// Tests the concurrency limit and the backend cache of TransactionContext.
#include "spaces/txn/transaction_context.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <deque>
#include <set>

#include "base/time_units.h"
#include "spaces/txn/scripted_spaces_testing.h"

namespace quorate::spaces::cross_space {
namespace {

using TransactionContextTest = ScriptedSpacesTest;

TEST_F(TransactionContextTest, ForEachRuns128ItemsAtOnceAndReportsTheFirstErrorAtTheEnd) {
  std::deque<Done> started;
  const Reply<Status> empty, all;
  context_.ForEach(0, nullptr, empty);
  context_.ForEach(
      130, [&started](std::size_t, const Done& done) { started.push_back(done); }, all);
  EXPECT_FALSE(empty.ready());
  EXPECT_TRUE(Await(empty).ok());
  EXPECT_EQ(started.size(), 128U);
  for (std::size_t i = 0; i < 130; ++i, Advance(0)) {
    EXPECT_FALSE(all.ready());
    started.at(i)(i == 0 ? Status() : i == 1 ? denied_ : down_);
  }
  EXPECT_EQ(Await(all), denied_);
  EXPECT_EQ(started.size(), 130U);
}

TEST_F(TransactionContextTest, SpaceThatIsUnusedForTwoMinutesIsReleased) {
  context_.unreachable_spaces = {GroupId(2), GroupId(3)};
  for (const int group : {2, 3}) context_.MayRequireAuth(GroupId(group));
  context_.ReleaseUnusedBackends();
  time_.now_ns += 2 * kMinute - 1;
  context_.ReleaseUnusedBackends();
  context_.MayRequireAuth(GroupId(2));
  ++time_.now_ns;
  context_.ReleaseUnusedBackends();
  EXPECT_EQ(context_.unreachable_spaces, std::set{GroupId(2)});
  for (const int group : {2, 3}) context_.MayRequireAuth(GroupId(group));
  EXPECT_EQ(backends_opened_, 3);
}

}  // namespace
}  // namespace quorate::spaces::cross_space
