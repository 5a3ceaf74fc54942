#include "wal/segment_jobs.h"

#include <gtest/gtest.h>

#include <string>

#include "env/disk_testing.h"
#include "env/memory_disk.h"

namespace quorate::wal {
namespace {

struct SegmentJobsTest : testing::Test {
  SegmentJobsTest() { EXPECT_TRUE(disk.CreateDirectory("log").ok()); }
  env::ManualExecutor executor;
  env::MemoryDisk disk{executor, 1};
  const SegmentHeader header{ClusterId(1), ReplicaId(2), 3};
};

TEST_F(SegmentJobsTest, FailureOfAnyCreateStepIsReportedAndRetrySucceeds) {
  for (const env::DiskOp step : {env::DiskOp::kCreate, env::DiskOp::kPreallocate, env::DiskOp::kWrite,
                                 env::DiskOp::kSync, env::DiskOp::kRename, env::DiskOp::kSyncDirectory}) {
    disk.FailOperation(step, 1, Status::Unavailable("input/output error"));
    EXPECT_EQ(MakeSegment(disk, "log", header, 4096).message(), "input/output error") << static_cast<int>(step);
    // A segment that already has its final name is complete.
    if (!disk.Exists("log/" + SegmentName(3))) {
      EXPECT_TRUE(MakeSegment(disk, "log", header, 4096).ok());
    }
    EXPECT_TRUE(disk.Remove("log/" + SegmentName(3)).ok());
  }
}

TEST_F(SegmentJobsTest, ExistingSegmentIsNotReplacedByReserve) {
  ASSERT_TRUE(MakeReserve(disk, "log", 4096).ok());
  ASSERT_TRUE(MakeSegment(disk, "log", header, 4096).ok());
  EXPECT_EQ(MakeSegmentFromReserve(disk, "log", header).code(), StatusCode::kAlreadyExists);
  EXPECT_TRUE(disk.Exists("log/" + std::string(kReserveName)));
}

// If the failure were ignored, the segment would count as archived for restores, and the next release would not find
// it.
TEST_F(SegmentJobsTest, FailureDuringArchivingIsReportedAndRetrySucceeds) {
  const Retention retention{.now_seconds = 1'000, .seconds = 3'600};
  for (const env::DiskOp step : {env::DiskOp::kCreateDirectory, env::DiskOp::kRename, env::DiskOp::kSyncDirectory}) {
    ASSERT_TRUE(MakeSegment(disk, "log", header, 4096).ok());
    disk.FailOperation(step, 1, Status::Unavailable("input/output error"));
    EXPECT_EQ(RemoveSegments(disk, "log", {3}, retention).message(), "input/output error") << static_cast<int>(step);
    if (disk.Exists("log/" + SegmentName(3))) {
      EXPECT_TRUE(RemoveSegments(disk, "log", {3}, retention).ok());
    }
    EXPECT_TRUE(disk.Exists("log/archive/" + ArchivedSegmentName({3, 1'000})));
  }
}

}  // namespace
}  // namespace quorate::wal
