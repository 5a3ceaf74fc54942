// ScriptRunner runs the commands of script checks and watches. It runs on the agent's thread.
//
// Exit status 0 is passing, 1 is a warning, and anything else is critical. The output is the end of what the command
// wrote to its standard output and error. Each command leads a process group, which is killed if the probe times out
// or is cancelled.
//
// The runner polls, because a SIGCHLD handler would interrupt the system calls of a member in the same process.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "env/scoped_timer.h"
#include "server/consul/checks/prober.h"

namespace quorate::cli::consul {

class ScriptRunner {
 public:
  struct Command {
    coord::consul::Strings words;
    std::string_view input = {};
    std::string variable = {};     // NAME=VALUE, for the environment.
    std::uint64_t timeout_ns = 0;  // Zero means no limit.
    std::int64_t output_max = 0;
  };

  explicit ScriptRunner(env::Executor& executor) : executor_(executor), timer_(executor) {}

  // Behaves like Prober::Start, but returns null if `definition` has no script.
  std::unique_ptr<server::consul::Prober::Probe> Start(const coord::consul::CheckDefinition& definition,
                                                       const server::consul::Prober::Done& done);
  std::unique_ptr<server::consul::Prober::Probe> Run(const Command& command, const server::consul::Prober::Done& done);

 private:
  class Script;
  void Poll();

  env::Executor& executor_;
  env::ScopedTimer timer_;
  std::map<pid_t, Script*> children_;  // The children that are not yet reaped. Null if the probe has ended.
  std::vector<int> detached_pipes_;    // Their commands have exited, but left background processes that may write.
};

}  // namespace quorate::cli::consul
