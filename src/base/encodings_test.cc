// Tests of hex.h, json_string.h and sha256.h.
#include <gtest/gtest.h>

#include "base/hex.h"
#include "base/json_string.h"
#include "base/sha256.h"

namespace quorate {
namespace {

using std::string_view_literals::operator""sv;

TEST(HexTest, NumbersArePaddedOnlyToTheRequestedWidth) {
  EXPECT_EQ(Hex(0), "0");
  EXPECT_EQ(Hex(0x10), "10");
  EXPECT_EQ(Hex(0xabc, 2), "abc");
  EXPECT_EQ(Hex(0xabc, 16), "0000000000000abc");
  EXPECT_EQ(Hex(UINT64_MAX), "ffffffffffffffff");
}

TEST(HexTest, BytesSurviveARoundTripAndMalformedTextIsRefused) {
  EXPECT_EQ(HexBytes("\0\x7f\xff"sv), "007fff");
  EXPECT_EQ(ParseHexBytes("007fFF"), "\0\x7f\xff"sv);
  EXPECT_EQ(ParseHexBytes("007"), std::nullopt);
  EXPECT_EQ(ParseHexBytes("0g"), std::nullopt);
}

TEST(HexTest, PercentEncodingUsesUpperCase) {
  std::string text;
  AppendPercentEncoded(0x9a, &text);
  EXPECT_EQ(text, "%9A");
}

TEST(JsonStringTest, MinimalEscapingKeepsHtmlAndHighBytes) {
  EXPECT_EQ(JsonString("a\"\\\n\r\t\0\x7f"sv), R"("a\"\\\n\r\t\u0000\u007f")");
  EXPECT_EQ(JsonString("<é\u2028\xff"), "\"<é\u2028\xff\"");
}

TEST(JsonStringTest, GoEscapingIsSafeInHtmlAndReplacesInvalidBytes) {
  EXPECT_EQ(JsonString("</a>&\u2028\u2029\1", JsonEscaping::kGo), R"("\u003c/a\u003e\u0026\u2028\u2029\u0001")");
  EXPECT_EQ(JsonString("é\x7f\xff\xc3", JsonEscaping::kGo), "\"é\x7f\\ufffd\\ufffd\"");
}

// The digest of "abc" is the first example of FIPS 180-4.
TEST(Sha256Test, DigestIsTheSameInOneCallAndInParts) {
  constexpr std::string_view kOfAbc = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
  EXPECT_EQ(HexBytes(Sha256::Of("abc")), kOfAbc);
  Sha256 sha;
  sha.Add("a");
  EXPECT_EQ(sha.Digest(), Sha256::Of("a"));
  sha.Add("bc");
  EXPECT_EQ(HexBytes(sha.Digest()), kOfAbc);
}

}  // namespace
}  // namespace quorate
