// Why a command got no answer: which members it could have asked, what each says now, and what to do next. For
// Fail() of connection.h. Thread rule: blocks; each member is asked on a thread of its own.
#pragma once

#include <string>
#include <vector>

#include "cli/common/connection.h"

namespace quorate::cli {

// Lines for standard error, one for each endpoint and one of advice. Takes a second at most.
std::string DiagnoseConnectionFailure(const std::vector<ConnectionArguments>& connections);

}  // namespace quorate::cli
