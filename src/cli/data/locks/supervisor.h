// Supervisor controls a helper process that sits between `quorate locks run` and the user's command. When the lock's
// deadline passes, the helper terminates the command and all its descendants. It is a separate process so that it
// enforces the deadline even if its parent is suspended or killed.
//
// Not thread-safe. Call Fork while the process still has only one thread. Invariants:
//  1. No descendant of the command runs after the last deadline given, or after Finish returns.
//  2. The command stays in the caller's process group and session, so the terminal and job control work as usual.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <csignal>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

namespace quorate::cli {

class Supervisor {
 public:
  Supervisor() = default;
  Supervisor(const Supervisor&) = delete;
  Supervisor& operator=(const Supervisor&) = delete;
  ~Supervisor();

  // Starts the helper process, but not yet the command. `grace` is the time between SIGTERM and SIGKILL. `mask` is the
  // signal mask that the command starts with.
  Status Fork(const std::vector<std::string>& command, std::chrono::nanoseconds grace, const sigset_t& mask);
  // Lets the command run until `deadline`, measured by client::BootTime. It gets SIGTERM one grace period earlier. The
  // first call starts the command, with `token` in QUORATE_FENCING_TOKEN.
  void AllowUntil(std::int64_t token, std::chrono::nanoseconds deadline);
  void Signal(int signal);  // Signals only the command, not its descendants.
  void Stop();              // Sends SIGTERM now, and SIGKILL after the grace period or at the deadline.

  int fd() const { return socket_; }  // Becomes readable when the helper has finished.
  // Waits for the helper. Returns the command's exit status as a shell would report it, or nullopt if the command was
  // terminated by the helper or never started.
  std::optional<int> Finish();

 private:
  pid_t pid_ = -1;
  int socket_ = -1;
};

}  // namespace quorate::cli
