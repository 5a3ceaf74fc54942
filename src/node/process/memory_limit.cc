#include "node/process/memory_limit.h"

#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

// NOLINTNEXTLINE(readability-identifier-naming): defined by jemalloc; null if jemalloc is not linked in
extern "C" [[gnu::weak]] int mallctl(const char* name, void* old, std::size_t* old_size, void* fresh, std::size_t size);

namespace quorate::server {
namespace {

std::uint64_t AnonymousResidentBytes() {
  std::uint64_t virtual_pages = 0, resident_pages = 0, file_pages = 0;
  std::ifstream("/proc/self/statm") >> virtual_pages >> resident_pages >> file_pages;
  return (resident_pages - std::min(resident_pages, file_pages)) * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

// Returns nullopt without jemalloc or its statistics.
std::optional<std::uint64_t> AllocatedBytes() {
  std::uint64_t epoch = 1;  // Writing it refreshes the statistics.
  if (mallctl == nullptr || mallctl("epoch", nullptr, nullptr, &epoch, sizeof epoch) != 0) return std::nullopt;

  std::uint64_t sum = 0;
  for (const char* name : {"stats.allocated", "stats.metadata"}) {
    std::size_t bytes = 0, size = sizeof bytes;
    if (mallctl(name, &bytes, &size, nullptr, 0) != 0) return std::nullopt;
    sum += bytes;
  }
  return sum;
}

}  // namespace

std::uint64_t MemoryLimitBytes(const std::string& root) {
  auto lowest = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE));
  std::ifstream groups(root + "/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    const bool version2 = line.starts_with("0::");
    if (!version2 && line.find(":memory:") == std::string::npos) continue;
    const std::string mount = root + (version2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory");
    // Above memory.high, the kernel slows the process down until it is of no use.
    const auto files = version2 ? std::vector{"/memory.max", "/memory.high"} : std::vector{"/memory.limit_in_bytes"};
    for (std::string group = mount + line.substr(std::min(line.find('/'), line.size())); group.size() >= mount.size();
         group.resize(group.rfind('/'))) {
      for (const char* file : files) {
        if (std::uint64_t limit = 0; std::ifstream(group + file) >> limit) lowest = std::min(lowest, limit);
      }
    }
  }
  return lowest;
}

MemoryUse MeasureMemory(std::uint64_t limit_bytes) {
  const std::uint64_t resident = AnonymousResidentBytes();
  if (resident < limit_bytes / 2) return {limit_bytes, resident, resident};
  return {limit_bytes, resident, std::min(resident, AllocatedBytes().value_or(resident))};
}

void ReleaseUnusedMemory() {
  constexpr const char* kPurgeAllArenas = "arena.4096.purge";  // The number is MALLCTL_ARENAS_ALL.
  if (mallctl != nullptr) mallctl(kPurgeAllArenas, nullptr, nullptr, nullptr, 0);
}

}  // namespace quorate::server
