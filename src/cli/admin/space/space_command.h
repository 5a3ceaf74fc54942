// Registers `quorate space` and its subcommands. AddSpace adds create, list, describe, update and delete, and calls the
// other two functions for the backup and replica placement commands. Not thread-safe.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli::space {

void AddSpace(CLI::App& app, Action* action);
void AddBackupCommands(CLI::App& space, Action* action);
void AddPlacementCommands(CLI::App& space, Action* action);

}  // namespace quorate::cli::space
