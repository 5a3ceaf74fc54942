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
#include "wal/archive.h"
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

TEST(LogOnFailingDisk, AfterAFailedReadTheLogAcceptsAndAnswersNothing) {
  for (const DiskCall call : {DiskCall::kOpen, DiskCall::kRead}) {
    LogHarness harness;
    harness.Reopen();
    harness.Put(1);
    Log& log = *harness.log;
    harness.faults.Fail(call, EIO, 1);
    if (call == DiskCall::kRead) log.Begin(kGroup, {}, nullptr);  // The loads wait for this write.
    for (int i = 0; i < 2; ++i) log.Load(kGroup, {LogIndex(1), LogIndex(1), 1}, [](const auto&) { ADD_FAILURE(); });
    harness.executor.RunDue();
    EXPECT_THAT(harness.failures, ElementsAre(HasSubstr(std::generic_category().message(EIO))));
    const std::uint64_t position = log.position();
    harness.Put(1);
    log.Release(kGroup, {0, LogIndex(1), {}, {}});
    log.Begin(kGroup, {}, nullptr);
    log.End(kGroup, nullptr);
    log.Load(kGroup, {}, nullptr);
    EXPECT_EQ(log.queued_bytes(), 0u);
    EXPECT_EQ(harness.executor.waiting(), 0u);
    EXPECT_TRUE(log.Close().ok());
    EXPECT_EQ(log.position(), position);
  }
}

TEST(LogOnFailingDisk, CloseWritesAWaitingBatchToANewSegmentOrToTheReserve) {
  for (const int error : {0, ENOSPC, EIO}) {
    LogHarness harness;
    harness.Reopen();
    harness.Put(3);
    harness.log->Submit(kGroup, MakeBatch(4, {PutEntry{MakeEntry(4, std::string(3'000, 'x'))}}, {}, /*sync=*/false),
                        nullptr);
    if (error != 0) harness.faults.Fail(DiskCall::kCreate, error);
    EXPECT_EQ(harness.log->Close().code(), error == EIO ? env::FileFailure("", "", EIO).code() : StatusCode::kOk);
    EXPECT_EQ(harness.memory.Exists("wal/reserve"), error != ENOSPC);
    harness.Reopen();
    EXPECT_EQ(harness.recovered, error == EIO ? 3u : 4u);
    if (error == EIO) continue;
    harness.log.reset();
    ASSERT_TRUE(harness.memory.Remove("wal/0000000002.segment").ok());
    EXPECT_THAT(harness.Open().status().message(), HasSubstr("2.segment: the segment is missing"));
  }
}

TEST(LogOnFailingDisk, LargeBatchWaitsIfItsSegmentCannotGrowOnAFullDiskAndFailsOtherwise) {
  for (const int error : {ENOSPC, EIO}) {
    LogHarness harness;
    harness.Reopen();
    harness.Put(4);
    harness.Reopen();
    harness.faults.Fail(DiskCall::kAllocate, error, 2, "0000000002.segment");
    harness.log->Submit(kGroup, MakeBatch(1, {PutEntry{MakeEntry(5, std::string(9'000, 'x'))}}),
                        [&] { ++harness.done; });
    harness.executor.RunFor(5 * kSecond);
    EXPECT_EQ(harness.done, error == EIO ? 4u : 5u);
    EXPECT_EQ(harness.failures.size(), error == EIO ? 1u : 0u);
    EXPECT_EQ(harness.low_space_events.size(), error == EIO ? 0u : 2u);
  }
}

TEST(LogOnFailingDisk, MissingReserveCountsAsLowSpaceOnlyOnAFullDisk) {
  for (const DiskCall call : {DiskCall::kAllocate, DiskCall::kSyncDirectory}) {
    for (const int error : {ENOSPC, EIO}) {
      LogHarness harness;
      harness.log = *harness.Open();
      harness.faults.Fail(call, error, 3, call == DiskCall::kAllocate ? "reserve" : "");
      harness.executor.RunDue();
      EXPECT_EQ(harness.log->low_on_room(), error == ENOSPC);
      harness.executor.RunFor(5 * kSecond);
      EXPECT_FALSE(harness.log->low_on_room());
    }
  }
}

TEST(LogOnFailingDisk, SegmentCreationIsRetriedAndIsFatalOnlyOnceTheReserveIsFull) {
  LogHarness harness;
  harness.Reopen();
  harness.faults.Fail(DiskCall::kCreate, EIO, 1);
  harness.Put(4);
  harness.executor.RunFor(kSecond / 2);
  EXPECT_FALSE(harness.memory.Exists("wal/0000000002.segment"));
  harness.executor.RunFor(kSecond);
  EXPECT_TRUE(harness.memory.Exists("wal/0000000002.segment"));
  harness.faults.Fail(DiskCall::kCreate, EIO);
  harness.Put(kEntries);
  harness.executor.RunFor(5 * kSecond);
  EXPECT_EQ(harness.done, 18u);  // Six entries in each of two segments and the reserve.
  EXPECT_EQ(harness.failures.size(), 1u);
  EXPECT_THAT(harness.low_space_events, IsEmpty());
}

TEST(LogOnFailingDisk, SegmentsThatCannotBeRemovedStayUntilTheNextRelease) {
  LogHarness harness;
  harness.Reopen();
  harness.Put(kEntries);
  harness.faults.Fail(DiskCall::kRemove, EIO, env::DiskFaults::kForever, "", 1);
  for (const std::uint64_t removed : {1, 4}) {
    for (int i = 0; i < 2; ++i) harness.log->Release(kGroup, {0, LogIndex(kEntries), {}, {}});
    harness.executor.RunFor(kSecond);
    EXPECT_EQ(harness.log->stats().released, removed);
    harness.faults.Heal();
  }
}

TEST(LogOnFailingDisk, ArchiveReaderReportsFailuresToListOpenAndRead) {
  LogHarness harness;
  harness.Reopen();
  harness.Put(10);
  ASSERT_TRUE(harness.memory.CreateDirectory("wal/archive").ok());
  for (const std::uint64_t skip : {0, 1}) {
    harness.faults.Fail(DiskCall::kList, EIO, 1, "", skip);
    EXPECT_FALSE(ArchiveReader::Open(harness.disk).ok());
  }
  harness.faults.Fail(DiskCall::kRead, EIO, 1, "1.segment");
  const std::unique_ptr<ArchiveReader> reader = *ArchiveReader::Open(harness.disk);
  EXPECT_THAT(reader->gap(), HasSubstr("1.segment"));
  harness.faults.Fail(DiskCall::kOpen, EIO, 1);
  EXPECT_THAT(reader->Read(kGroup, LogIndex(10), 1).status().message(), HasSubstr("2.segment"));
}

TEST(LogOnFailingDisk, ClosedOrDestroyedLogStopsRetrying) {
  for (const bool close : {false, true}) {
    LogHarness harness;
    harness.Reopen();
    harness.faults.Fail(DiskCall::kWrite, ENOSPC);
    harness.Put(1);
    if (close) {
      EXPECT_TRUE(harness.log->Close().ok());
      harness.executor.RunFor(kSecond);
    } else {
      harness.log.reset();
    }
    EXPECT_EQ(harness.executor.waiting(), 0u);
  }
}

}  // namespace
}  // namespace quorate::wal
