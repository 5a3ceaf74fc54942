// Tests the errors that opening or restoring a log reports for bad options, a failing disk and a damaged directory.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cerrno>
#include <cstring>
#include <string>

#include "env/disk_faults_testing.h"
#include "wal/archive.h"
#include "wal/format.h"
#include "wal/log_testing.h"

namespace quorate::wal {
namespace {

struct OpenErrorsTest : ::testing::Test {
  ManualExecutor executor;
  env::MemoryDisk disk{executor, 1};
  LogOptions options = TestOptions();
};

TEST_F(OpenErrorsTest, SegmentSizeOutsideItsRangeIsRejected) {
  for (const std::uint64_t bytes : {std::uint64_t{1}, std::uint64_t{1} << 40}) {
    options.segment_bytes = bytes;
    const Status status = Log::Open(disk, executor, options).status();
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument);
    EXPECT_THAT(status.message(), ::testing::HasSubstr("segment_bytes"));
  }
}

TEST_F(OpenErrorsTest, MissingIdentityFileIsNamedEvenIfTheOnlySegmentIsDamaged) {
  MustOpen(disk, executor, options);
  ASSERT_TRUE(disk.Remove("wal/identity").ok());
  ASSERT_TRUE(disk.Open("wal/" + SegmentName(1)).value()->Write(0, "not a segment header").ok());
  const Status status = Log::Open(disk, executor, options).status();
  EXPECT_EQ(status.code(), StatusCode::kDataLoss);
  EXPECT_THAT(status.message(), ::testing::HasSubstr("identity: the file is missing"));
}

TEST_F(OpenErrorsTest, RestoreReportsWhyItsDirectoryCannotBeCreated) {
  env::DiskFaults faults;
  env::FailingDisk failing(disk, executor, faults);
  faults.Fail(env::DiskCall::kCreate, EACCES);
  RestoredLog wanted;
  wanted.identity = options.identity;
  wanted.group = GroupId(1);
  EXPECT_THAT(CreateRestored(failing, wanted).message(), ::testing::HasSubstr(std::strerror(EACCES)));
}

}  // namespace
}  // namespace quorate::wal
