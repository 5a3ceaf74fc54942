#include "cli/common/time_argument.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <ctime>
#include <string>
#include <utility>

#include "base/quantities.h"
#include "base/time_units.h"

namespace quorate::cli {
namespace {

class TimeArgumentTest : public ::testing::Test {
 protected:
  static constexpr std::int64_t kNowNs = 1'799'017'500'250'000'000;  // 2027-01-04T00:05:00.25 in Central Europe.

  TimeArgumentTest() { ::setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", /*replace=*/1); }
  ~TimeArgumentTest() override {
    ::unsetenv("TZ");
    ::tzset();
  }

  static std::string InUtc(const std::string& text, BareTime day = BareTime::kToday) {
    const Result<std::int64_t> wall_ns = ParseRecentTime(text, kNowNs, day);
    return wall_ns.ok() ? FormatRfc3339Nano(*wall_ns) : wall_ns.status().message();
  }
};

TEST_F(TimeArgumentTest, EachFormMeansItsInstant) {
  const std::pair<const char*, const char*> cases[] = {
      {"00:02", "2027-01-03T23:02:00Z"},
      {"23:50", "2027-01-04T22:50:00Z"},
      {"yesterday 23:58", "2027-01-03T22:58:00Z"},
      {"today 0:01:02.5", "2027-01-03T23:01:02.5Z"},
      {"01:23:16 UTC", "2027-01-03T01:23:16Z"},
      {"10m", "2027-01-03T22:55:00Z"},
      {"10m ago", "2027-01-03T22:55:00Z"},
      {"2 hours ago", "2027-01-03T21:05:00Z"},
      {"2026-07-01", "2026-06-30T22:00:00Z"},
      {"2026-07-01 14:02", "2026-07-01T12:02:00Z"},
      {"2026-12-01T14:02:11", "2026-12-01T13:02:11Z"},
      {"2026-12-01T14:02:11.007-05:30", "2026-12-01T19:32:11.007Z"},
      {"2026-10-25 02:30 +0200", "2026-10-25T00:30:00Z"},
      {"20261201T140211Z", "2026-12-01T14:02:11Z"},
      {"1799017500.5", "2027-01-03T23:05:00.5Z"},
  };
  for (const auto& [text, expected] : cases) EXPECT_EQ(InUtc(text), expected) << text;
}

TEST_F(TimeArgumentTest, LatestPastOccurrenceOfABareTimeMayBeYesterday) {
  EXPECT_EQ(InUtc("23:50", BareTime::kLatestPast), "2027-01-03T22:50:00Z");
  EXPECT_EQ(InUtc("00:05", BareTime::kLatestPast), "2027-01-03T23:05:00Z");
  EXPECT_EQ(InUtc("23:30 UTC", BareTime::kLatestPast), "2027-01-02T23:30:00Z");
  EXPECT_EQ(InUtc("today 23:50", BareTime::kLatestPast), "2027-01-04T22:50:00Z");
}

TEST_F(TimeArgumentTest, AmbiguousOrImpossibleTimeIsRefused) {
  using ::testing::HasSubstr;
  EXPECT_THAT(InUtc("2026-10-25 02:30"), HasSubstr("2026-10-25T02:30:00.000+02:00 or 2026-10-25T02:30:00.000+01:00"));
  EXPECT_THAT(InUtc("2026-03-29 02:30"), HasSubstr("skipped"));
  for (const char* text : {"", "42", "yesterday", "UTC", "14:02 CST", "01/02/2027", "2027-02-30", "24:00",
                           "14:02+24:00", "9999-01-01", "0000-01-01", "99999d ago", "99999999999999999999"}) {
    EXPECT_THAT(InUtc(text), HasSubstr("is not a time")) << text;
  }
}

TEST_F(TimeArgumentTest, PrintedTimeIsAcceptedAsTheSameInstant) {
  ::tzset();
  constexpr std::int64_t kStartMs = 1'792'880'000'000;  // Shortly before the clocks go back.
  for (std::int64_t wall_ms = kStartMs; wall_ms < kStartMs + 20'000'000; wall_ms += 599'999) {
    EXPECT_EQ(InUtc(FormatLocalTime(wall_ms)), FormatRfc3339Nano(MsToNs(wall_ms)));
    EXPECT_EQ(InUtc(FormatRfc3339Nano(MsToNs(wall_ms))), FormatRfc3339Nano(MsToNs(wall_ms)));
  }
}

}  // namespace
}  // namespace quorate::cli
