// ChildProcess keeps a program running beside the server. It restarts the child with exponential backoff, and copies
// the child's output to this process's log. It runs on the executor's thread.
//
// The child inherits no file descriptor except its output pipe. Its command must make it exit when this process does.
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

std::string OwnExecutablePath();

class ChildProcess {
 public:
  struct Options {
    std::vector<std::string> command;
    // These appear only in messages.
    std::string name;
    std::string topic;
    std::string consequence;  // What is missing while the child cannot be started.
    std::string note_if_missing = {};
    bool reports_progress = false;  // If set, only the lines that begin like an error of a command are warnings.
  };

  ChildProcess(env::AsioExecutor& executor, Options options);
  ChildProcess(const ChildProcess&) = delete;
  ChildProcess& operator=(const ChildProcess&) = delete;
  ~ChildProcess();  // Kills the child and waits for it.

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
  Options options_;
  pid_t pid_ = 0;  // Zero if the child is not running.
  std::uint64_t backoff_ns_;
  std::uint64_t started_ms_ = 0;
  std::string problem_;  // Describes the last failed start or exit.
  bool stopped_ = false;
  std::unique_ptr<OutputReader> output_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
