// The clock of a lock's holder: unlike std::chrono::steady_clock it goes on while the machine sleeps, as the cluster's
// does. The same in all processes. For the client library and `quorate locks run`. Thread rule: any.
#pragma once

#include <chrono>
#include <ctime>

namespace quorate::client {

inline std::chrono::nanoseconds BootTime() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

// Timers stand still while the machine sleeps, so who waits for a BootTime reads it at least this often.
inline constexpr std::chrono::nanoseconds kBootTimePollInterval = std::chrono::milliseconds(100);

}  // namespace quorate::client
