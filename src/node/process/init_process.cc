#include "node/process/init_process.h"

#include <unistd.h>

#include <csignal>
#include <initializer_list>

namespace quorate::server {

void SetUpSignalsIfPid1() {
  if (getpid() != 1) return;
  // Orphans of `docker exec` become children of PID 1. If SIGCHLD is ignored, the kernel reaps them when they exit.
  std::signal(SIGCHLD, SIG_IGN);
  // The kernel does not deliver a signal to PID 1 unless it has a handler. Exit immediately, as any other process
  // would, until the node installs the handlers that transfer leadership.
  for (const int number : {SIGTERM, SIGINT}) std::signal(number, [](int signal) { _exit(128 + signal); });
}

}  // namespace quorate::server
