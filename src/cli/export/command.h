// Registers `quorate export`.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli {

void AddExport(CLI::App& app, Action* action);

}  // namespace quorate::cli
