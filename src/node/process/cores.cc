#include "node/process/cores.h"

#include <sched.h>

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <thread>

namespace quorate::server {
namespace {

constexpr std::size_t kDefaultWorkersMax = 6;  // more would wait for it, unless clients mostly shake hands

std::optional<std::size_t> ReadCgroupQuota(const std::string& folder) {
  std::int64_t quota = 0;  // none is "max" or -1
  std::int64_t period = 0;
  if (!(std::ifstream(folder + "/cpu.max") >> quota >> period)) {
    std::ifstream(folder + "/cpu.cfs_quota_us") >> quota;
    std::ifstream(folder + "/cpu.cfs_period_us") >> period;
  }
  if (quota <= 0 || period <= 0) return std::nullopt;
  return static_cast<std::size_t>((quota + period / 2) / period);
}

}  // namespace

std::optional<std::size_t> QuotaCores(const std::string& root) {
  std::optional<std::size_t> min_quota;
  std::ifstream groups(root + "/proc/self/cgroup");
  std::string number;
  std::string controllers;
  std::string path;
  while (std::getline(groups, number, ':') && std::getline(groups, controllers, ':') && std::getline(groups, path)) {
    const bool v2 = controllers.empty();
    if (!v2 && std::string(",").append(controllers).append(",").find(",cpu,") == std::string::npos) continue;
    const std::string mount = root + (v2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/cpu");
    // Up to the mount itself, which in a container is the container's group, whatever the path says.
    for (path += '/'; path.find('/') != std::string::npos;) {
      path.resize(path.rfind('/'));
      const std::optional<std::size_t> quota = ReadCgroupQuota(mount + path);
      if (quota) min_quota = std::min(*quota, min_quota.value_or(*quota));
    }
  }
  return min_quota;
}

std::size_t UsableCores() {
  cpu_set_t allowed;
  const bool known = ::sched_getaffinity(0, sizeof allowed, &allowed) == 0;
  const std::size_t cores = known ? static_cast<std::size_t>(CPU_COUNT(&allowed)) : std::thread::hardware_concurrency();
  return std::max<std::size_t>(1, std::min(cores, QuotaCores().value_or(cores)));
}

// Two cores are taken by home, and by the threads of log and keyspace.
std::size_t WorkerThreadsFor(std::size_t cores) {
  return cores <= 2 ? 0 : std::min(cores - 1, kDefaultWorkersMax);
}

}  // namespace quorate::server
