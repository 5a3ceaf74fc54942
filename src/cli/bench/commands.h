// Registers `quorate bench`, the load generator.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli {

void AddBench(CLI::App& app, Action* action);

// The commands of service_commands.cc.
void AddFanOut(CLI::App& bench, Action* action);
void AddDtxLoad(CLI::App& bench, Action* action);
void AddRangeLoad(CLI::App& bench, Action* action);
void AddLockLoad(CLI::App& bench, Action* action);
void AddLeaseStorm(CLI::App& bench, Action* action);
void AddKubernetesLoad(CLI::App& bench, Action* action);

}  // namespace quorate::cli
