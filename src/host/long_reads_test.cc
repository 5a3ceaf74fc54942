#include <gtest/gtest.h>

#include "base/time_units.h"
#include "host/member_testing.h"

namespace quorate::host {
namespace {

TEST(LongReadsTest, BurstOfExpensiveTransactionsYieldsToTheLoopAndToSingleReads) {
  TestMember member;
  const coord::RequestContext context{.who = coord::ServerIdentity()};
  const coord::TxnQuery query{{{}, {coord::RangeRequest{.key = "a", .end = "z"}}, {}}, /*serializable=*/true};
  int answered = 0;
  for (int client = 0; client < 3; ++client) {
    member.backend.Read(context, coord::Query(query), [&](const Result<coord::Answer>& answer) {
      EXPECT_TRUE(answer.ok());
      ++answered;
      member.clock.now_ns += kSecond / 10;
    });
  }
  EXPECT_EQ(answered, 1);
  bool single = false;
  member.backend.Read(context, coord::RangeQuery{{.key = "a", .end = {}}, {}},
                      [&single](const Result<coord::Answer>& answer) { single = answer.ok(); });
  EXPECT_TRUE(single);
  member.executor.RunFor(kSecond);
  EXPECT_EQ(answered, 3);
}

}  // namespace
}  // namespace quorate::host
