#include "host/revision_bump.h"

#include <gtest/gtest.h>

namespace quorate::host {
namespace {

constexpr std::int64_t kOneSecondNs = 1'000'000'000;
constexpr std::int64_t kTodayNs = 1'800'000'000 * kOneSecondNs;

TEST(RevisionBumpTest, LaterRecoveryOfTheSameStateStartsAboveAllThatTheFirstCanHaveUsed) {
  const Revision just_recovered = 7 + BumpFromClock(7, kTodayNs, kTodayNs);
  for (const Revision revision : {Revision{7}, just_recovered}) {
    for (std::int64_t now_ns = kTodayNs; now_ns < kTodayNs + 2'000 * kOneSecondNs; now_ns += kOneSecondNs)
      ASSERT_GE(BumpFromClock(revision, kTodayNs, now_ns + kOneSecondNs),
                BumpFromClock(revision, kTodayNs, now_ns) + 1'000'000);
  }
}

TEST(RevisionBumpTest, WrongClockStillAddsABillionAndStaysExactInJavaScript) {
  for (const std::int64_t now_ns : {std::int64_t{-1}, std::int64_t{1}, kTodayNs, INT64_MAX}) {
    EXPECT_GE(BumpFromClock(7, kTodayNs, now_ns), 1'000'000'000);
    EXPECT_LT(7 + BumpFromClock(7, kTodayNs, now_ns), Revision{1} << 53);
    EXPECT_EQ(BumpFromClock(Revision{1} << 60, kTodayNs, now_ns), 1'000'000'000);
  }
}

}  // namespace
}  // namespace quorate::host
