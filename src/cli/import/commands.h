// The commands that copy data from another cluster.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli {

void AddImport(CLI::App& app, Action* action);
void AddMirror(CLI::App& app, Action* action);

}  // namespace quorate::cli
