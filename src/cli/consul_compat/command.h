// Describes the commands of `consul`. They run on the main thread.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/config/go_flags.h"

namespace quorate::cli::consul {

struct ConsulCommand {
  std::string_view name;      // Up to three words.
  std::string_view operands;  // For the usage line.
  std::string_view summary;
  std::vector<GoFlag> flags;
  std::function<int(const GoArguments&)> run;  // Returns the exit status.
};

// `consul_command` passes this command line to Consul's own program. It is empty if that is not installed.
std::vector<ConsulCommand> LocalConsulCommands(const std::vector<std::string>& consul_command);
std::vector<ConsulCommand> RemoteConsulCommands();
std::vector<ConsulCommand> KvConsulCommands();
std::vector<ConsulCommand> SnapshotConsulCommands();

// Logs why Quorate refuses to run the agent, and runs Consul's instead. Returns only if that fails.
int RunConsulDespite(const Status& refusal, const std::vector<std::string>& consul_command);

// Prints `message` as a line on standard error, and returns 1.
int FailConsulCommand(const std::string& message);

}  // namespace quorate::cli::consul
