// Supervisor controls the helper processes that sit between `quorate locks run` and the user's commands. A job is one
// run of the command, with all its descendants. A plain lock has one job, and a worker has one for each partition.
//
// The runner is a separate process, so that it enforces the lock's deadline even if its parent is suspended or killed.
// For each job it forks a reaper, which forks the command. The reaper adopts the command's orphans, so the processes of
// a job are exactly the descendants of its reaper, and one job can be stopped without the others.
//
// Not thread-safe. Call Fork while the process still has only one thread. Invariants:
//  1. No process of a job runs after the last deadline given, after its end is reported, or after Finish returns.
//  2. The commands run in the caller's process group and session, so the terminal and job control work as usual.
//  3. The runner never waits for its parent, so the parent may wait for the runner to read a message.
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
  struct JobEnd {
    std::int64_t token = 0;
    // The command's exit status as a shell would report it, or nullopt if it was terminated or never started.
    std::optional<int> status;
  };

  Supervisor() = default;
  Supervisor(const Supervisor&) = delete;
  Supervisor& operator=(const Supervisor&) = delete;
  ~Supervisor();

  // Starts the runner, but no job. `grace` is the time between SIGTERM and SIGKILL. `mask` is the signal mask that the
  // commands start with.
  Status Fork(const std::vector<std::string>& command, std::chrono::nanoseconds grace, const sigset_t& mask);
  // Lets the jobs run until `deadline`, measured by client::BootTime. They get SIGTERM one grace period earlier, and
  // the runner then exits, as after Stop.
  void AllowUntil(std::chrono::nanoseconds deadline);
  // Starts a job, with `token` in QUORATE_FENCING_TOKEN and `partition` in QUORATE_PARTITION.
  // REQUIRES: AllowUntil or Stop has been called. A job without a partition is the only one that is ever started.
  void Start(std::int64_t token, std::optional<std::uint32_t> partition = std::nullopt);
  void Signal(int signal);  // Signals only the commands, not their descendants.
  // Sends SIGTERM to the jobs whose tokens are at least `token`, and SIGKILL after the grace period or at the deadline.
  void StopFrom(std::int64_t token);
  void Stop();  // Stops all jobs in the same way. The runner exits when they have ended.

  int fd() const { return socket_; }  // Becomes readable when a job has ended, or the runner has exited.
  std::vector<JobEnd> TakeEnds();     // Does not block. If the runner exits, it may leave some ends unreported.
  bool has_exited() const { return has_exited_; }  // TakeEnds has found that the runner is gone.
  void Finish();                                   // Calls Stop, and waits until no process of any job is left.

 private:
  pid_t pid_ = -1;
  int socket_ = -1;
  bool has_exited_ = false;
};

}  // namespace quorate::cli
