// DriversProcess runs `quorate-drivers recover` as a child process, which ends the prepared branches that applications
// have left in SQL databases (docs/guide/transactions.md). It restarts the child with exponential backoff, and copies
// the child's output to this process's log. It runs on the executor's thread.
//
// The child inherits no file descriptor except its output pipe, and exits when this process does.
#pragma once

#include <sys/types.h>

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/lifetime_guard.h"
#include "env/posix/asio_executor.h"

namespace quorate::server {

// Returns the path of quorate-drivers next to this executable, if it exists. Otherwise returns the bare name for a PATH
// search.
std::string DriversExecutablePath();

class DriversProcess {
 public:
  // `arguments` are appended to "quorate-drivers recover".
  DriversProcess(env::AsioExecutor& executor, std::vector<std::string> arguments);
  DriversProcess(const DriversProcess&) = delete;
  DriversProcess& operator=(const DriversProcess&) = delete;
  ~DriversProcess();  // Kills the child and waits for it.

  void Stop();  // Sends SIGTERM to the child, and disables restarts.

  // Returns why the program is not running, or an empty string. A restart clears the problem only after the program has
  // run for some seconds, so a crash loop is reported without gaps.
  std::string problem() const;

 private:
  class OutputReader;

  void Start();
  bool Spawn(int output_fd);
  void OnOutputClosed();
  bool HasExited();
  void ScheduleRestart();

  env::AsioExecutor& executor_;
  std::vector<std::string> argv_;
  pid_t pid_ = 0;  // Zero if the child is not running.
  std::uint64_t backoff_ns_;
  std::uint64_t started_ms_ = 0;
  std::string problem_;  // Describes the last failed start or exit.
  bool stopped_ = false;
  std::unique_ptr<OutputReader> output_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
