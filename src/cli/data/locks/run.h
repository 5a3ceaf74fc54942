// Implements `quorate locks run`, which runs a command while holding a lock, or one for each of a worker's partitions.
// A lock or a partition is released only after its command and all descendants of that command have exited.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "toolkit/connection.h"

namespace quorate::cli {

// Exit statuses of the lock commands, chosen to be unlikely to collide with those of the user's command.
inline constexpr int kExitLockBusy = 75;  // EX_TEMPFAIL
inline constexpr int kExitLockLost = 76;
inline constexpr int kExitDeadlock = 77;

// The lock options that `locks run` and `locks acquire` share.
struct LockRequestArguments {
  std::string name;
  bool shared = false;
  std::uint32_t places = 0;  // If nonzero, the lock is a semaphore with this capacity.
  std::int64_t ttl_seconds = 10;
  std::optional<std::chrono::milliseconds> wait;  // If absent, waits without a limit.
  std::string owner;
  // Only for `locks run`.
  std::uint32_t partitions = 0;  // If nonzero, the process is a worker that shares this many partitions.
  std::optional<std::chrono::milliseconds> once_per;
  std::chrono::milliseconds period_offset{0};
  bool repeats_interrupted = false;
};

// Returns the command's exit status, or kExitLockLost if the command was terminated because the lock was lost.
// A worker ends only with kExitLockLost, or with 128 plus the number of a signal.
// REQUIRES: the process has only one thread, because this function forks and blocks signals.
int RunUnderLock(const ConnectionArguments& connection, const LockRequestArguments& arguments,
                 const std::vector<std::string>& command);

// Prints the error like Fail, but returns kExitLockBusy or kExitDeadlock where they apply.
int ReportLockFailure(const std::string& command, const Status& status);

}  // namespace quorate::cli
