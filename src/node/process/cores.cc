#include "node/process/cores.h"

#include <sched.h>

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <thread>

namespace quorate::server {
namespace {

// More workers would only wait for the main thread, unless the load is mostly handshakes.
constexpr std::size_t kDefaultWorkersMax = 6;

std::optional<std::size_t> ReadCgroupQuota(const std::string& folder) {
  std::int64_t quota = 0;  // "max" or -1 means no quota.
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
    // Walk up to the mount point. In a container, the mount point is the container's own cgroup, whatever the path
    // says.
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

// One core is the main thread's.
std::size_t WorkerThreadsFor(std::size_t cores) {
  return std::min(cores - 1, kDefaultWorkersMax);
}

}  // namespace quorate::server
