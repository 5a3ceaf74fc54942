// `quorate locks run`: a command under a lock. Called by locks_command.cc. Thread rule: the process has one thread when
// it begins. Invariant: the lock is released only when the command and all that it started have ended.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cli/common/connection.h"

namespace quorate::cli {

// Away from those that commands mostly have.
inline constexpr int kExitLockBusy = 75;  // EX_TEMPFAIL
inline constexpr int kExitLockLost = 76;
inline constexpr int kExitDeadlock = 77;

// What `run` and `acquire` ask for.
struct LockRequestArguments {
  std::string name;
  bool shared = false;
  std::uint32_t places = 0;
  std::int64_t ttl_seconds = 10;
  std::optional<std::chrono::milliseconds> wait;
  std::string owner;
};

int RunUnderLock(const ConnectionArguments& connection, const LockRequestArguments& arguments,
                 const std::vector<std::string>& command);

// As Fail, with the exit statuses above.
int ReportLockFailure(const std::string& command, const Status& status);

}  // namespace quorate::cli
