#include "node/process/init_process.h"

#include <unistd.h>

#include <csignal>
#include <initializer_list>

namespace quorate::server {

void SetUpSignalsIfPid1() {
  if (getpid() != 1) return;
  // Orphans of `docker exec` become its children: the kernel takes them away as soon as they end.
  std::signal(SIGCHLD, SIG_IGN);
  // The kernel keeps signals without a handler from a first process. Until the member runs, and has handlers that hand
  // leadership over, ending at once is what they do elsewhere.
  for (const int number : {SIGTERM, SIGINT}) std::signal(number, [](int signal) { _exit(128 + signal); });
}

}  // namespace quorate::server
