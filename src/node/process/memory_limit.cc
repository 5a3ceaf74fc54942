#include "node/process/memory_limit.h"

#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <string>

namespace quorate::server {

std::uint64_t MemoryLimitBytes() {
  auto lowest = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE));
  std::ifstream groups("/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    const bool version2 = line.starts_with("0::");
    if (!version2 && line.find(":memory:") == std::string::npos) continue;
    const std::string root = version2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory";
    const char* const file = version2 ? "/memory.max" : "/memory.limit_in_bytes";
    for (std::string group = root + line.substr(std::min(line.find('/'), line.size())); group.size() >= root.size();
         group.resize(group.rfind('/'))) {
      if (std::uint64_t limit = 0; std::ifstream(group + file) >> limit) lowest = std::min(lowest, limit);
    }
  }
  return lowest;
}

}  // namespace quorate::server
