// Injects each kind of disk error under the log. The log must either recover automatically or report the failure. No
// acknowledged entry may be lost, and an I/O error must never be reported as corruption.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <system_error>
#include <vector>

#include "base/time_units.h"
#include "env/disk_faults_testing.h"
#include "wal/log_testing.h"

namespace quorate::wal {
namespace {

using consensus::PutEntry;
using env::DiskCall;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr GroupId kGroup(1);
constexpr std::uint64_t kEntries = 30;

bool IsFull(int error) {
  return error == ENOSPC || error == EDQUOT;
}

// A log on an in-memory disk that loses unsynced data at a crash.
struct LogHarness {
  LogHarness() {
    options.segment_bytes = 4 << 10;
    options.on_failure = [this](const Status& status) { failures.push_back(status.message()); };
    options.on_room = [this](bool low) { low_space_events.push_back(low); };
  }
  Result<std::unique_ptr<Log>> Open() { return Log::Open(disk, executor, options); }
  void Reopen() {
    log.reset();
    memory.Crash(env::Survival::kNothing);
    faults.Heal();
    failures.clear();
    Result<std::unique_ptr<Log>> opened = Open();
    ASSERT_TRUE(opened.ok()) << opened.status().message();
    log = *std::move(opened);
    recovered = log->TakeRecovered(kGroup).log.size();
    submitted = done = recovered;
    executor.RunDue();
  }
  void Put(std::uint64_t entries) {
    for (std::uint64_t i = 0; i < entries; ++i) {
      ++submitted;
      log->Submit(kGroup, MakeBatch(++seq, {PutEntry{MakeEntry(submitted, std::string(500, 'x'))}}),
                  [this] { ++done; });
      executor.RunDue();
    }
  }

  ManualExecutor executor;
  env::MemoryDisk memory{executor, 1};
  env::DiskFaults faults;
  env::FailingDisk disk{memory, executor, faults};
  LogOptions options = TestOptions();
  std::unique_ptr<Log> log;
  std::uint64_t seq = 0, submitted = 0, done = 0, recovered = 0;
  std::vector<std::string> failures;
  std::vector<bool> low_space_events;
};

TEST(LogOnFailingDisk, FaultDuringOpenIsReportedAndLosesNoEntries) {
  LogHarness harness;
  harness.Reopen();
  harness.Put(kEntries);
  ASSERT_EQ(harness.done, kEntries);
  std::size_t error_index = 0;
  for (const auto& [call, name] : env::kDiskCalls) {
    for (const std::uint64_t times : {std::uint64_t{1}, env::DiskFaults::kForever}) {
      for (std::uint64_t skip = 0;; ++skip) {
        const int error = env::kDiskErrors[error_index++ % std::size(env::kDiskErrors)];
        const std::string error_message = std::generic_category().message(error);
        SCOPED_TRACE(std::string(name) + " " + std::to_string(skip) + ": " + error_message);
        harness.log.reset();
        harness.memory.Crash(env::Survival::kNothing);
        harness.faults.Fail(call, error, times, "", skip);
        const Status status = harness.Open().status();
        const bool failed = harness.faults.hits() > 0;
        if (!status.ok()) {
          EXPECT_NE(status.code(), StatusCode::kDataLoss) << status.message();
          EXPECT_THAT(status.message(), HasSubstr(error_message));
        }
        harness.Reopen();
        EXPECT_EQ(harness.recovered, kEntries);
        if (!failed) break;
      }
    }
  }
}

TEST(LogOnFailingDisk, AnyFaultUnderLoadLosesNoAcknowledgedEntries) {
  std::size_t error_index = 0;
  for (const auto& [call, name] : env::kDiskCalls) {
    for (const std::uint64_t times : {1, 3}) {
      for (std::uint64_t skip = 0;; ++skip) {
        const int error = env::kDiskErrors[error_index++ % std::size(env::kDiskErrors)];
        const std::string error_message = std::generic_category().message(error);
        SCOPED_TRACE(std::string(name) + " " + std::to_string(skip) + ": " + error_message);
        LogHarness harness;
        harness.Reopen();
        harness.faults.Fail(call, error, times, "", skip);
        harness.Put(kEntries);
        harness.executor.RunFor(10 * kSecond);
        const bool failed = harness.faults.hits() > 0;
        if (harness.failures.empty()) {
          EXPECT_EQ(harness.done, harness.submitted) << "a silent stall";
          EXPECT_FALSE(harness.log->low_on_room());
        } else {
          EXPECT_FALSE(IsFull(error)) << harness.failures[0];
          EXPECT_THAT(harness.failures, ElementsAre(HasSubstr(error_message)));
        }
        const std::uint64_t acknowledged = harness.done;
        harness.Reopen();
        EXPECT_GE(harness.recovered, acknowledged);
        if (!failed) break;
      }
    }
  }
}

// On copy-on-write file systems, thin volumes and NFS, a write can run out of space even in a preallocated file.
TEST(LogOnFailingDisk, WritesWaitOnFullDiskAndResumeAsSpaceReturns) {
  for (const DiskCall call : {DiskCall::kWrite, DiskCall::kSync}) {
    for (const int error : {ENOSPC, EDQUOT}) {
      LogHarness harness;
      harness.Reopen();
      harness.Put(3);
      harness.faults.Fail(call, error);
      harness.Put(5);
      harness.executor.RunFor(5 * kSecond);
      EXPECT_EQ(harness.done, harness.submitted - 5) << "what is not on the disk was acknowledged";
      EXPECT_THAT(harness.low_space_events, ElementsAre(true));
      harness.faults.Fail(call, error, env::DiskFaults::kForever, "", 1);  // Enough space for one write.
      harness.executor.RunFor(2 * kSecond);
      EXPECT_GT(harness.done, harness.submitted - 5);
      harness.Put(5);
      harness.executor.RunFor(5 * kSecond);
      EXPECT_LT(harness.done, harness.submitted);
      EXPECT_TRUE(harness.log->low_on_room());
      harness.faults.Heal();
      harness.executor.RunFor(3 * kSecond);
      EXPECT_EQ(harness.done, harness.submitted);
      EXPECT_FALSE(harness.low_space_events.back());
      EXPECT_THAT(harness.failures, IsEmpty());
      const std::uint64_t acknowledged = harness.done;
      harness.Reopen();
      EXPECT_EQ(harness.recovered, acknowledged);
    }
  }
}

// With the reserve file, the writes neither wait for free space nor stop the node.
TEST(LogOnFailingDisk, WritesUseReserveWhenSegmentCannotBeCreated) {
  for (const int error : {ENOSPC, EIO}) {
    LogHarness harness;
    harness.Reopen();
    ASSERT_TRUE(harness.memory.Exists("wal/reserve"));
    harness.faults.Fail(DiskCall::kAllocate, error);
    for (std::uint64_t index = 1; index <= 2; ++index) {  // The second entry needs a new segment.
      harness.log->Submit(kGroup, MakeBatch(++harness.seq, {PutEntry{MakeEntry(index, std::string(2'200, 'x'))}}),
                          [&harness] { ++harness.done; });
    }
    harness.executor.RunDue();
    EXPECT_EQ(harness.done, 2u) << std::generic_category().message(error);
    EXPECT_THAT(harness.failures, IsEmpty());
    EXPECT_FALSE(harness.memory.Exists("wal/reserve"));
  }
}

TEST(LogOnFailingDisk, CrashWhileFirstWriteOfSegmentWaitsForSpaceLosesNoEntries) {
  for (const DiskCall call : {DiskCall::kAllocate, DiskCall::kWrite}) {
    LogHarness harness;
    harness.Reopen();
    harness.Put(4);  // More than half of segment 1.
    ASSERT_TRUE(harness.memory.Exists("wal/0000000002.segment"));
    harness.faults.Fail(call, ENOSPC, env::DiskFaults::kForever, "0000000002.segment");
    harness.log->Submit(kGroup, MakeBatch(++harness.seq, {PutEntry{MakeEntry(5, std::string(10'000, 'x'))}}), [] {});
    harness.executor.RunFor(3 * kSecond);
    ASSERT_GT(harness.faults.hits(), 1u);
    EXPECT_FALSE(harness.memory.Exists("wal/0000000003.segment"));
    ASSERT_NO_FATAL_FAILURE(harness.Reopen());
    EXPECT_EQ(harness.recovered, 4u);
  }
}

// Entries that pin the oldest segment are normally copied forward. If they cannot be read, they stay in place, and
// later releases do not repeat the read on the failing disk.
TEST(LogOnFailingDisk, UnreadableSegmentIsTriedOnceAndNotRewritten) {
  constexpr GroupId kQuiet(2);
  LogHarness harness;
  harness.Reopen();
  harness.log->Submit(kQuiet, MakeBatch(1, {PutEntry{MakeEntry(1, "quiet")}}), [] {});
  harness.executor.RunDue();
  harness.faults.Fail(DiskCall::kOpen, EIO, env::DiskFaults::kForever, "0000000001.segment");
  for (int round = 0; round < 10; ++round) {
    harness.Put(10);
    consensus::SnapshotMeta released;
    released.last = LogIndex(harness.submitted - 1);
    released.ballot = {1, {}};
    harness.log->Release(kGroup, released);
    harness.executor.RunFor(kSecond);
  }
  EXPECT_EQ(harness.faults.hits(), 1u);
  EXPECT_EQ(harness.done, harness.submitted);
  EXPECT_THAT(harness.failures, IsEmpty());
  harness.Reopen();
  EXPECT_EQ(harness.log->TakeRecovered(kQuiet).log.size(), 1u);
}

TEST(LogOnFailingDisk, FailedSyncIsNotRetriedUnlessDiskIsFull) {
  LogHarness harness;
  harness.Reopen();
  harness.Put(1);
  harness.faults.Fail(DiskCall::kSync, EIO, 1);
  harness.Put(2);
  harness.executor.RunFor(10 * kSecond);
  EXPECT_EQ(harness.done, harness.submitted - 2);
  EXPECT_EQ(harness.failures.size(), 1u);
}

}  // namespace
}  // namespace quorate::wal
