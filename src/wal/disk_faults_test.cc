// A disk that fails under the log, call by call and errno by errno: it goes on by itself, or says that it cannot;
// nothing that was answered is lost, and a failure is never called damage.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <system_error>
#include <vector>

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
constexpr std::uint64_t kSecond = 1'000'000'000;
constexpr std::uint64_t kEntries = 30;

bool IsFull(int error) {
  return error == ENOSPC || error == EDQUOT;
}

// A log on a disk in memory, which loses what was not synced.
struct Ground {
  Ground() {
    options.segment_bytes = 4 << 10;
    options.on_failure = [this](const Status& status) { failures.push_back(status.message()); };
    options.on_room = [this](bool low) { space.push_back(low); };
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
    found = log->TakeRecovered(kGroup).log.size();
    submitted = done = found;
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
  std::uint64_t seq = 0, submitted = 0, done = 0, found = 0;
  std::vector<std::string> failures;
  std::vector<bool> space;
};

TEST(LogOnFailingDisk, AStartHasEverythingOrEndsWithTheErrorAndTheNextOneHasIt) {
  Ground ground;
  ground.Reopen();
  ground.Put(kEntries);
  ASSERT_EQ(ground.done, kEntries);
  std::size_t turn = 0;
  for (const auto& [call, name] : env::kDiskCalls) {
    for (const std::uint64_t times : {std::uint64_t{1}, env::DiskFaults::kForEver}) {
      for (std::uint64_t skip = 0;; ++skip) {
        const int error = env::kDiskErrors[turn++ % std::size(env::kDiskErrors)];
        const std::string text = std::generic_category().message(error);
        SCOPED_TRACE(std::string(name) + " " + std::to_string(skip) + ": " + text);
        ground.log.reset();
        ground.memory.Crash(env::Survival::kNothing);
        ground.faults.Fail(call, error, times, "", skip);
        const Status status = ground.Open().status();
        const bool failed = ground.faults.hits() > 0;
        if (!status.ok()) {
          EXPECT_NE(status.code(), StatusCode::kDataLoss) << status.message();
          EXPECT_THAT(status.message(), HasSubstr(text));
        }
        ground.Reopen();
        EXPECT_EQ(ground.found, kEntries);
        if (!failed) break;
      }
    }
  }
}

TEST(LogOnFailingDisk, EachSingleCallUnderLoadMayFail) {
  std::size_t turn = 0;
  for (const auto& [call, name] : env::kDiskCalls) {
    for (const std::uint64_t times : {1, 3}) {
      for (std::uint64_t skip = 0;; ++skip) {
        const int error = env::kDiskErrors[turn++ % std::size(env::kDiskErrors)];
        const std::string text = std::generic_category().message(error);
        SCOPED_TRACE(std::string(name) + " " + std::to_string(skip) + ": " + text);
        Ground ground;
        ground.Reopen();
        ground.faults.Fail(call, error, times, "", skip);
        ground.Put(kEntries);
        ground.executor.RunFor(10 * kSecond);
        const bool failed = ground.faults.hits() > 0;
        if (ground.failures.empty()) {
          EXPECT_EQ(ground.done, ground.submitted) << "a silent stall";
          EXPECT_FALSE(ground.log->low_on_room());
        } else {
          EXPECT_FALSE(IsFull(error)) << ground.failures[0];
          EXPECT_THAT(ground.failures, ElementsAre(HasSubstr(text)));
        }
        const std::uint64_t acknowledged = ground.done;
        ground.Reopen();
        EXPECT_GE(ground.found, acknowledged);
        if (!failed) break;
      }
    }
  }
}

// Copy-on-write, thin volumes, NFS: what was allocated is not there when it is written.
TEST(LogOnFailingDisk, AllocatedRoomThatIsNotThereIsWaitedForAlsoWhenItComesBackInSteps) {
  for (const DiskCall call : {DiskCall::kWrite, DiskCall::kSync}) {
    for (const int error : {ENOSPC, EDQUOT}) {
      Ground ground;
      ground.Reopen();
      ground.Put(3);
      ground.faults.Fail(call, error);
      ground.Put(5);
      ground.executor.RunFor(5 * kSecond);
      EXPECT_EQ(ground.done, ground.submitted - 5) << "what is not on the disk was acknowledged";
      EXPECT_THAT(ground.space, ElementsAre(true));
      ground.faults.Fail(call, error, env::DiskFaults::kForEver, "", 1);  // room for one write
      ground.executor.RunFor(2 * kSecond);
      EXPECT_GT(ground.done, ground.submitted - 5);
      ground.Put(5);
      ground.executor.RunFor(5 * kSecond);
      EXPECT_LT(ground.done, ground.submitted);
      EXPECT_TRUE(ground.log->low_on_room());
      ground.faults.Heal();
      ground.executor.RunFor(3 * kSecond);
      EXPECT_EQ(ground.done, ground.submitted);
      EXPECT_FALSE(ground.space.back());
      EXPECT_THAT(ground.failures, IsEmpty());
      const std::uint64_t acknowledged = ground.done;
      ground.Reopen();
      EXPECT_EQ(ground.found, acknowledged);
    }
  }
}

// The reserve is there for them: nobody waits until there is room, and the member does not end.
TEST(LogOnFailingDisk, WhatWaitsForASegmentThatCannotBeMadeGoesIntoTheReserveAtOnce) {
  for (const int error : {ENOSPC, EIO}) {
    Ground ground;
    ground.Reopen();
    ASSERT_TRUE(ground.memory.Exists("wal/reserve"));
    ground.faults.Fail(DiskCall::kAllocate, error);
    for (std::uint64_t index = 1; index <= 2; ++index) {  // the second one does not fit any more
      ground.log->Submit(kGroup, MakeBatch(++ground.seq, {PutEntry{MakeEntry(index, std::string(2'200, 'x'))}}),
                         [&ground] { ++ground.done; });
    }
    ground.executor.RunDue();
    EXPECT_EQ(ground.done, 2u) << std::generic_category().message(error);
    EXPECT_THAT(ground.failures, IsEmpty());
    EXPECT_FALSE(ground.memory.Exists("wal/reserve"));
  }
}

// What holds the oldest segment is copied forward, or, if it cannot be read, left alone: a disk that is failing is not
// asked for the same again with each release.
TEST(LogOnFailingDisk, ASegmentThatCannotBeReadIsNotRewrittenAndTriedOnce) {
  constexpr GroupId kQuiet(2);
  Ground ground;
  ground.Reopen();
  ground.log->Submit(kQuiet, MakeBatch(1, {PutEntry{MakeEntry(1, "quiet")}}), [] {});
  ground.executor.RunDue();
  ground.faults.Fail(DiskCall::kOpen, EIO, env::DiskFaults::kForEver, "0000000001.segment");
  for (int round = 0; round < 10; ++round) {
    ground.Put(10);
    consensus::SnapshotMeta released;
    released.last = LogIndex(ground.submitted - 1);
    released.ballot = {1, {}};
    ground.log->Release(kGroup, released);
    ground.executor.RunFor(kSecond);
  }
  EXPECT_EQ(ground.faults.hits(), 1u);
  EXPECT_EQ(ground.done, ground.submitted);
  EXPECT_THAT(ground.failures, IsEmpty());
  ground.Reopen();
  EXPECT_EQ(ground.log->TakeRecovered(kQuiet).log.size(), 1u);
}

TEST(LogOnFailingDisk, AFailedSyncThatIsNotForWantOfRoomIsNeverTriedAgain) {
  Ground ground;
  ground.Reopen();
  ground.Put(1);
  ground.faults.Fail(DiskCall::kSync, EIO, 1);
  ground.Put(2);
  ground.executor.RunFor(10 * kSecond);
  EXPECT_EQ(ground.done, ground.submitted - 2);
  EXPECT_EQ(ground.failures.size(), 1u);
}

}  // namespace
}  // namespace quorate::wal
