// `quorate space`: create, list, describe, update and delete in space_command.cc, where copies are in placing.cc.
// Called by cli/commands.cc. Thread rule: one thread.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli::space {

void AddSpace(CLI::App& app, Action* action);
void AddBackupCommands(CLI::App& space, Action* action);
void AddPlacementCommands(CLI::App& space, Action* action);

}  // namespace quorate::cli::space
