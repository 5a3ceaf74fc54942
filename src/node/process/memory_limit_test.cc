// Tests the memory limit against fake cgroup files.
#include "node/process/memory_limit.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace quorate::server {
namespace {

class MemoryLimitTest : public testing::Test {
 protected:
  ~MemoryLimitTest() override { std::filesystem::remove_all(root_); }
  void Write(const std::string& path, const std::string& text) {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text << "\n";
  }
  const std::string root_ = testing::TempDir() + "quorate-memory-" + std::to_string(getpid());
};

TEST_F(MemoryLimitTest, LowestLimitInTheCgroupV2HierarchyApplies) {
  const std::uint64_t machine_bytes = MemoryLimitBytes(root_);
  Write("/proc/self/cgroup", "0::/a/b");
  Write("/sys/fs/cgroup/a/b/memory.max", "max");
  EXPECT_EQ(MemoryLimitBytes(root_), machine_bytes);

  Write("/sys/fs/cgroup/a/memory.max", "200000000");
  Write("/sys/fs/cgroup/memory.max", "300000000");
  EXPECT_EQ(MemoryLimitBytes(root_), 200'000'000U);
  Write("/sys/fs/cgroup/a/b/memory.high", "100000000");
  EXPECT_EQ(MemoryLimitBytes(root_), 100'000'000U);
}

// In a container, the path names the host's cgroup, but that cgroup is mounted at the root.
TEST_F(MemoryLimitTest, CgroupV1LimitIsFoundAtTheMountPoint) {
  const std::uint64_t machine_bytes = MemoryLimitBytes(root_);
  Write("/proc/self/cgroup", "5:cpuset:/other\n4:memory:/docker/1f\n0::/");
  Write("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712");
  EXPECT_EQ(MemoryLimitBytes(root_), machine_bytes);

  Write("/sys/fs/cgroup/memory/memory.limit_in_bytes", "200000000");
  EXPECT_EQ(MemoryLimitBytes(root_), 200'000'000U);
}

}  // namespace
}  // namespace quorate::server
