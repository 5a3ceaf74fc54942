// SignalOnParentExit makes a child process end with its parent, even if the parent is killed.
#pragma once

#include <sys/prctl.h>
#include <sys/types.h>
#include <unistd.h>

namespace quorate::server {

// Asks the kernel to send `signal` to this process when the thread that started it exits. Returns false if `parent`
// is not this process's parent, usually because it has already exited, or if the kernel refuses. The caller must then
// exit. It is safe to call between fork and exec.
//
// The process id in `parent` must come from the parent itself. An orphan's getppid() names the process that adopted it.
[[nodiscard]] inline bool SignalOnParentExit(pid_t parent, int signal) {
  return ::prctl(PR_SET_PDEATHSIG, signal) == 0 && ::getppid() == parent;
}

}  // namespace quorate::server
