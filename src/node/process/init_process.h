// Sets up signal handling for a server that runs as PID 1 of a container, without an init process.
#pragma once

namespace quorate::server {

// Makes the kernel reap child processes, and makes SIGTERM and SIGINT end the process. Call this early in startup. Does
// nothing unless the process is PID 1.
void SetUpSignalsIfPid1();

}  // namespace quorate::server
