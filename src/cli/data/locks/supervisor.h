// Warden: a process between `quorate locks run` and its command, which ends the command and all that it has started
// when the lock's time is up. A process of its own, so that it does so also when its parent is stopped or killed.
//
// Owned by run.cc. Thread rule: one thread, and Fork before the process has a second. Invariants:
//  1. Nothing that descends from the command runs after the last deadline given, or after Finish.
//  2. The command stays in its caller's process group and session: terminal and job control work as without us.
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

  // `grace`: between TERM and KILL. `mask`: the signals that are blocked in the command.
  Status Fork(const std::vector<std::string>& command, std::chrono::nanoseconds grace, const sigset_t& mask);
  // The command may run until this client::BootTime. The first call starts it, with the token in its environment.
  void AllowUntil(std::int64_t token, std::chrono::nanoseconds deadline);
  void Signal(int signal);  // to the command itself
  void Stop();              // TERM now, KILL after the grace or at the deadline

  int fd() const { return socket_; }  // readable when Finish will not wait
  // The command's exit status as shells say it; nothing if it was not let run to its end.
  std::optional<int> Finish();

 private:
  pid_t pid_ = -1;
  int socket_ = -1;
};

}  // namespace quorate::cli
