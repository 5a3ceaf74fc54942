// Describes the child process `quorate-drivers recover`, which ends the prepared branches that applications have left
// in SQL databases (docs/guide/transactions.md). Any thread.
#pragma once

#include <string>
#include <vector>

#include "node/process/child_process.h"

namespace quorate::server {

// Returns the path of quorate-drivers next to this executable, if it exists. Otherwise returns the bare name for a PATH
// search.
std::string DriversExecutablePath();

// `arguments` are appended to "quorate-drivers recover".
ChildProcess::Options DriversProcessOptions(const std::vector<std::string>& arguments);

}  // namespace quorate::server
