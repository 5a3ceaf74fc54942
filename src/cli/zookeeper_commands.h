// Registers the commands `quorate zookeeper` and `quorate import zookeeper`, and their flags. Not thread-safe.
#pragma once

#include "cli/commands.h"

namespace quorate::cli::zookeeper {

void AddServerHelpers(CLI::App& app, Action* action);
void AddImport(CLI::App& parent, Action* action);  // `parent` is the `import` command.

}  // namespace quorate::cli::zookeeper
