// The list of all commands of `quorate`, and the commands that describe the program itself.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli {

// Registers every command. `tail` will hold the words after `--`, for commands that run a program.
void AddCommands(CLI::App& app, Action* action, std::vector<std::string>* tail);

void AddCompletion(CLI::App& app, Action* action);
void AddMan(CLI::App& app, Action* action);
void AddVersion(CLI::App& app, Action* action);
void AddLicenses(CLI::App& app, Action* action);

}  // namespace quorate::cli
