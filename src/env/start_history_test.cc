#include "env/start_history.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "env/disk_testing.h"
#include "env/memory_disk.h"

namespace quorate::env {
namespace {

TEST(StartHistoryTest, KeepsMostRecentStartsOldestFirst) {
  ManualExecutor executor;
  MemoryDisk disk(executor, 1);
  StartHistory starts;
  for (std::uint64_t i = 1; i <= kStartHistoryMax + 3; ++i)
    starts = RecordStart(disk, {Incarnation(i), 10 * i}).value();
  ASSERT_EQ(starts.size(), kStartHistoryMax);
  EXPECT_EQ(starts.front(), (StartRecord{Incarnation(4), 40}));
  EXPECT_EQ(starts.back(), (StartRecord{Incarnation(kStartHistoryMax + 3), 10 * (kStartHistoryMax + 3)}));
}

TEST(StartHistoryTest, DamagedFileIsTreatedAsEmpty) {
  ManualExecutor executor;
  MemoryDisk disk(executor, 1);
  ASSERT_TRUE(RecordStart(disk, {Incarnation(1), 10}).ok());
  ASSERT_TRUE(disk.Open("starts").value()->Write(9, "x").ok());
  EXPECT_EQ(RecordStart(disk, {Incarnation(2), 20}).value(), (StartHistory{{Incarnation(2), 20}}));
}

}  // namespace
}  // namespace quorate::env
