#include "base/log_sinks.h"

#include <gtest/gtest.h>

#include <future>
#include <numeric>
#include <vector>

namespace quorate {
namespace {

TEST(BackgroundWriterTest, BlockedWriteStopsNoCallerAndTheDroppedWritesAreCounted) {
  static std::size_t dropped;
  static BackgroundWriter& writer = *new BackgroundWriter([](std::size_t count) { dropped = count; });
  std::promise<void> thaw;
  std::vector<std::size_t> written;
  writer.Write([thawed = thaw.get_future().share()] { thawed.wait(); });
  for (std::size_t line = 1; line < BackgroundWriter::kQueuedMax + 10; ++line)
    writer.Write([&written, line] { written.push_back(line); });
  EXPECT_FALSE(writer.Drain(std::chrono::milliseconds(1)));

  thaw.set_value();
  ASSERT_TRUE(writer.Drain(std::chrono::minutes(1)));
  std::vector<std::size_t> expected(BackgroundWriter::kQueuedMax - 1);
  std::iota(expected.begin(), expected.end(), 1);
  EXPECT_EQ(written, expected);
  EXPECT_EQ(dropped, 10u);
}

}  // namespace
}  // namespace quorate
