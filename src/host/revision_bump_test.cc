#include "host/revision_bump.h"

#include <gtest/gtest.h>

namespace quorate::host {
namespace {

constexpr std::int64_t kOneSecondNs = 1'000'000'000;
constexpr std::int64_t kTodayNs = 1'800'000'000 * kOneSecondNs;
constexpr std::int64_t kYearNs = 31'557'600 * kOneSecondNs;
constexpr Revision kFifteenDigits = 100'000'000'000'000;

Revision Raised(Revision revision, std::int64_t written_ns, std::int64_t now_ns) {
  return revision + BumpFromClock(revision, written_ns, now_ns);
}

TEST(RevisionBumpTest, LaterRecoveryOfTheSameStateStartsAboveAllThatTheFirstCanHaveUsed) {
  for (const Revision revision : {Revision{7}, Raised(7, kTodayNs, kTodayNs), kTodayNs / 1'000}) {
    const Revision per_second = revision < kFifteenDigits ? 100'000 : 1'000'000;
    for (std::int64_t now_ns = kTodayNs; now_ns < kTodayNs + 2'000 * kOneSecondNs; now_ns += kOneSecondNs)
      ASSERT_GE(Raised(revision, kTodayNs, now_ns + kOneSecondNs), Raised(revision, kTodayNs, now_ns) + per_second);
  }
}

TEST(RevisionBumpTest, RevisionsKeepFourteenDigitsAndKeepRisingThrough2056) {
  Revision revision = 7;
  for (std::int64_t now_ns = kTodayNs; now_ns < kTodayNs + 31 * kYearNs; now_ns += kYearNs) {
    EXPECT_GT(Raised(7, 0, now_ns), revision);
    revision = Raised(revision, now_ns - kOneSecondNs, now_ns);
    EXPECT_LT(revision, kFifteenDigits);
    EXPECT_TRUE(CheckClockForBump(revision, now_ns - kOneSecondNs, now_ns).ok());
  }
}

TEST(RevisionBumpTest, StateFromBefore2026DoesNotRunAheadOfALaterRecovery) {
  EXPECT_LT(Raised(7, kTodayNs - 5 * kYearNs, kTodayNs), Raised(7, kTodayNs, kTodayNs + 2'000 * kOneSecondNs));
}

TEST(RevisionBumpTest, LongRevisionGoesOnToTheMicrosecondsSince1970) {
  EXPECT_EQ(Raised(kFifteenDigits, kTodayNs, kTodayNs), kTodayNs / 1'000);
}

TEST(RevisionBumpTest, ClockThatIsBehindTheDataIsAnErrorUnlessTheSkewIsSmall) {
  for (const Revision revision : {Revision{7}, kFifteenDigits}) {
    EXPECT_TRUE(CheckClockForBump(revision, kTodayNs + kOneSecondNs, kTodayNs).ok());
    EXPECT_FALSE(CheckClockForBump(revision, kTodayNs + 3'600 * kOneSecondNs, kTodayNs).ok());
  }
}

TEST(RevisionBumpTest, WrongClockStillAddsTheMinimumAndKeepsTheRevisionExact) {
  for (const std::int64_t now_ns : {INT64_MIN, std::int64_t{1}, kTodayNs - 2 * kYearNs, INT64_MAX}) {
    EXPECT_FALSE(CheckClockForBump(7, /*written_ns=*/0, now_ns).ok());
    EXPECT_GE(BumpFromClock(7, kTodayNs, now_ns), 100'000'000);
    EXPECT_LT(Raised(7, kTodayNs, now_ns), kFifteenDigits);
    EXPECT_LT(Raised(kFifteenDigits, kTodayNs, now_ns), Revision{1} << 53);
    EXPECT_EQ(BumpFromClock(Revision{1} << 60, kTodayNs, now_ns), 1'000'000'000);
  }
}

}  // namespace
}  // namespace quorate::host
