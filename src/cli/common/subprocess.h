// Subprocess runs a command without a shell, on this terminal or in the background. Not thread-safe.
#pragma once

#include <spawn.h>
#include <sys/types.h>

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::cli {

class Subprocess {
 public:
  // Starts it, looked for in PATH, with this environment and `more` ("NAME=value").
  Subprocess(const std::vector<std::string>& command, const std::vector<std::string>& more);
  // A background command has a process group of its own, reads `input_file`, and writes its output to standard error.
  struct Background {
    std::string input_file;
  };
  Subprocess(const std::vector<std::string>& command, const Background& background);

  // Runs a command with `input` to its end, and returns its standard output. Fails if its exit status is higher than
  // `status_max`.
  static Result<std::string> OutputOf(const std::vector<std::string>& command, std::string_view input, int status_max);

  const std::string& error() const { return error_; }  // why it could not be started; empty when it was
  bool Ended();
  void Signal(int signal);
  void SignalGroup(int signal) const;  // Signals a background command and its children, even after it has ended.
  int WaitForEnd();
  // Of one that has ended: its own, or 128 and the signal that ended it, as shells say it.
  int ExitStatus() const;

 private:
  Subprocess() = default;

  void Spawn(std::vector<std::string> words, const std::vector<std::string>& more,
             const posix_spawn_file_actions_t* files, const posix_spawnattr_t* attributes);

  std::string error_;
  pid_t pid_ = -1;
  bool ended_ = false;
  int status_ = 0;
};

}  // namespace quorate::cli
