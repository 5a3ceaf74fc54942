// Tests which files GuardedFileSystem may delete, and how RetryingFile reports recovery.
#include "store/engine_rocksdb/guarded_file_system.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>

#include "store/engine_rocksdb/failing_files_testing.h"
#include "store/engine_rocksdb/retrying_file.h"
#include "store/engine_rocksdb/rocks_engine_testing.h"

namespace quorate::store {
namespace {

using env::DiskCall;
using rocksdb::IOStatus;

class GuardedFileSystemTest : public testing::Test {
 protected:
  GuardedFileSystemTest() { std::filesystem::create_directories(directory_); }
  std::string Path(const std::string& name) const { return directory_ + "/" + name; }
  void CreateFile(const std::string& name, const std::string& content) const { std::ofstream(Path(name)) << content; }
  bool SurvivesDelete(const std::string& name) {
    EXPECT_TRUE(files_.DeleteFile(Path(name), {}, nullptr).ok());
    return std::filesystem::exists(Path(name));
  }

  const TemporaryDirectory temporary_;
  const std::string directory_ = temporary_.keyspace();
  env::DiskFaults faults_;
  const std::shared_ptr<FailingFileSystem> disk_ = std::make_shared<FailingFileSystem>(faults_);
  GuardedFileSystem files_{disk_};
};

TEST_F(GuardedFileSystemTest, ManifestThatMayBeCurrentIsNotDeleted) {
  for (const char* name : {"MANIFEST-000003", "MANIFEST-000004", "MANIFEST-000005"}) CreateFile(name, "");
  CreateFile("CURRENT", "MANIFEST-000004\n");
  EXPECT_TRUE(SurvivesDelete("MANIFEST-000004"));
  EXPECT_FALSE(SurvivesDelete("MANIFEST-000003"));
  faults_.Fail(DiskCall::kOpen, EIO, 1, "CURRENT");
  EXPECT_TRUE(SurvivesDelete("MANIFEST-000005")) << "it may be the one";
  std::filesystem::remove(Path("CURRENT"));
  EXPECT_FALSE(SurvivesDelete("MANIFEST-000004")) << "no database was made here yet";
}

TEST_F(GuardedFileSystemTest, TablesAreKeptUntilTheRenameToCurrentIsDurable) {
  for (const char* name : {"000007.sst", "000008.dbtmp"}) CreateFile(name, "");
  std::unique_ptr<rocksdb::FSDirectory> directory;
  ASSERT_TRUE(files_.NewDirectory(directory_, {}, &directory, nullptr).ok());
  ASSERT_TRUE(files_.RenameFile(Path("000008.dbtmp"), Path("CURRENT"), {}, nullptr).ok());
  const rocksdb::DirFsyncOptions after_rename(Path("CURRENT"));
  const rocksdb::DirFsyncOptions after_compaction(rocksdb::DirFsyncOptions::kNewFileSynced);

  faults_.Fail(DiskCall::kSyncDirectory, EIO, 1);
  EXPECT_FALSE(directory->FsyncWithDirOptions({}, nullptr, after_rename).ok());
  EXPECT_TRUE(directory->FsyncWithDirOptions({}, nullptr, after_compaction).ok());
  EXPECT_TRUE(SurvivesDelete("000007.sst"));

  EXPECT_TRUE(directory->FsyncWithDirOptions({}, nullptr, after_rename).ok());
  EXPECT_FALSE(SurvivesDelete("000007.sst"));
}

TEST_F(GuardedFileSystemTest, FailedStartOfAManifestsWritebackIsHidden) {
  std::unique_ptr<rocksdb::FSWritableFile> manifest;
  ASSERT_TRUE(files_.NewWritableFile(Path("MANIFEST-000004"), {}, &manifest, nullptr).ok());
  ASSERT_TRUE(manifest->Append(rocksdb::Slice("edit"), {}, nullptr).ok());
  faults_.Fail(DiskCall::kSync, ENOSPC, 2);
  EXPECT_TRUE(manifest->RangeSync(0, 4, {}, nullptr).ok());
  EXPECT_EQ(faults_.hits(), 1u);
  EXPECT_FALSE(manifest->Sync({}, nullptr).ok());
}

TEST_F(GuardedFileSystemTest, FailedSyncOfALargeFileIsRetried) {
  files_.EnableRetries([](const IOStatus&) {});
  std::unique_ptr<rocksdb::FSWritableFile> manifest;
  ASSERT_TRUE(files_.NewWritableFile(Path("MANIFEST-000004"), {}, &manifest, nullptr).ok());
  std::string content;
  for (char letter = 'a'; letter <= 'f'; ++letter) {
    const std::string megabyte(1 << 20, letter);
    ASSERT_TRUE(manifest->Append(rocksdb::Slice(megabyte), {}, nullptr).ok());
    content += megabyte;
  }
  faults_.Fail(DiskCall::kSync, ENOSPC, 1);
  EXPECT_TRUE(manifest->Sync({}, nullptr).ok());
  EXPECT_EQ(faults_.hits(), 1u);
  EXPECT_TRUE(manifest->Close({}, nullptr).ok());
  std::ifstream written(Path("MANIFEST-000004"));
  EXPECT_TRUE(std::string(std::istreambuf_iterator<char>(written), {}) == content);
}

TEST_F(GuardedFileSystemTest, RetriedWriteAndSyncReportSuccess) {
  const std::string path = Path("file");
  std::unique_ptr<rocksdb::FSWritableFile> file;
  ASSERT_TRUE(disk_->NewWritableFile(path, {}, &file, nullptr).ok());
  int failures = 0, successes = 0;
  RetryingFile retrying(std::move(file), {[&](std::unique_ptr<rocksdb::FSWritableFile>* reopened) {
                                            return disk_->ReopenWritableFile(path, {}, reopened, nullptr);
                                          },
                                          [&](const IOStatus&) { return ++failures > 0; }, [&] { ++successes; }});
  const auto append = [&](const char* text) { return retrying.Append(rocksdb::Slice(text), {}, nullptr).ok(); };
  EXPECT_TRUE(append("one "));
  EXPECT_EQ(successes, 0) << "nothing had failed";
  faults_.Fail(DiskCall::kWrite, ENOSPC, 2, "");
  EXPECT_TRUE(append("two "));
  EXPECT_EQ(failures, 2);
  EXPECT_EQ(successes, 1);
  faults_.Fail(DiskCall::kSync, EIO, 1, "");
  EXPECT_TRUE(retrying.Sync({}, nullptr).ok());
  EXPECT_EQ(failures, 3);
  EXPECT_EQ(successes, 2);
  EXPECT_TRUE(retrying.Close({}, nullptr).ok());
  std::ifstream written(path);
  EXPECT_EQ(std::string(std::istreambuf_iterator<char>(written), {}), "one two ");
}

}  // namespace
}  // namespace quorate::store
