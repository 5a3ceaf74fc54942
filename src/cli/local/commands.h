// Declares the commands that run a whole cluster on this machine.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli {

void AddLocal(CLI::App& app, Action* action);
void AddDemo(CLI::App& app, Action* action);

}  // namespace quorate::cli
