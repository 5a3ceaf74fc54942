// Runs Consul's own program, which the package quorate-consul names consul.distrib. Main thread.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

namespace quorate::cli::consul {

// Returns the program's path. It looks beside `own_path`, which is how this program was called, and then on the PATH.
std::optional<std::string> FindConsulsProgram(const std::string& own_path);

// Replaces this process. `command` begins with the program's path. Returns only if that fails.
Status ExecuteConsul(std::vector<std::string> command);

struct ConsulExit {
  enum class Kind : std::uint8_t {
    kEnded,
    kStopped,   // This process was asked to stop.
    kReplaced,  // `should_replace` returned true, and Consul was killed.
  };
  Kind kind = Kind::kEnded;
  int status = 0;  // As a shell reports it.
};

// Runs `command` as a child that dies with this process, and passes signals on to it. Polls `should_replace`, which
// must not block. Consul is ended with SIGKILL, because a graceful stop would leave the cluster and end its sessions.
Result<ConsulExit> RunConsulAsChild(const std::vector<std::string>& command,
                                    const std::function<bool()>& should_replace);

}  // namespace quorate::cli::consul
