// Registers the commands that `quorate` shares with etcdctl (command.h) with the command line of `quorate`.
#pragma once

#include <string>
#include <vector>

#include "cli/common/action.h"

namespace quorate::cli::etcdctl {

// `tail` will hold the words after "--" of a `watch`.
void AddSharedCommands(CLI::App& app, Action* action, const std::vector<std::string>* tail);

}  // namespace quorate::cli::etcdctl
