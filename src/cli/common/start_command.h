// Commands that are printed for people to paste. Used by restore, recover and member. Thread rule: pure.
#pragma once

#include <string>
#include <string_view>

#include "node/config/config.h"

namespace quorate::cli {

// One word for a shell, whatever is in it; control characters do not reach the terminal.
std::string QuoteForShell(std::string_view text);
// Starts a member whose directory is made. Clients get the port below its peer port, as 2379 is below 2380.
std::string StartCommand(const server::Member& member, const std::string& data_dir, consensus::Protocol protocol);

}  // namespace quorate::cli
