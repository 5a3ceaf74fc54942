// The commands that run and administer a cluster.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli {

void AddServe(CLI::App& app, Action* action);
void AddInit(CLI::App& app, Action* action);
void AddJoin(CLI::App& app, Action* action);
void AddCredentials(CLI::App& app, Action* action);
void AddCheck(CLI::App& app, Action* action);
void AddDoctor(CLI::App& app, Action* action);
void AddStatus(CLI::App& app, Action* action);
void AddWait(CLI::App& app, Action* action);
void AddMember(CLI::App& app, Action* action);
void AddSnapshot(CLI::App& app, Action* action, const std::vector<std::string>* tail);
void AddRecover(CLI::App& app, Action* action);
void AddUpgrade(CLI::App& app, Action* action, const std::vector<std::string>* tail);
void AddTls(CLI::App& app, Action* action);
void AddMoveLeader(CLI::App& app, Action* action);
void AddHistory(CLI::App& app, Action* action);
void AddUndo(CLI::App& app, Action* action);
void AddConfig(CLI::App& app, Action* action);
void AddTop(CLI::App& app, Action* action);
void AddDisconnect(CLI::App& app, Action* action);
void AddLimit(CLI::App& app, Action* action);
void AddLogLevel(CLI::App& app, Action* action);

}  // namespace quorate::cli
