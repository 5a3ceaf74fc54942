#include "cli/etcd_commands/command.h"

#include "absl/strings/str_split.h"

namespace quorate::cli::etcdctl {

std::vector<std::string> SharedCommand::ParameterNames() const {
  return absl::StrSplit(std::string(parameters), ' ', absl::SkipEmpty());
}

std::vector<SharedCommand> SharedCommands() {
  std::vector<SharedCommand> all;
  for (const auto part : {KeyCommands, WatchCommands, LeaseCommands, EndpointCommands, UserCommands, RoleCommands}) {
    const std::vector<SharedCommand> commands = part();
    all.insert(all.end(), commands.begin(), commands.end());
  }
  return all;
}

}  // namespace quorate::cli::etcdctl
