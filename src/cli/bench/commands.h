// Registers `quorate bench`, the load generator.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli {

void AddBench(CLI::App& app, Action* action);

}  // namespace quorate::cli
