#include "undo/value_diff.h"

#include <gtest/gtest.h>

namespace quorate::cli::undo {
namespace {

TEST(ValueDiffTest, ShowsChangedLinesWithTheirContext) {
  EXPECT_EQ(DiffValues("same", "same"), "");
  EXPECT_EQ(DiffValues("", "new"), "+new\n");
  EXPECT_EQ(DiffValues("1\n2\n3\n4\n5\nold\n", "1\n2\n3\n4\n5\nnew\n"), "...\n 3\n 4\n 5\n-old\n+new\n");
  EXPECT_EQ(DiffValues("a\n", "a"), "-a\n+a\n\\ No newline at the end\n");
}

TEST(ValueDiffTest, PrintsNoBytesThatATerminalWouldObey) {
  EXPECT_EQ(DiffValues("a", "\x1b[2J").find('\x1b'), std::string::npos);
  EXPECT_EQ(DiffValues("a", "\xff\xfe"), "Binary values differ: 1 and 2 bytes.\n");
}

}  // namespace
}  // namespace quorate::cli::undo
