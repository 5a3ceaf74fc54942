// Subprocess: a command that runs on this terminal. Called by lock and watch. Thread rule: one thread.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

namespace quorate::cli {

class Subprocess {
 public:
  // Starts it, looked for in PATH, with this environment and `more` ("NAME=value").
  Subprocess(const std::vector<std::string>& command, const std::vector<std::string>& more);

  const std::string& error() const { return error_; }  // why it could not be started; empty when it was
  bool Ended();
  void Signal(int signal);
  int WaitForEnd();
  // Of one that has ended: its own, or 128 and the signal that ended it, as shells say it.
  int ExitStatus() const;

 private:
  std::string error_;
  pid_t pid_ = -1;
  bool ended_ = false;
  int status_ = 0;
};

}  // namespace quorate::cli
