// Registers `quorate space` and its subcommands. AddSpace adds create, list, describe, update and delete, and calls the
// next two functions for the backup and replica placement commands. Not thread-safe.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli::space {

void AddSpace(CLI::App& app, Action* action);
void AddBackupCommands(CLI::App& space, Action* action);
void AddPlacementCommands(CLI::App& space, Action* action);
void AddStandby(CLI::App& app, Action* action);  // Registers `quorate standby`, which uses the same service.

}  // namespace quorate::cli::space
