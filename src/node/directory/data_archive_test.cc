#include "node/directory/data_archive.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "env/disk_testing.h"
#include "env/posix/posix_disk.h"

// Tests archiving a data directory and installing a recovered one, including interrupted runs.
namespace quorate::server {
namespace {

namespace fs = std::filesystem;

class DataArchiveTest : public ::testing::Test {
 protected:
  DataArchiveTest() {
    EXPECT_NE(::mkdtemp(root_.data()), nullptr);
    disk_ = env::PosixDisk::Open(root_, executor_).value();
  }
  ~DataArchiveTest() override {
    disk_.reset();
    fs::remove_all(root_);
  }
  void MakeMember() {
    for (const char* name : {"cluster", "peers", "lock"}) std::ofstream(fs::path(root_) / name) << name;
    fs::create_directories(fs::path(root_) / "wal");
    fs::create_directories(fs::path(root_) / "lost+found");
  }
  bool Exists(const std::string& path) const { return fs::exists(fs::path(root_) / path); }

  std::string root_ = (fs::path(testing::TempDir()) / "set-aside-XXXXXX").string();
  env::QueueExecutor executor_;
  std::unique_ptr<env::PosixDisk> disk_;
};

TEST_F(DataArchiveTest, FinishWithoutBeginMovesNothing) {
  MakeMember();
  fs::remove(fs::path(root_) / "cluster");
  const auto finished = FinishArchive(*disk_, "cluster");
  ASSERT_TRUE(finished.ok()) << finished.status().message();
  EXPECT_FALSE(finished->has_value());
  EXPECT_TRUE(Exists("wal"));
}

TEST_F(DataArchiveTest, BeginMovesTheClusterFileAndFinishMovesTheRest) {
  MakeMember();
  const auto archive = BeginArchive(*disk_, "cluster");
  ASSERT_TRUE(archive.ok()) << archive.status().message();
  EXPECT_EQ(*archive, "set-back-1");
  EXPECT_FALSE(Exists("cluster"));
  EXPECT_TRUE(Exists("wal"));
  for (int start = 0; start < 2; ++start) {  // The call must be idempotent, because a start may be interrupted.
    const auto finished = FinishArchive(*disk_, "cluster");
    ASSERT_TRUE(finished.ok()) << finished.status().message();
    EXPECT_EQ(*finished, "set-back-1");
    for (const char* name : {"set-back-1/cluster", "set-back-1/peers", "set-back-1/wal", "lock", "lost+found"}) {
      EXPECT_TRUE(Exists(name)) << name;
    }
    EXPECT_FALSE(Exists("wal"));
  }
}

TEST_F(DataArchiveTest, SecondArchiveUsesANewFolder) {
  for (const char* folder : {"set-back-1", "set-back-2"}) {
    MakeMember();
    EXPECT_EQ(BeginArchive(*disk_, "cluster").value(), folder);
    EXPECT_EQ(FinishArchive(*disk_, "cluster").value(), folder);
  }
  EXPECT_TRUE(Exists("set-back-1/wal"));
  EXPECT_TRUE(Exists("set-back-2/wal"));
}

TEST_F(DataArchiveTest, RecoveryInterruptedAfterAnyStepResumes) {
  const std::vector<std::pair<std::string, std::string>> steps = {{"cluster", "recovery/cluster"},
                                                                  {"peers", "recovery/peers"},
                                                                  {"wal", "recovery/wal"},
                                                                  {"recovery/new", "recovery/.arriving"},
                                                                  {"recovery/.arriving/cluster", "cluster"},
                                                                  {"recovery/.arriving/wal", "wal"}};
  for (std::size_t done = 0; done <= steps.size(); ++done) {
    fs::remove_all(fs::path(root_) / "wal");
    MakeMember();
    fs::create_directories(fs::path(root_) / "recovery/new.part/wal/recovered");
    std::ofstream(fs::path(root_) / "recovery/new.part/cluster") << "new";
    EXPECT_EQ(FinishRecovery(*disk_).value(), std::nullopt) << "it is not whole yet";
    ASSERT_TRUE(disk_->Rename("recovery/new.part", kRecoveredDirectory).ok());
    for (std::size_t i = 0; i < done; ++i) ASSERT_TRUE(disk_->Rename(steps[i].first, steps[i].second).ok());
    const std::string backup_folder = "before-recovery-" + std::to_string(done + 1);
    EXPECT_EQ(FinishRecovery(*disk_).value(), backup_folder);
    EXPECT_EQ(fs::file_size(fs::path(root_) / "cluster"), 3u);
    EXPECT_TRUE(Exists("wal/recovered") && !Exists("peers") && Exists(backup_folder + "/cluster") &&
                Exists(backup_folder + "/wal"))
        << done;
  }
}

}  // namespace
}  // namespace quorate::server
