// The flags of `quorate agent` and `quorate import consul`. Called by cli/commands.cc. Thread rule: one thread.
#pragma once

#include "cli/commands.h"

namespace quorate::cli::consul {

void AddAgent(CLI::App& app, Action* action);
void AddImport(CLI::App& parent, Action* action);  // below `import`

}  // namespace quorate::cli::consul
