// The load generator's command.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli {

void AddBench(CLI::App& app, Action* action);

}  // namespace quorate::cli
