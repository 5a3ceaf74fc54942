#include "node/process/cores.h"

#include <gtest/gtest.h>
#include <sched.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <thread>

// Tests the core count against fake cgroup files and CPU affinity, and the default number of worker threads.
namespace quorate::server {
namespace {

class CoresTest : public testing::Test {
 protected:
  ~CoresTest() override { std::filesystem::remove_all(root_); }
  void Write(const std::string& path, const std::string& text) {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text << "\n";
  }
  const std::string root_ = testing::TempDir() + "quorate-cores-" + std::to_string(getpid());
};

TEST_F(CoresTest, SmallestQuotaInTheCgroupHierarchyApplies) {
  Write("/proc/self/cgroup", "0::/a/b");
  Write("/sys/fs/cgroup/a/b/cpu.max", "max 100000");
  EXPECT_EQ(QuotaCores(root_), std::nullopt);
  Write("/sys/fs/cgroup/a/cpu.max", "350000 100000");
  Write("/sys/fs/cgroup/cpu.max", "800000 100000");
  EXPECT_EQ(QuotaCores(root_), 4u);
}

TEST_F(CoresTest, CgroupV1QuotaIsFoundAtTheMountPoint) {
  Write("/proc/self/cgroup", "5:cpuset:/other\n4:cpu,cpuacct:/docker/1f\n0::/");
  Write("/sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000");
  Write("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1");
  EXPECT_EQ(QuotaCores(root_), std::nullopt);
  Write("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "200000");
  EXPECT_EQ(QuotaCores(root_), 2u);
}

TEST_F(CoresTest, CpuAffinityLimitsUsableCores) {
  std::thread([] {
    cpu_set_t one{};
    CPU_SET(static_cast<std::size_t>(sched_getcpu()), &one);
    ASSERT_EQ(sched_setaffinity(0, sizeof one, &one), 0);
    EXPECT_EQ(UsableCores(), 1u);
  }).join();
}

TEST_F(CoresTest, EachCoreButOneGetsAWorkerUpToSix) {
  EXPECT_EQ(WorkerThreadsFor(1), 0u);
  EXPECT_EQ(WorkerThreadsFor(2), 1u);
  EXPECT_EQ(WorkerThreadsFor(4), 3u);
  EXPECT_EQ(WorkerThreadsFor(128), 6u);
}

}  // namespace
}  // namespace quorate::server
