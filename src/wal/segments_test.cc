// Tests how Segments keeps track of the reserve and removes old files.
#include "wal/segments.h"

#include <gtest/gtest.h>

#include <optional>
#include <utility>

#include "wal/log_testing.h"

namespace quorate::wal {
namespace {

struct SegmentsTest : testing::Test {
  SegmentsTest() {
    disk.Install("wal/reserve", "");
    EXPECT_TRUE(segments->CreateFirst().ok());
  }
  ManualExecutor executor;
  env::MemoryDisk disk{executor, 1};
  std::optional<Segments> segments{std::in_place, disk, SegmentsOptions{"wal", {}, 4096}};
  const Segments::Done expect_ok = [](const Status& status) { EXPECT_EQ(status.message(), ""); };
};

TEST_F(SegmentsTest, ReserveIsUsedOnceAndSurvivesAFailedAttemptToUseIt) {
  EXPECT_TRUE(segments->has_reserve());
  disk.FailOperation(env::DiskOp::kRename, 1, Status::Unavailable("input/output error"));
  segments->PrepareNext(/*from_reserve=*/true, [](const Status& status) { EXPECT_FALSE(status.ok()); });
  EXPECT_FALSE(segments->has_reserve());
  executor.RunDue();
  disk.SetCapacity(disk.used());
  ASSERT_TRUE(segments->PrepareNextNow().ok());
  segments->Rotate();
  EXPECT_EQ(segments->PrepareNextNow().code(), StatusCode::kResourceExhausted);
}

TEST_F(SegmentsTest, NewReserveIsNotMadeAfterDestruction) {
  EXPECT_TRUE(segments->GiveUpReserve().ok());
  EXPECT_EQ(segments->GiveUpReserve().code(), StatusCode::kNotFound);
  segments->MakeReserve(expect_ok);
  EXPECT_TRUE(segments->making_reserve());
  segments.reset();
  executor.RunDue();
  EXPECT_FALSE(disk.Exists("wal/reserve"));
}

TEST_F(SegmentsTest, RemovalTakesFourFilesAtATimeAndClosesThem) {
  for (SegmentNumber number = 1; number <= 20; ++number) {
    EXPECT_EQ(DecodeSegmentHeader(*segments->Read(number, 0, kSegmentHeaderBytes))->number, number);
    ASSERT_TRUE(segments->PrepareNextNow().ok());
    segments->Rotate();
  }
  EXPECT_TRUE(segments->Read(1, 0, 1).ok());
  segments->RemoveBelow(20, expect_ok);
  executor.RunDue();
  EXPECT_EQ(segments->oldest(), 5u);
  EXPECT_EQ(segments->Read(1, 0, 1).status().code(), StatusCode::kNotFound);
}

}  // namespace
}  // namespace quorate::wal
