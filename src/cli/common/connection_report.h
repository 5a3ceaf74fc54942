// Explains why a command got no response, by probing each of its endpoints again. The call blocks, and each endpoint is
// probed on its own thread.
#pragma once

#include <string>
#include <vector>

#include "cli/common/connection.h"

namespace quorate::cli {

// Returns text for standard error: one line per endpoint and one line of advice. Each request times out after a second.
std::string DiagnoseConnectionFailure(const std::vector<ConnectionArguments>& connections);

}  // namespace quorate::cli
