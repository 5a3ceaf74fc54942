// Registers the `quorate dtx` commands that may need to connect to databases. They delegate that work to the separate
// program quorate-drivers.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli {

void AddDriversCommands(CLI::App& dtx, Action* action);  // Adds run, recover and serve.

}  // namespace quorate::cli
