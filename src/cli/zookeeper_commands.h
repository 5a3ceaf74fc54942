// The flags of `quorate znode` and `quorate import zookeeper`. Called by cli/commands.cc. Thread rule: one thread.
#pragma once

#include "cli/commands.h"

namespace quorate::cli::zookeeper {

void AddZnode(CLI::App& app, Action* action);
void AddImport(CLI::App& parent, Action* action);  // below `import`

}  // namespace quorate::cli::zookeeper
