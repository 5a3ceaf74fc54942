// Rewrites the commands suggested in messages to use the path that the program was run with, so that the user can paste
// them. For a user who ran build/release/quorate, "quorate get" becomes "build/release/quorate get".
//
// main() calls SetProgramName before anything else. After that, any thread may call WithProgramName.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace quorate::cli {

// `commands` lists the subcommand names, which mark a preceding "quorate" as a suggested command, as in "quorate get".
void SetProgramName(std::string_view invoked_as, std::vector<std::string> commands);

// Returns `text` with the program's path in each suggested command. A prefix such as "quorate get: " is unchanged.
std::string WithProgramName(std::string text);

}  // namespace quorate::cli
