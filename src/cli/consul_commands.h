// Registers the commands `quorate agent` and `quorate import consul` and their flags. Not thread-safe.
#pragma once

#include "cli/commands.h"

namespace quorate::cli::consul {

void AddAgent(CLI::App& app, Action* action);
void AddImport(CLI::App& parent, Action* action);  // `parent` is the `import` command.

}  // namespace quorate::cli::consul
