// Builds shell commands that are printed for the user to paste. The functions may run on any thread.
#pragma once

#include <string>
#include <string_view>

#include "node/config/config.h"

namespace quorate::cli {

// Quotes `text` as a single shell word. Control characters are escaped, so they do not reach the terminal.
std::string QuoteForShell(std::string_view text);
// Returns the command that starts `member` from an existing data directory. The client port is one below the peer port,
// like 2379 and 2380.
std::string StartCommand(const server::Member& member, const std::string& data_dir, consensus::Protocol protocol);

}  // namespace quorate::cli
