// Tests the code that loads a snapshot into a state machine and reads the state back.
#include "backup/restore/verify_snapshot.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "backup/restore/point_in_time.h"
#include "backup/restore/recover.h"
#include "backup/restore/replay_machine.h"
#include "backup/restore/restore.h"
#include "backup/restore/scratch_directory.h"
#include "coord/machine_test_util.h"
#include "env/disk_testing.h"
#include "env/posix/posix_disk.h"
#include "replica/snapshot_file.h"
#include "wal/log.h"

namespace quorate::server {
namespace {

// The source state has two leases and three keys, whose values have six bytes in total.
class SnapshotLoadingTest : public ::testing::Test {
 protected:
  void SetUp() override {
    std::filesystem::create_directories(scratch_.path());
    ASSERT_TRUE(source_.Apply(coord::LeaseGrantRequest{5, 600}).status.ok());
    ASSERT_TRUE(source_.Apply(coord::LeaseGrantRequest{6, 600}).status.ok());
    source_.Put("a", "1", 5);
    source_.Put("b", "22");
    source_.Put("c", "333");
    rows_ = source_.Rows(*source_->OpenSnapshot());
  }

  // Returns the path of a snapshot file that holds the source state.
  std::string SaveSnapshot() {
    replica::SnapshotHeader header;
    header.cluster = ClusterId(7);
    header.meta.id = 1;
    header.meta.last = source_->applied();
    header.meta.ballot = {1, ReplicaId(1)};
    header.meta.members.voters = {ReplicaId(1)};
    header.revision = source_->revision();
    header.feature_level = source_->feature_level();
    header.state_hash = source_->StateHash();
    std::string path = scratch_.path() + "/backup.snap";
    std::ofstream file(path, std::ios::binary);
    replica::SnapshotWriter writer;
    file << writer.Header(header);
    file << writer.Rows(rows_);
    file << writer.End();
    return path;
  }

  // Returns the path of a data directory whose log has no-ops up to the snapshot's index, and then `command`.
  std::string SaveLogEndingWith(const std::string& command) {
    consensus::WriteBatch batch;
    batch.seq = PersistSeq(1);
    for (LogIndex index(1); index <= source_->applied().Next(); index = index.Next()) {
      consensus::Entry entry;
      entry.index = index;
      entry.ballot = {1, ReplicaId(1)};
      if (index > source_->applied()) {
        entry.kind = consensus::EntryKind::kCommand;
        entry.payload = Bytes::Copy(command);
      }
      batch.ops.emplace_back(consensus::PutEntry{entry});
    }

    std::string directory = scratch_.path() + "/old";
    env::QueueExecutor executor;
    const std::unique_ptr<env::PosixDisk> disk = env::PosixDisk::Open(directory, executor).value();
    wal::LogOptions log_options;
    log_options.identity = {ClusterId(7), ReplicaId(1)};
    const std::unique_ptr<wal::Log> log = wal::Log::Open(*disk, executor, log_options).value();

    bool durable = false;
    log->Submit(GroupId(1), std::move(batch), [&] { durable = true; });
    EXPECT_TRUE(executor.RunUntil([&] { return durable; }));
    EXPECT_TRUE(log->Close().ok());
    return directory;
  }

  const ScratchDirectory scratch_{::testing::TempDir() + "/snapshot-loading-" + std::to_string(::getpid())};
  coord::MachineHarness source_;
  std::vector<replica::SnapshotRow> rows_;
};

TEST_F(SnapshotLoadingTest, VerifyCountsKeysValueBytesAndLeases) {
  const Result<VerifiedSnapshot> verified = VerifySnapshot(SaveSnapshot(), scratch_.path());
  ASSERT_TRUE(verified.ok()) << verified.status().message();
  EXPECT_EQ(verified->revision, source_->revision());
  EXPECT_EQ(verified->keys, 3u);
  EXPECT_EQ(verified->value_bytes, 6u);
  EXPECT_EQ(verified->leases, 2u);
  EXPECT_EQ(verified->spaces, 0u);
}

TEST_F(SnapshotLoadingTest, VerifyCountsEachLockHolderOnce) {
  ASSERT_TRUE(source_.Apply(coord::RaiseFeatureLevel{coord::kLocksLevel, {}}).status.ok());
  ASSERT_TRUE(source_.Apply(coord::AcquireLock{.lock = "l", .owner = {}, .session = 5}).status.ok());
  rows_ = source_.Rows(*source_->OpenSnapshot());

  const Result<VerifiedSnapshot> verified = VerifySnapshot(SaveSnapshot(), scratch_.path());
  ASSERT_TRUE(verified.ok()) << verified.status().message();
  EXPECT_EQ(verified->others.locks, 1u);
  EXPECT_EQ(verified->leases, 2u);
}

TEST_F(SnapshotLoadingTest, ReplayMachineWalksEachInstalledRowOnce) {
  const Result<std::unique_ptr<ReplayMachine>> machine = ReplayMachine::Open(scratch_.path() + "/keyspace");
  ASSERT_TRUE(machine.ok()) << machine.status().message();
  const Status installed = (*machine)->Install(source_->applied(), source_->StateHash(),
                                               [&](const ReplayMachine::Visit& visit) { return visit(rows_); });
  ASSERT_TRUE(installed.ok()) << installed.message();
  std::vector<replica::SnapshotRow> walked;
  const Status status = (*machine)->Walk([&](std::vector<replica::SnapshotRow> rows) {
    for (replica::SnapshotRow& row : rows) walked.push_back(std::move(row));
    return walked.size() <= rows_.size() ? Status::Ok() : Status::Internal("the walk repeats rows");
  });
  ASSERT_TRUE(status.ok()) << status.message();
  ASSERT_EQ(walked.size(), rows_.size());
  for (std::size_t i = 0; i < rows_.size(); ++i) {
    EXPECT_EQ(walked[i].table, rows_[i].table) << "row " << i;
    EXPECT_EQ(walked[i].key, rows_[i].key) << "row " << i;
  }
}

TEST_F(SnapshotLoadingTest, RestoreRangeIncludesWritesAfterALogPrefixThatTheSnapshotCovers) {
  RestoreOptions options;
  options.file = SaveSnapshot();
  coord::Command put;
  put.body = coord::MachineHarness::MakePut("d", "written after the snapshot");
  options.from_data_dirs = {SaveLogEndingWith(coord::EncodeCommand(put))};

  const Result<RestoreRange> range = ShowRestoreRange(options, scratch_.path() + "/range");
  ASSERT_TRUE(range.ok()) << range.status().message();
  EXPECT_EQ(range->from_revision, source_->revision());
  EXPECT_EQ(range->to_revision, source_->revision() + 1);
}

TEST_F(SnapshotLoadingTest, ReplayFailsIfTheLogHasACommandThatThisBuildCannotApply) {
  ReplayStores stores(scratch_.path() + "/stores");
  const std::string newer_command = "\xff";  // The first byte is the version of the format.
  const auto reader = DataDirectoryReader::Open(SaveLogEndingWith(newer_command), stores, /*is_locked=*/false);
  ASSERT_TRUE(reader.ok()) << reader.status().message();

  const Result<RebuiltSpace> space = (*reader)->LoadEarlier(DefaultSpaceRow(), /*backup=*/nullptr, {});

  EXPECT_FALSE(space.ok()) << "the state lacks the last write";
}

TEST_F(SnapshotLoadingTest, ReadingADataDirectoryFailsIfItsKeyspaceCannotBeCopied) {
  RestoreOptions options;
  options.file = SaveSnapshot();
  options.config = *Validate({});
  const std::string directory = options.config.data_dir = scratch_.path() + "/member";
  const Result<RestoreReport> restored = Restore(options);
  ASSERT_TRUE(restored.ok()) << restored.status().message();
  std::filesystem::create_directories(directory + "/keyspace");
  std::filesystem::create_symlink("missing", directory + "/keyspace/dangling");
  ReplayStores stores(scratch_.path() + "/stores");
  const auto reader = DataDirectoryReader::Open(directory, stores, /*is_locked=*/false);
  ASSERT_TRUE(reader.ok()) << reader.status().message();
  const Status status = (*reader)->LoadLatest(DefaultSpaceRow()).status();
  EXPECT_NE(status.message().find("cannot copy"), std::string::npos) << status.message();
}

}  // namespace
}  // namespace quorate::server
