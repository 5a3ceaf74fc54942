// The commands of `quorate dtx` that need the databases themselves: the program quorate-drivers does that, and is
// started from here. Called by dtx.cc.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli {

void AddDriversCommands(CLI::App& dtx, Action* action);  // run, recover, serve

}  // namespace quorate::cli
