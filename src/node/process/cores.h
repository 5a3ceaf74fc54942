// Determines how many cores this process may use, and the default number of worker threads. The functions may be called
// from any thread.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

namespace quorate::server {

// Returns the smallest CPU quota of the process's cgroup and its ancestors (v1 or v2), rounded to whole cores. Returns
// nullopt if there is no quota. `root` is prepended to the /proc and /sys paths, for tests.
std::optional<std::size_t> QuotaCores(const std::string& root = "");
// Returns the number of cores that the CPU affinity and the quota allow. The result is at least one.
std::size_t UsableCores();
// Returns the default number of worker threads, which excludes the main thread.
std::size_t WorkerThreadsFor(std::size_t cores);

}  // namespace quorate::server
