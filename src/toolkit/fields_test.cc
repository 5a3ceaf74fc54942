#include "toolkit/fields.h"

#include <gtest/gtest.h>

#include <string>

namespace quorate::cli {
namespace {

TEST(GoQuotedTest, EscapesWhatGoDoes) {
  EXPECT_EQ(GoQuoted("a\"b\\c\n\t\r\x01"), R"("a\"b\\c\n\t\r\x01")");
  EXPECT_EQ(GoQuoted("gr\xc3\xbc\xc3\x9f"), "\"gr\xc3\xbc\xc3\x9f\"");
  EXPECT_EQ(GoQuoted("\a\v\xc2\x9b"), R"("\a\v\u009b")");
  EXPECT_EQ(GoQuoted("\xff\xc3"), R"("\xff\xc3")");
}

}  // namespace
}  // namespace quorate::cli
