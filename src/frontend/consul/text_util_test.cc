#include "frontend/consul/text_util.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::frontend::consul {
namespace {

TEST(ConsulTextUtilTest, NumbersAndDurationsHaveGosRangesAndErrors) {
  EXPECT_EQ(*ParseUnsigned("18446744073709551615"), UINT64_MAX);
  EXPECT_TRUE(ParseUnsigned("18446744073709551616").status().message().ends_with(": value out of range"));
  EXPECT_EQ(ParseUnsigned("1x").status(), Error(R"(strconv.ParseUint: parsing "1x": invalid syntax)"));
  for (const char* text : {"", "-1"}) EXPECT_FALSE(ParseUnsigned(text).ok());
  EXPECT_EQ(*ParseGoDuration("-2us"), -2'000);
  EXPECT_EQ(*ParseGoDuration("9223372036854775807ns"), INT64_MAX);
  EXPECT_FALSE(ParseGoDuration("9223372036854775808ns").ok());
  EXPECT_EQ(ParseGoDuration("5").status(), Error(R"(time: missing unit in duration "5")"));
  EXPECT_EQ(ParseGoDuration("x").status(), Error(R"(time: invalid duration "x")"));
}

TEST(ConsulTextUtilTest, TimeIsExactFrom1970UntilNanosecondsOverflow) {
  EXPECT_EQ(ParseTime("1969-12-31T23:59:59.5Z"), 0);
  EXPECT_EQ(ParseTime("1970-01-01T00:00:00.1234567899Z"), 123'456'789);
  EXPECT_EQ(ParseTime("2262-04-11T23:47:15Z"), 9'223'372'035'000'000'000);
  EXPECT_EQ(ParseTime("2262-04-11T23:47:16.9Z"), std::nullopt);
}

TEST(ConsulTextUtilTest, UuidHasSixteenBytesInFiveGroups) {
  struct AllOnes final : env::Random {
    std::uint64_t Next() override { return UINT64_MAX; }
  } random;
  EXPECT_EQ(NewUuid(random), "ffffffff-ffff-ffff-ffff-ffffffffffff");
  const std::string uuid = UuidOf("ABCDEFGHIJKLMNOPQ");
  EXPECT_EQ(uuid, "41424344-4546-4748-494a-4b4c4d4e4f50");
  EXPECT_TRUE(IsUuid(uuid));
  for (const std::string& malformed : {"g" + uuid.substr(1), std::string(36, '0')}) {
    EXPECT_FALSE(IsUuid(malformed));
    EXPECT_TRUE(CheckIdLength("session", malformed).ok());
  }
  for (const std::string& wrong_length : {uuid.substr(0, 35), uuid + "0"}) {
    EXPECT_FALSE(IsUuid(wrong_length));
    EXPECT_EQ(CheckIdLength("x", wrong_length), Error("failed x lookup: index error: UUID must be 36 characters"));
  }
}

TEST(ConsulTextUtilTest, FindSubstringAgreesWithFind) {
  const std::string_view text = std::string_view("abcabdeeeeeeee").substr(0, 6);
  for (const char* part : {"", "ab", "d", "de"}) {
    for (std::size_t from = 0; from <= text.size(); ++from)
      EXPECT_EQ(FindSubstring(text, part, from), text.find(part, from)) << part << from;
  }
}

TEST(ConsulTextUtilTest, UrlEscapeHasExactlyTwoHexDigits) {
  EXPECT_EQ(EscapeUrl("aZ9-_./ +\xff"), "aZ9-_./%20%2b%ff");
  EXPECT_EQ(UnescapeUrl("a+%2Bb%ff", true), "a +b\xff");
  for (const char* text : {"%", "%4", "%4g", "%-1"}) EXPECT_EQ(UnescapeUrl(text, true), std::nullopt) << text;
}

}  // namespace
}  // namespace quorate::frontend::consul
