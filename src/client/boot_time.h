// BootTime is the clock that lock holders use. Unlike std::chrono::steady_clock, it keeps running while the machine is
// suspended, just as the lock's TTL keeps running in the cluster. All processes on a machine read the same value. Any
// thread.
#pragma once

#include <chrono>
#include <ctime>

namespace quorate::client {

inline std::chrono::nanoseconds BootTime() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

// Timers stop while the machine is suspended, so code that waits for a BootTime deadline must poll at least this often.
inline constexpr std::chrono::nanoseconds kBootTimePollInterval = std::chrono::milliseconds(100);

}  // namespace quorate::client
