// The entry point for the name `consul`, and for `quorate consul`. It takes Consul's command lines, and follows its
// output and exit statuses. docs/reference/consul-agent.md lists the commands. Main thread.
#pragma once

namespace quorate::cli {

int ConsulMain(int argc, char** argv);

}  // namespace quorate::cli
