#include "server/directory/set_aside.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

#include "env/disk_testing.h"
#include "env/posix/posix_disk.h"

namespace quorate::server {
namespace {

namespace fs = std::filesystem;

class SetAsideTest : public ::testing::Test {
 protected:
  SetAsideTest() {
    EXPECT_NE(::mkdtemp(root_.data()), nullptr);
    disk_ = env::PosixDisk::Open(root_, executor_).value();
  }
  ~SetAsideTest() override {
    disk_.reset();
    fs::remove_all(root_);
  }
  void MakeMember() {
    for (const char* name : {"cluster", "peers", "lock"}) std::ofstream(fs::path(root_) / name) << name;
    fs::create_directories(fs::path(root_) / "wal");
    fs::create_directories(fs::path(root_) / "lost+found");
  }
  bool Has(const std::string& path) const { return fs::exists(fs::path(root_) / path); }

  std::string root_ = (fs::path(testing::TempDir()) / "set-aside-XXXXXX").string();
  env::QueueExecutor executor_;
  std::unique_ptr<env::PosixDisk> disk_;
};

TEST_F(SetAsideTest, ADirectoryThatNeverWasSetBackIsLeftAlone) {
  MakeMember();
  fs::remove(fs::path(root_) / "cluster");
  const auto finished = FinishSetAside(*disk_, "cluster");
  ASSERT_TRUE(finished.ok()) << finished.status().message();
  EXPECT_FALSE(finished->has_value());
  EXPECT_TRUE(Has("wal"));
}

TEST_F(SetAsideTest, TheMarkComesFirstAndTheRestFollowsAtTheNextStart) {
  MakeMember();
  const auto begun = BeginSetAside(*disk_, "cluster");
  ASSERT_TRUE(begun.ok()) << begun.status().message();
  EXPECT_EQ(*begun, "set-back-1");
  EXPECT_FALSE(Has("cluster"));
  EXPECT_TRUE(Has("wal"));
  for (int start = 0; start < 2; ++start) {  // the first may be cut short anywhere
    const auto finished = FinishSetAside(*disk_, "cluster");
    ASSERT_TRUE(finished.ok()) << finished.status().message();
    EXPECT_EQ(*finished, "set-back-1");
    for (const char* name : {"set-back-1/cluster", "set-back-1/peers", "set-back-1/wal", "lock", "lost+found"}) {
      EXPECT_TRUE(Has(name)) << name;
    }
    EXPECT_FALSE(Has("wal"));
  }
}

TEST_F(SetAsideTest, ItMayHappenAgain) {
  for (const char* folder : {"set-back-1", "set-back-2"}) {
    MakeMember();
    EXPECT_EQ(BeginSetAside(*disk_, "cluster").value(), folder);
    EXPECT_EQ(FinishSetAside(*disk_, "cluster").value(), folder);
  }
  EXPECT_TRUE(Has("set-back-1/wal"));
  EXPECT_TRUE(Has("set-back-2/wal"));
}

}  // namespace
}  // namespace quorate::server
