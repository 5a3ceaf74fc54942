// What processes use, read from /proc: the servers' share of a measurement, and the noise beside it.
//
// Used by the load generator at the two ends of a window. Thread rule: any.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::cli {

struct ProcessUsage {
  double cpu_seconds = 0;  // of all its threads, user and system, since it began
  std::uint64_t resident_bytes = 0;
};

// "12,345": INVALID_ARGUMENT names the part that is wrong.
Result<std::vector<int>> ParsePids(std::string_view list);

// Of /proc/PID/stat's one line; the command's name in it may hold blanks and parentheses.
Result<ProcessUsage> ParseProcessStat(std::string_view line);

// The sum over `pids`. UNAVAILABLE names one that is gone.
Result<ProcessUsage> UsageOf(const std::vector<int>& pids);
double OwnCpuSeconds();
double MachineBusySeconds();  // of all processors together, since boot

// What a window of time has cost.
struct WindowUsage {
  double client_cpu_seconds = 0;
  double server_cpu_seconds = 0;
  double main_thread_cpu_seconds = 0;       // The largest among the servers' first threads.
  std::uint64_t server_resident_bytes = 0;  // at its end
  double other_cpu_seconds = 0;             // of whatever else ran on this machine: the noise
  std::uint64_t machine_disk_write_bytes = 0;
};

// From Begin to End. UNAVAILABLE names a server process that is gone.
class UsageWindow {
 public:
  Status Begin(const std::vector<int>& server_pids);
  Result<WindowUsage> End() const;

 private:
  std::vector<int> pids_;
  ProcessUsage servers_;
  std::vector<double> main_thread_seconds_;
  double own_seconds_ = 0;
  double machine_seconds_ = 0;
  std::uint64_t disk_write_bytes_ = 0;
};

}  // namespace quorate::cli
