// Tests the order in which files are made durable, and that no failed step of the way goes unreported.
#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "env/disk_faults_testing.h"
#include "wal/archive.h"
#include "wal/log_testing.h"
#include "wal/segment_jobs.h"

namespace quorate::wal {
namespace {

class DurabilityTest : public testing::Test {
 protected:
  using Job = std::function<Status(env::Disk&)>;

  DurabilityTest() {
    options_.directory = restored_.directory = "a/wal";
    restored_.identity = options_.identity;
    restored_.group = GroupId(1);
    restored_.segment_bytes = options_.segment_bytes;
  }
  Status RunOnNewDisk(const Job& job) {
    disk_ = std::make_unique<env::MemoryDisk>(executor_, 1);
    EXPECT_TRUE(disk_->CreateDirectory("a").ok());
    for (const auto& [name, content] : files_) disk_->Install("a/wal/" + name, content);
    disk_->SetJournal(true);
    env::FailingDisk failing(*disk_, executor_, faults_);
    return job(failing);
  }
  // Returns whether the last run made all the steps of a `complete` run that precede the file `durable`.
  bool FailedOnlyAtDurableFile(const std::vector<env::DiskRecord>& complete) const {
    const auto first = std::ranges::find(complete, "a/wal/durable", &env::DiskRecord::path);
    return first != complete.end() && std::ssize(disk_->journal()) >= first - complete.begin();
  }
  // Expects `job` to return the error of whichever disk call fails. Then returns the steps of a run without faults.
  std::string Steps(const Job& job) {
    faults_.Heal();
    EXPECT_EQ(RunOnNewDisk(job).message(), "");
    const std::vector<env::DiskRecord> complete = disk_->journal();
    for (const auto& [call, name] : env::kDiskCalls) {
      // Exists cannot report an error, and recovery tolerates one while it looks for the first segment to read.
      const bool may_succeed =
          call == env::DiskCall::kStat || call == env::DiskCall::kOpen || call == env::DiskCall::kRead;
      for (std::uint64_t skip = 0;; ++skip) {
        faults_.Fail(call, EIO, 1, "", skip);
        const Status status = RunOnNewDisk(job);
        if (faults_.hits() == 0) break;
        if (status.ok() && FailedOnlyAtDurableFile(complete)) continue;  // A start does not depend on that file.
        if (may_succeed && (status.ok() || status.code() == StatusCode::kAlreadyExists)) continue;
        EXPECT_EQ(status.code(), env::FileFailure("", "", EIO).code())
            << name << " " << skip << ": " << status.message();
      }
    }
    faults_.Heal();
    EXPECT_EQ(RunOnNewDisk(job).message(), "");
    constexpr const char* kNames[] = {"",         "create", "write",  "sync",  "truncate",
                                      "allocate", "rename", "remove", "mkdir", "sync:"};
    std::string steps;
    for (const env::DiskRecord& record : disk_->journal()) {
      steps.append(steps.empty() ? "" : " ").append(kNames[static_cast<int>(record.op)]);
      if (record.op == env::DiskOp::kSyncDirectory) steps += record.path;
    }
    return steps;
  }

  ManualExecutor executor_;
  env::DiskFaults faults_;
  std::unique_ptr<env::MemoryDisk> disk_;
  std::map<std::string, std::string> files_;  // The log's directory before each run.
  LogOptions options_ = TestOptions();
  RestoredLog restored_;
  const Job open_ = [this](env::Disk& disk) { return Log::Open(disk, executor_, options_).status(); };
  const std::string identity_steps_ = " create write sync rename sync:a/wal";
  const std::string durable_steps_ = " create write sync sync:a/wal";
};

TEST_F(DurabilityTest, NewLogGetsItsIdentityAfterItsFirstWrite) {
  const std::string creation =
      "create allocate write sync rename sync:a/wal write sync" + identity_steps_ + durable_steps_;
  EXPECT_EQ(Steps(open_), "mkdir sync:a " + creation);
  files_ = {{SegmentName(1), disk_->Content("a/wal/" + SegmentName(1))}, {"identity.new", ""}};
  EXPECT_EQ(Steps(open_), "remove remove " + creation);
  faults_.Fail(env::DiskCall::kLock, EIO);
  EXPECT_FALSE(RunOnNewDisk(open_).ok());
}

TEST_F(DurabilityTest, StartErasesATornTailAndSyncsTheLastWriteAgainBeforeItWritesAMark) {
  ASSERT_TRUE(RunOnNewDisk(open_).ok());
  const std::string path = "a/wal/" + SegmentName(1);
  files_ = {{SegmentName(1), disk_->Content(path).substr(0, 500) + "torn"},
            {"identity", disk_->Content("a/wal/identity")},
            {"reserve", ""},
            {"reserve.new", ""}};
  EXPECT_EQ(Steps(open_),
            "remove write sync allocate write sync sync:a/wal write sync" + identity_steps_ + durable_steps_);
  EXPECT_EQ(disk_->Content(path).find("torn"), std::string::npos);
  faults_.Fail(env::DiskCall::kAllocate, ENOSPC);
  EXPECT_TRUE(RunOnNewDisk(open_).ok());
  faults_.Fail(env::DiskCall::kWrite, ENOSPC);
  EXPECT_TRUE(RunOnNewDisk(open_).message().ends_with("make room on the disk, and start it again"));
}

TEST_F(DurabilityTest, RestoreReplacesUnfinishedFilesAndWritesEveryGroup) {
  files_ = {{"lock", ""}, {SegmentName(1) + ".new", ""}, {"identity.new", ""}};
  restored_.hard_state = Bytes::Copy("vote");
  restored_.begun = {{GroupId(2), Bytes::Copy("spec"), {0, LogIndex(7), {}, {}}}};
  EXPECT_EQ(Steps([this](env::Disk& disk) { return CreateRestored(disk, restored_); }),
            "remove create allocate write sync rename sync:a sync:a/wal remove" + identity_steps_);
  const std::unique_ptr<Log> log = MustOpen(*disk_, executor_, options_);
  EXPECT_EQ(log->TakeRecovered(GroupId(1)).hard_state, restored_.hard_state);
  EXPECT_EQ(log->groups().at(GroupId(2)).view(), "spec");
  const consensus::Recovered other = log->TakeRecovered(GroupId(2));
  EXPECT_EQ(other.applied, LogIndex(7));
  EXPECT_FALSE(other.hard_state.has_value());
}

TEST_F(DurabilityTest, ReserveIsSyncedBeforeEachRename) {
  const Job make = [](env::Disk& disk) { return MakeReserve(disk, "a/wal", 100); };
  files_ = {{"reserve.new", ""}};
  EXPECT_EQ(Steps(make), "remove create allocate sync rename sync:a/wal");
  faults_.Fail(env::DiskCall::kSync, ENOSPC);
  EXPECT_FALSE(RunOnNewDisk(make).ok());
  EXPECT_TRUE(disk_->List("a/wal")->empty());
  files_ = {{"reserve", ""}};
  EXPECT_EQ(RunOnNewDisk(make).code(), StatusCode::kAlreadyExists);
  EXPECT_EQ(Steps([](env::Disk& disk) {
              return MakeSegmentFromReserve(disk, "a/wal", {{}, {}, 1});
            }),
            "write sync rename sync:a/wal");
}

TEST_F(DurabilityTest, ArchivingSyncsBothDirectoriesAndPruningRemovesOnlyExpiredSegments) {
  Retention retention{.now_seconds = 100};
  const Job remove = [&](env::Disk& disk) { return RemoveSegments(disk, "a/wal", {3}, retention); };
  const Job prune = [&](env::Disk& disk) { return PruneArchive(disk, "a/wal", retention); };
  files_ = {{SegmentName(3), ""}};
  EXPECT_EQ(Steps(remove), "remove");
  retention.seconds = 10;
  EXPECT_EQ(Steps(prune), "");
  EXPECT_EQ(Steps(remove), "mkdir sync:a/wal rename sync:a/wal/archive sync:a/wal");
  files_ = {{"archive/0000000001-89.segment", ""}, {"archive/0000000002-90.segment", ""}, {"archive/notes", ""}};
  EXPECT_EQ(Steps(prune), "remove");
  EXPECT_FALSE(disk_->Exists("a/wal/archive/0000000001-89.segment"));
  retention.seconds = 0;
  EXPECT_EQ(Steps(prune), "");
}

}  // namespace
}  // namespace quorate::wal
