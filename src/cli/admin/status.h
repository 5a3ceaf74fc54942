// What `quorate status` does, for `quorate endpoint status` too. Thread rule: blocks.
#pragma once

#include "toolkit/connection.h"

namespace quorate::cli {

// Prints the table, or --json's lines, and returns the exit status.
int RunStatus(const ConnectionArguments& arguments);

}  // namespace quorate::cli
