// The commands that read and write data.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli {

void AddServices(CLI::App& app, Action* action);
void AddLock(CLI::App& app, Action* action, const std::vector<std::string>* tail);
void AddLocks(CLI::App& app, Action* action, const std::vector<std::string>* tail);
void AddElect(CLI::App& app, Action* action);
void AddDtx(CLI::App& app, Action* action);

namespace zookeeper {
void AddZnode(CLI::App& app, Action* action);
}  // namespace zookeeper

}  // namespace quorate::cli
