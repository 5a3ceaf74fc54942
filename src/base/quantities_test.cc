#include "base/quantities.h"

#include <gtest/gtest.h>

#include <utility>
#include <vector>

#include "base/text.h"
#include "base/time_units.h"

namespace quorate {
namespace {

TEST(QuantitiesTest, ParsesGoDurationsAndRejectsMalformedOnes) {
  const std::pair<const char*, std::uint64_t> cases[] = {{"72h0m0s", 259'200 * kSecond},
                                                         {"1h30m", 5'400 * kSecond},
                                                         {"1.5h", 5'400 * kSecond},
                                                         {"100ms", kSecond / 10},
                                                         {"24h", 86'400 * kSecond},
                                                         {"7d", 604'800 * kSecond},
                                                         {"0", 0},
                                                         {"0s", 0},
                                                         {"1m0.5s", 60'500'000'000},
                                                         {".5s", kSecond / 2},
                                                         {"1.s", kSecond},
                                                         {"+5s", 5 * kSecond},
                                                         {"2us", 2'000},
                                                         {"2µs", 2'000},
                                                         {"2μs", 2'000},
                                                         {"3ns", 3},
                                                         {" 5s\r\n", 5 * kSecond},
                                                         {"0.1s", kSecond / 10},
                                                         {"3650d", 315'360'000 * kSecond}};
  for (const auto& [text, ns] : cases) {
    const Result<std::uint64_t> parsed = ParseDuration(text);
    ASSERT_TRUE(parsed.ok()) << text;
    EXPECT_EQ(*parsed, ns) << text;
  }
  for (const char* invalid :
       {"", "24", "h", "24 h", "-1h", "300000d", "1h30", ".", ".s", "5x", "+", "1e3s", "99999999999999999999s"}) {
    const Status status = ParseDuration(invalid).status();
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument) << invalid;
    EXPECT_TRUE(status.message().starts_with("\"" + std::string(invalid) + "\" is not a time like"))
        << status.message();
  }
}

TEST(QuantitiesTest, NumberWithoutUnitUsesDefaultUnit) {
  EXPECT_EQ(*ParseDuration("5", kSecond), 5 * kSecond);
  EXPECT_EQ(*ParseDuration("0.25", kSecond), kSecond / 4);
  EXPECT_EQ(*ParseDuration("1h", kSecond), 3'600 * kSecond);
  EXPECT_FALSE(ParseDuration("1m30", kSecond).ok());
}

TEST(QuantitiesTest, ParsesSizesWithUnitsAndRejectsMalformedOnes) {
  const std::pair<const char*, std::uint64_t> cases[] = {{"17", 17},
                                                         {"50MiB", 50 << 20},
                                                         {"8GiB", std::uint64_t{8} << 30},
                                                         {"2GB", 2'000'000'000},
                                                         {"512 B", 512},
                                                         {"20 kB", 20'000},
                                                         {"1.25GiB", 1'342'177'280},
                                                         {"1Ti", std::uint64_t{1} << 40},
                                                         {" 64Mi ", 64 << 20},
                                                         {"0", 0},
                                                         {"8.6 GB", 8'600'000'000}};
  for (const auto& [text, bytes] : cases) {
    const Result<std::uint64_t> parsed = ParseBytes(text);
    ASSERT_TRUE(parsed.ok()) << text;
    EXPECT_EQ(*parsed, bytes) << text;
  }
  for (const char* invalid : {"", "MiB", "50mb", "-1", "4k", "8G", "1 2", "99999999999999999999", "9000000TiB"}) {
    EXPECT_EQ(ParseBytes(invalid).status().code(), StatusCode::kInvalidArgument) << invalid;
  }
}

TEST(QuantitiesTest, ParsesGoBooleansAndListsWithWhitespace) {
  for (const char* yes : {"true", "True", "1", " t "}) EXPECT_TRUE(*ParseBoolValue(yes)) << yes;
  for (const char* no : {"false", "FALSE", "0", "F\r"}) EXPECT_FALSE(*ParseBoolValue(no)) << no;
  for (const char* invalid : {"", "yes", "perhaps"}) EXPECT_FALSE(ParseBoolValue(invalid).ok()) << invalid;
  EXPECT_EQ(SplitList(" a, b\t,,c d,\n"), (std::vector<std::string_view>{"a", "b", "c d"}));
  EXPECT_TRUE(SplitList(" , ").empty());
  EXPECT_EQ(NormalizeList(" a, b,"), "a,b");
}

TEST(NormalizeTextTest, StripsBomAndCrLfAndRejectsUtf16) {
  EXPECT_EQ(*NormalizeText("\xEF\xBB\xBF"
                           "a\r\nb\r\n",
                           "it"),
            "a\nb\n");
  EXPECT_EQ(*NormalizeText("a\rb\r", "it"), "a\nb\n");
  EXPECT_EQ(*NormalizeText("a\rb\r\r\n", "it"), "a\rb\r\n");
  using namespace std::string_literals;
  for (const std::string& utf16 : {"\xFF\xFE"
                                   "a\0\r\0\n\0"s,
                                   "\xFE\xFF"
                                   "\0a"s,
                                   "a\0b\0"s}) {
    const Status status = NormalizeText(utf16, "file.toml").status();
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument);
    EXPECT_TRUE(status.message().starts_with("file.toml")) << status.message();
    EXPECT_TRUE(status.message().ends_with("save it as UTF-8")) << status.message();
  }
}

}  // namespace
}  // namespace quorate
